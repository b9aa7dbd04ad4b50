//! Tests of the feature checks in R1.1, and of broker epochs (R1.3 to R1.5).

use controller_core::command::{Heartbeat, Reply};
use controller_core::liveness::StreamEnd;
use controller_core::refusal::Refusal;
use controller_core::routine_heartbeat::routine_reply;
use ids::{BrokerEpoch, BrokerId, IncarnationId, Uuid};
use metadata::feature::{self, ELIGIBLE_LEADER_REPLICAS, METADATA_VERSION};
use metadata::record::LevelRange;

use crate::fixture::{Fixture, settings};

fn rejection(features: Vec<(String, LevelRange)>) -> Refusal {
    let mut fixture = Fixture::new(settings(&[]));
    let mut command = fixture.registration(BrokerId(1));
    command.features = features;
    fixture.register(command).unwrap_err()
}

fn with(name: &str, min: i16, max: i16) -> Vec<(String, LevelRange)> {
    let mut features = feature::supported_features();
    features.retain(|(served, _)| served != name);
    features.push((name.to_owned(), LevelRange { min, max }));
    features
}

#[test]
fn broker_that_does_not_support_a_finalised_level_is_rejected() {
    let refusal = rejection(with(METADATA_VERSION, 25, 32));
    assert!(
        matches!(refusal, Refusal::UnsupportedVersion { level: 33, .. }),
        "{refusal}"
    );
    let refusal = rejection(with(ELIGIBLE_LEADER_REPLICAS, 0, 0));
    assert!(
        matches!(refusal, Refusal::UnsupportedVersion { level: 1, .. }),
        "{refusal}"
    );
    let refusal = rejection(with("future.version", 1, 1));
    assert!(
        matches!(refusal, Refusal::UnsupportedVersion { level: 0, .. }),
        "{refusal}"
    );
}

#[test]
fn broker_that_omits_a_required_feature_is_rejected() {
    let mut features = feature::supported_features();
    features.retain(|(name, _)| name != METADATA_VERSION);
    assert!(matches!(rejection(features), Refusal::InvalidRegistration { .. }));
    let mut features = feature::supported_features();
    features.retain(|(name, _)| name != ELIGIBLE_LEADER_REPLICAS);
    assert!(matches!(rejection(features), Refusal::UnsupportedVersion { .. }));
}

#[test]
fn broker_may_advertise_a_disabled_feature() {
    let mut fixture = Fixture::new(settings(&[]));
    let mut command = fixture.registration(BrokerId(1));
    command.features = with("future.version", 0, 1);
    fixture.register(command).unwrap();
}

#[test]
fn broker_epoch_is_the_registration_offset_and_grows_with_each_incarnation() {
    let mut fixture = Fixture::new(settings(&[]));
    let expected = BrokerEpoch(fixture.image().next_offset.0);
    let command = fixture.registration(BrokerId(1));
    let first = fixture.register(command).unwrap();
    assert_eq!(first, expected);
    assert_eq!(fixture.image().brokers[&BrokerId(1)].registered_at.0, first.0);
    fixture.send_heartbeat(fixture.heartbeat(BrokerId(1))).unwrap();
    fixture.close(BrokerId(1), StreamEnd::Goodbye);
    let command = fixture.registration(BrokerId(1));
    let second = fixture.register(command).unwrap();
    assert!(second > first);
}

#[test]
fn reregistration_of_the_same_incarnation_keeps_its_epoch_and_state() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    let process = fixture.brokers[&BrokerId(1)].clone();
    let mut command = fixture.registration(BrokerId(1));
    command.incarnation = process.incarnation;
    command.rack = Some("b".to_owned());
    let before = fixture.image().brokers[&BrokerId(1)].clone();
    assert_eq!(fixture.register(command).unwrap(), process.epoch);
    let after = &fixture.image().brokers[&BrokerId(1)];
    assert_eq!(after.rack.as_deref(), Some("b"));
    assert!(!after.fenced);
    assert_eq!(after.registered_at, before.registered_at);
}

#[test]
fn registration_without_a_heartbeat_can_be_replaced() {
    let mut fixture = Fixture::new(settings(&[]));
    let command = fixture.registration(BrokerId(1));
    fixture.register(command).unwrap();
    let command = fixture.registration(BrokerId(1));
    fixture.register(command).unwrap();
}

#[test]
fn a_fenced_live_process_keeps_its_id() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    let mut heartbeat = fixture.heartbeat(BrokerId(1));
    heartbeat.want_fence = true;
    fixture.send_heartbeat(heartbeat.clone()).unwrap();
    fixture.send_heartbeat(heartbeat).unwrap();
    let mut command = fixture.registration(BrokerId(1));
    command.incarnation = IncarnationId(Uuid(77));
    let refusal = fixture.register(command).unwrap_err();
    assert!(
        matches!(refusal, Refusal::DuplicateBrokerRegistration { .. }),
        "{refusal}"
    );
}

#[test]
fn only_a_heartbeat_that_requests_nothing_has_a_reply_without_the_driver() {
    let mut cluster = Fixture::new(settings(&[]));
    cluster.start(&[1]);
    let routine = cluster.heartbeat(BrokerId(1));
    let early = routine_reply(cluster.image(), None, &routine);
    assert_eq!(
        early.map(Reply::Heartbeat),
        cluster.send_heartbeat(routine.clone()).ok()
    );

    let changes: [fn(&mut Heartbeat); 4] = [
        |heartbeat| heartbeat.want_fence = true,
        |heartbeat| heartbeat.want_shutdown = true,
        |heartbeat| heartbeat.epoch.0 += 1,
        |heartbeat| heartbeat.offline_directories.push(ids::DirectoryId::UNASSIGNED),
    ];
    for change in changes {
        let mut heartbeat = routine.clone();
        change(&mut heartbeat);
        assert_eq!(routine_reply(cluster.image(), None, &heartbeat), None);
    }
    cluster
        .send_heartbeat(Heartbeat {
            want_fence: true,
            ..routine.clone()
        })
        .unwrap();
    assert_eq!(routine_reply(cluster.image(), None, &routine), None);
}
