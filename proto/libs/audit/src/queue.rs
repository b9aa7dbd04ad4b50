//! The bounded queue of events. A client that floods it loses only its own events of the same kind:
//!
//! - Repetitions of a queued event only raise its count.
//! - Each source may use a share of the space that is still free, so some always remains for the others.
//! - Events that need no permission are rate-limited per source, so that they do not fill the disk at full speed.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use ids::Moment;

use crate::event::{Event, Kind, Status};

/// A source may use the free space divided by this.
const SHARE_DIVISOR: usize = 4;
/// Together, these allow 100 events a second after a burst of 10,000.
const EVENT_COST: Duration = Duration::from_millis(10);
const BURST: Duration = Duration::from_secs(100);
/// Once there are this many sources, new ones share an account. Addresses are easier to come by than principals.
const ADDRESS_SOURCES_MAX: usize = 1024;
const SOURCES_MAX: usize = 32_768;

/// An event with its repetitions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Occurrence {
    pub(crate) sequence: u64,
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    pub(crate) count: u64,
}

/// The events that share an account.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Source {
    kind: Kind,
    is_rate_limited: bool,
    principal: String,
    /// Set instead of the principal if the client has not proved one.
    network: Option<IpAddr>,
}

impl Source {
    fn of(event: &Event) -> Self {
        let has_failed = event.status == Status::Failure;
        // A topic must exist to be accessed, but a client can make up the names of groups.
        let has_chosen_name =
            event.kind == Kind::Access && event.resources.iter().any(|resource| resource.kind != "TOPIC");
        let mut source = Self {
            kind: event.kind,
            is_rate_limited: has_failed || has_chosen_name,
            principal: String::new(),
            network: None,
        };
        if (event.kind == Kind::Authentication && has_failed) || event.principal == "User:ANONYMOUS" {
            source.network = event.host.map(network_of);
        } else {
            source.principal.clone_from(&event.principal);
        }
        source
    }
}

/// One machine often has a whole IPv6 network.
fn network_of(host: IpAddr) -> IpAddr {
    match host {
        IpAddr::V6(address) if !address.is_loopback() => {
            Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into()
        }
        _ => host,
    }
}

#[derive(Default)]
struct Account {
    queued_bytes: usize,
    /// The time at which the whole burst is available again.
    rested_at: Moment,
    lost: Option<Occurrence>,
}

/// The events that wait for the writer.
#[derive(Default)]
pub(crate) struct Queue {
    capacity_bytes: usize,
    /// The number distinguishes events that must not be merged.
    events: BTreeMap<(Event, u64), Occurrence>,
    accounts: BTreeMap<Source, Account>,
    pub(crate) queued_bytes: usize,
    /// The part of `queued_bytes` from clients without a principal.
    unauthenticated_bytes: usize,
    sequence: u64,
}

impl Queue {
    pub(crate) fn new(capacity_bytes: usize) -> Self {
        Self {
            capacity_bytes,
            ..Self::default()
        }
    }

    /// Adds an event. Returns false if it is lost.
    pub(crate) fn push(&mut self, event: Event, now: Moment, wall_ms: i64) -> bool {
        self.sequence += 1;
        let first = Occurrence {
            sequence: self.sequence,
            first_ms: wall_ms,
            last_ms: wall_ms,
            count: 1,
        };
        // The order of changes matters.
        let is_change = event.kind == Kind::Admin && event.status != Status::Failure;
        let key = (event, if is_change { self.sequence } else { 0 });
        if let Some(occurrence) = self.events.get_mut(&key) {
            occurrence.repeat(wall_ms);
            return true;
        }
        let mut source = Source::of(&key.0);
        let is_unauthenticated = source.network.is_some();
        let is_rate_limited = source.is_rate_limited;
        let mut free_bytes = self.capacity_bytes - self.queued_bytes;
        let mut sources_max = SOURCES_MAX;
        if is_unauthenticated {
            free_bytes = free_bytes.min(self.capacity_bytes / 2 - self.unauthenticated_bytes);
            sources_max = ADDRESS_SOURCES_MAX;
        }
        if self.accounts.len() >= sources_max && !self.accounts.contains_key(&source) {
            source.principal.clear();
            source.network = None;
        }
        let account = self.accounts.entry(source).or_default();
        let size = key.0.size_bytes();
        if account.queued_bytes + size > free_bytes / SHARE_DIVISOR || now.after(BURST) <= account.rested_at {
            account
                .lost
                .get_or_insert(Occurrence { count: 0, ..first })
                .repeat(wall_ms);
            return false;
        }
        if is_rate_limited {
            let items = u32::try_from(key.0.resources.len()).unwrap_or(u32::MAX).max(1);
            account.rested_at = account.rested_at.max(now).after(EVENT_COST * items);
        }
        if is_unauthenticated {
            self.unauthenticated_bytes += size;
        }
        account.queued_bytes += size;
        self.queued_bytes += size;
        self.events.insert(key, first);
        true
    }

    /// Takes all events in their order, with a mark for each source that has lost some.
    pub(crate) fn drain(&mut self, now: Moment) -> Vec<(Event, Occurrence)> {
        let queued = std::mem::take(&mut self.events).into_iter();
        let mut events = Vec::from_iter(queued.map(|((event, _), occurrence)| (event, occurrence)));
        self.accounts.retain(|source, account| {
            events.extend(account.lost.take().map(|lost| (loss_mark(source), lost)));
            account.queued_bytes = 0;
            now < account.rested_at
        });
        self.queued_bytes = 0;
        self.unauthenticated_bytes = 0;
        events.sort_unstable_by_key(|(_, occurrence)| occurrence.sequence);
        events
    }
}

impl Occurrence {
    fn repeat(&mut self, wall_ms: i64) {
        self.count += 1;
        self.last_ms = wall_ms;
    }
}

fn loss_mark(source: &Source) -> Event {
    Event {
        kind: Kind::Loss,
        principal: source.principal.clone(),
        host: source.network,
        status: Status::Failure,
        detail: format!(
            "{} events were lost, because the client exceeded its share of the audit log",
            source.kind.name()
        ),
        ..Event::default()
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use metadata::principal::Principal;

    use super::*;
    use crate::event::{Client, Resource};

    const NOW: Moment = Moment::START;

    fn event(kind: Kind, user: &str, topic: u32) -> Event {
        let client = Client {
            principal: &Principal::user(user),
            host: Ipv4Addr::LOCALHOST.into(),
            client_id: "",
            service: "A",
        };
        Event::new(kind, client, "READ", vec![Resource::new("TOPIC", &topic)])
    }

    fn total(events: &[(Event, Occurrence)], kind: Kind) -> u64 {
        events
            .iter()
            .filter(|(event, _)| event.kind == kind)
            .map(|(_, occurrence)| occurrence.count)
            .sum()
    }

    #[test]
    fn flood_loses_only_its_own_kind_and_every_loss_is_marked() {
        let mut queue = Queue::new(1 << 20);
        for topic in 0..20_000 {
            queue.push(event(Kind::Denial, "noisy", topic), NOW, 0);
        }
        assert!(queue.queued_bytes <= 1 << 18);
        assert!(queue.push(event(Kind::Denial, "ann", 0), NOW, 0));
        assert!(queue.push(event(Kind::Admin, "noisy", 0), NOW, 0));
        assert!(queue.push(event(Kind::Access, "noisy", 0), NOW, 0));
        let events = queue.drain(NOW);
        assert!(total(&events, Kind::Loss) > 10_000);
        assert_eq!(total(&events, Kind::Denial) + total(&events, Kind::Loss), 20_001);
        assert!(queue.drain(NOW).is_empty());
    }

    #[test]
    fn failed_authentications_from_many_addresses_leave_room_for_the_claimed_user() {
        let mut queue = Queue::new(1 << 20);
        for attempt in 0..50_000 {
            queue.push(
                Event::rejected(
                    "A",
                    Ipv4Addr::from_bits(attempt / 20).into(),
                    Some("ann"),
                    "PLAIN",
                    &attempt,
                ),
                NOW,
                0,
            );
        }
        assert!(queue.accounts.len() <= ADDRESS_SOURCES_MAX + 1);
        assert!((0..100).all(|topic| queue.push(event(Kind::Authentication, "ann", topic), NOW, 0)));
    }

    #[test]
    fn denials_are_rate_limited_and_changes_are_not() {
        let mut queue = Queue::new(1 << 30);
        let mut accepted = |kind, now| {
            queue.drain(now);
            (0..11_000)
                .filter(|topic| queue.push(event(kind, "ann", *topic), now, 0))
                .count()
        };
        assert_eq!(accepted(Kind::Denial, NOW), 10_000);
        assert_eq!(accepted(Kind::Admin, NOW), 11_000);
        assert_eq!(accepted(Kind::Denial, NOW.after(Duration::from_secs(1))), 100);
    }

    #[test]
    fn repetitions_are_merged_except_for_changes() {
        let mut queue = Queue::new(1 << 20);
        for (kind, wall_ms) in [Kind::Admin, Kind::Denial, Kind::Admin, Kind::Denial]
            .into_iter()
            .zip(0..)
        {
            queue.push(event(kind, "ann", 0), NOW, wall_ms);
        }
        let found = queue
            .drain(NOW)
            .into_iter()
            .map(|(event, times)| (event.kind, times.count, times.last_ms));
        assert_eq!(
            Vec::from_iter(found),
            [(Kind::Admin, 1, 0), (Kind::Denial, 2, 3), (Kind::Admin, 1, 2)]
        );
    }
}
