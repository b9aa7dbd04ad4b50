//! Brokers that exit again soon after each start.

use std::time::Duration;

use findings::explain::{self, Health};
use findings::{Code, CrashLoops};
use ids::{BrokerId, IncarnationId, Moment, Uuid};

use crate::fixture::{Cluster, add_topic, on};

const BROKER: BrokerId = BrokerId(1);

fn at(seconds: u64) -> Moment {
    Moment::default().after(Duration::from_secs(seconds))
}

/// Returns what a controller knows after broker 1 has started once a second, and failed each time.
pub fn started(times: u64) -> CrashLoops {
    let mut loops = CrashLoops::default();
    for start in 1..=times {
        loops.on_exit(BROKER, Some("every log directory is offline"));
        loops.on_registration(BROKER, IncarnationId(Uuid(start.into())), at(start));
        loops.on_heartbeat(BROKER, at(start));
    }
    loops
}

/// Seed 1714897299: the only broker's fsyncs failed, and it exited and was elected again 24 times. A client could not read
/// for 44 s. It failed just after each election, when the partition had a leader that had not been failing for long.
#[test]
fn a_leader_that_has_just_started_again_is_named_with_the_cause_of_its_exits() {
    let mut cluster = Cluster::of_three();
    add_topic(&mut cluster.image, "ledger", on(&[1]), &[]);
    cluster.quorum().findings = Vec::from_iter(started(24).finding(BROKER));

    let explanation = explain::partition(&cluster.snapshot(), cluster.metadata(), "ledger", 0).unwrap();

    assert_eq!(explanation.health, Health::Degraded);
    let [finding] = &explanation.findings[..] else {
        panic!("{explanation:#?}")
    };
    assert_eq!(finding.code, Code::BrokerCrashLooping);
    assert_eq!(
        finding.summary,
        "broker 1 keeps exiting: every log directory is offline"
    );
}

#[test]
fn a_repeated_registration_is_no_start() {
    let mut loops = started(2);
    loops.on_registration(BROKER, IncarnationId(Uuid(2)), at(3));
    assert_eq!(loops.finding(BROKER), None);
}

#[test]
fn a_loop_ends_when_the_broker_keeps_running_or_is_asked_to_stop() {
    let mut running = started(3);
    running.on_heartbeat(BROKER, at(32));
    assert!(running.finding(BROKER).is_some());
    running.on_heartbeat(BROKER, at(33));
    assert_eq!(running.finding(BROKER), None);

    let mut stopped = started(3);
    stopped.on_exit(BROKER, None);
    assert_eq!(stopped.finding(BROKER), None);
}
