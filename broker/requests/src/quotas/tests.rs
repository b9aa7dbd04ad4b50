//! Tests of which entity is charged for what.

use std::net::IpAddr;
use std::time::Duration;

use host::{SimClock, WallMs};
use ids::MetadataOffset;
use metadata::image::Image;
use metadata::security::EntityName::{self, Default as DefaultEntity, Named};

use super::*;

const ONE_SECOND: Duration = Duration::from_secs(1);

struct Fixture {
    clock: Arc<SimClock>,
    quotas: Arc<QuotaManager>,
    image: Image,
}

fn fixture(quotas: &[(QuotaEntity, QuotaKey, f64)]) -> Fixture {
    let clock = Arc::new(SimClock::new(WallMs(0)));
    let windows = QuotaWindows {
        count: 11,
        size: ONE_SECOND,
    };
    let mut fixture = Fixture {
        quotas: QuotaManager::new(windows, Arc::clone(&clock) as Arc<dyn Clock>),
        clock,
        image: Image::default(),
    };
    for (entity, key, rate) in quotas {
        fixture.set(entity.clone(), *key, *rate);
    }
    fixture
}

impl Fixture {
    fn set(&mut self, entity: QuotaEntity, key: QuotaKey, rate: f64) {
        self.image.security.quotas.set(entity, key, Rate::new(rate));
        self.image.next_offset = MetadataOffset(self.image.next_offset.0 + 1);
    }

    fn meter(&self, connection: &mut ClientQuotas, user: &str, client_id: &str) -> QuotaMeter {
        connection.meter(&self.quotas, &self.image, user, client_id)
    }

    /// Produces `bytes` and returns the throttle time in seconds.
    fn produces(&self, connection: &mut ClientQuotas, user: &str, client_id: &str, bytes: usize) -> u64 {
        self.meter(connection, user, client_id)
            .record_produce(bytes)
            .as_secs()
    }
}

fn named(name: &str) -> EntityName {
    Named(name.to_owned())
}

#[test]
fn all_connections_of_an_entity_share_one_quota() {
    let world = fixture(&[(
        QuotaEntity::User(named("alice")),
        QuotaKey::ProducerByteRate,
        1000.0,
    )]);
    let mut connections: [ClientQuotas; 3] = Default::default();
    let [one, two, other] = &mut connections;
    assert_eq!(
        world.produces(one, "alice", "a", 3000),
        2,
        "the first second is free"
    );
    assert_eq!(world.produces(two, "alice", "b", 3000), 5);
    assert_eq!(world.produces(other, "bob", "a", 9000), 0);
    assert_eq!(
        world.quotas.throttled_counts()[0],
        (QuotaKey::ProducerByteRate, 1),
        "users, not connections"
    );
}

/// Otherwise a thousand clients would share a default quota that is meant for one.
#[test]
fn default_quota_applies_to_each_entity_separately() {
    for entity in [
        QuotaEntity::User(DefaultEntity),
        QuotaEntity::Client(DefaultEntity),
        QuotaEntity::UserClient(DefaultEntity, DefaultEntity),
        QuotaEntity::UserClient(named("u1"), DefaultEntity),
    ] {
        let world = fixture(&[(entity.clone(), QuotaKey::ProducerByteRate, 1000.0)]);
        let mut one = ClientQuotas::default();
        let mut two = ClientQuotas::default();
        assert_eq!(world.produces(&mut one, "u1", "c1", 3000), 2, "{entity:?}");
        let second = match entity {
            QuotaEntity::UserClient(Named(_), _) => ("u1", "c2"),
            _ => ("u2", "c2"),
        };
        assert_eq!(
            world.produces(&mut two, second.0, second.1, 3000),
            2,
            "{entity:?}"
        );
    }
}

#[test]
fn quota_changes_apply_to_open_connections() {
    let alice = QuotaEntity::User(named("alice"));
    let mut world = fixture(&[(alice.clone(), QuotaKey::ProducerByteRate, 1000.0)]);
    let mut connection = ClientQuotas::default();
    assert_eq!(world.produces(&mut connection, "alice", "a", 1000), 0);
    world.set(alice.clone(), QuotaKey::ProducerByteRate, 100.0);
    assert_eq!(world.produces(&mut connection, "alice", "a", 1000), 10);
    world
        .image
        .security
        .quotas
        .set(alice, QuotaKey::ProducerByteRate, None);
    world.image.next_offset = MetadataOffset(99);
    assert_eq!(world.produces(&mut connection, "alice", "a", 1_000_000), 0);
}

/// Two consumers share a quota, and one is always slightly faster.
#[test]
fn throttled_consumer_is_served_on_its_next_fetch() {
    let world = fixture(&[(
        QuotaEntity::User(named("alice")),
        QuotaKey::ConsumerByteRate,
        1000.0,
    )]);
    let mut quick = ClientQuotas::default();
    let mut slow = ClientQuotas::default();
    let mut served = 0;
    for _ in 0..10 {
        let meter = world.meter(&mut quick, "alice", "a");
        if meter.fetch_throttle().is_none() {
            assert!(meter.record_fetch(20_000) > Duration::ZERO);
        }
        let meter = world.meter(&mut slow, "alice", "b");
        if meter.fetch_throttle().is_none() {
            meter.record_fetch(20_000);
            served += 1;
        }
        world.clock.advance(11 * ONE_SECOND);
    }
    assert_eq!(served, 5);
}

#[test]
fn fetch_size_is_capped_at_one_quota_window() {
    let world = fixture(&[(
        QuotaEntity::Client(named("c")),
        QuotaKey::ConsumerByteRate,
        5000.0,
    )]);
    let mut connection = ClientQuotas::default();
    assert_eq!(world.meter(&mut connection, "u", "c").fetch_bytes_max(), 5000);
    assert_eq!(
        world.meter(&mut connection, "u", "other").fetch_bytes_max(),
        u64::MAX
    );
}

#[test]
fn request_time_throttles_the_next_response_by_at_most_one_window() {
    let world = fixture(&[(
        QuotaEntity::User(named("alice")),
        QuotaKey::RequestPercentage,
        50.0,
    )]);
    let mut connection = ClientQuotas::default();
    let meter = world.meter(&mut connection, "alice", "a");
    assert!(meter.has_request_quota());
    // The quota is 500 ms of thread time per second, and the first second is free.
    meter.record_request_time(Duration::from_millis(600));
    assert_eq!(meter.throttle_time(), Duration::from_millis(200));
    meter.record_request_time(Duration::from_secs(60));
    assert_eq!(meter.throttle_time(), ONE_SECOND);
    assert!(!QuotaMeter::default().has_request_quota());
}

#[test]
fn idle_accounts_are_evicted() {
    let world = fixture(&[(
        QuotaEntity::Client(DefaultEntity),
        QuotaKey::ProducerByteRate,
        1000.0,
    )]);
    let mut stays = ClientQuotas::default();
    assert_eq!(world.produces(&mut stays, "u", "stays", 12_000), 11);
    for count in 0..20 * SWEEP_THRESHOLD {
        if count % SWEEP_THRESHOLD == 0 {
            world.clock.advance(30 * ONE_SECOND);
        }
        world.produces(&mut ClientQuotas::default(), "u", &count.to_string(), 1);
    }
    let account_count = world.quotas.state.lock().accounts.len();
    assert!(account_count <= 3 * SWEEP_THRESHOLD, "{account_count} accounts");
    let account_key = (QuotaKey::ProducerByteRate, QuotaEntity::Client(named("stays")));
    assert!(world.quotas.state.lock().accounts.contains_key(&account_key));
}

#[test]
fn connection_rate_is_limited_per_ip_address() {
    let ip = |name| QuotaEntity::Ip(name);
    let world = fixture(&[
        (ip(DefaultEntity), QuotaKey::ConnectionCreationRate, 1.0),
        (ip(named("10.0.0.7")), QuotaKey::ConnectionCreationRate, 2.0),
    ]);
    let admitted = |host: &str| {
        let host: IpAddr = host.parse().expect("an address");
        (0..100)
            .filter(|_| world.quotas.check_ip_connection_rate(&world.image, host).is_ok())
            .count()
    };
    assert_eq!(admitted("10.0.0.7"), 20);
    assert_eq!(admitted("10.0.0.8"), 10);
    assert_eq!(admitted("::ffff:10.0.0.9"), 10);
    let host = IpAddr::from([10, 0, 0, 8]);
    assert_eq!(
        world.quotas.check_ip_connection_rate(&world.image, host),
        Err(ONE_SECOND)
    );
    world.clock.advance(ONE_SECOND);
    assert_eq!(world.quotas.check_ip_connection_rate(&world.image, host), Ok(()));
}

#[test]
fn connection_rate_is_limited_per_listener_and_per_broker() {
    let world = fixture(&[]);
    let rates = |listener, broker| ConnectionRateLimits { listener, broker };
    let free = |listener: &str, rates| {
        let pauses = (0..1000).map(|_| world.quotas.record_connection(listener, rates));
        pauses.take_while(Duration::is_zero).count()
    };
    assert_eq!(free("OUT", rates(None, None)), 1000);
    assert_eq!(free("OUT", rates(Some(5), Some(20))), 50);
    assert_eq!(free("IN", rates(Some(50), None)), 500, "it has its own");
    assert_eq!(
        free("OTHER", rates(None, Some(20))),
        149,
        "51 have come to the broker"
    );
    let pause = world.quotas.record_connection("OUT", rates(Some(1), None));
    assert_eq!(pause, ONE_SECOND, "never more than a window");
}
