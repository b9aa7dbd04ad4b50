//! Tests of the broker lifecycle. Each step pairs an event with the expected effects.

use ids::Uuid;
use ids::{ControllerId, IncarnationId};

use super::*;
use crate::testing::at;

const EPOCH: BrokerEpoch = BrokerEpoch(7);

fn config() -> LifecycleConfig {
    LifecycleConfig {
        heartbeat_interval: Duration::from_secs(2),
        session_timeout: Duration::from_secs(9),
        registration_timeout: Duration::from_secs(60),
        directory_failure_timeout: Duration::from_secs(30),
        restart_lease_wait: Duration::ZERO,
    }
}

fn describe(effect: &Effect) -> String {
    match effect {
        Effect::OpenSession(None) => "open".to_owned(),
        Effect::OpenSession(Some(to)) => format!("open {to}"),
        Effect::CloseSession => "close".to_owned(),
        Effect::ProbeControllers => "look".to_owned(),
        Effect::PrepareRejoin => "prepare rejoin".to_owned(),
        Effect::Register => "register".to_owned(),
        Effect::Heartbeat(heartbeat) => {
            let failed = heartbeat.offline_directories.len();
            let counted = |what, count| match count {
                0 => String::new(),
                _ => format!(" {what}={count}"),
            };
            let (failed, full) = (
                counted("failed", failed),
                counted("full", heartbeat.full_directories.len()),
            );
            let applied = heartbeat
                .applied_end
                .map_or("nothing".to_owned(), |end| end.to_string());
            format!(
                "heartbeat {:?} applied={applied}{failed}{full}",
                heartbeat.desired_state
            )
        }
        Effect::RecoverLogs => "recover".to_owned(),
        Effect::Serve => "serve".to_owned(),
        Effect::Fenced(fencing) => format!("{fencing:?}"),
        Effect::WaitingForLease(reason) => format!("waiting: {reason}"),
        Effect::LeaseWaitTimedOut(reason) => format!("despite: {reason}"),
        Effect::Orphaned => "orphaned".to_owned(),
        Effect::Goodbye { .. } => "goodbye".to_owned(),
        Effect::Stop(cause) => format!("stop {cause:?}"),
    }
}

struct Fixture(BrokerLifecycle);

impl Fixture {
    fn start() -> Self {
        Self(BrokerLifecycle::new(config(), at(0)))
    }

    fn step(&mut self, ms: u64, event: Event) -> String {
        self.0
            .step(event, at(ms))
            .iter()
            .map(describe)
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn respond(&mut self, ms: u64, caught_up: CatchUp, fenced: Fencing, shutdown: Shutdown) -> String {
        self.step(
            ms,
            Event::HeartbeatResponse(HeartbeatResult {
                is_caught_up: caught_up == CatchUp::Done,
                is_fenced: fenced == Fencing::Fenced,
                should_shut_down: shutdown == Shutdown::Approved,
            }),
        )
    }

    fn due(&self) -> Moment {
        self.0.next_tick().unwrap()
    }

    /// Returns a broker that has been serving since 100 ms. Its next heartbeat is due at 2100 ms.
    fn running() -> Self {
        let mut fixture = Self::start();
        fixture.step(0, Event::Tick);
        fixture.step(1, Event::SessionOpened);
        fixture.step(2, Event::Registered(EPOCH));
        fixture.respond(3, CatchUp::Done, Fencing::Fenced, Shutdown::Pending);
        fixture.step(99, Event::LogsRecovered);
        fixture.respond(100, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
        assert_eq!(fixture.0.state(), &BrokerState::Running(EPOCH, Fencing::Unfenced));
        fixture
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CatchUp {
    Done,
    Behind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shutdown {
    Approved,
    Pending,
}

/// The response to the registration was lost, and the metadata showed it. The broker then rejoined with open logs, and with
/// the metadata of the lost history.
#[test]
fn a_registering_broker_that_has_metadata_restarts_to_rejoin() {
    let rejoin_required = || Event::Rejected(LifecycleRefusal::RejoinRequired);
    let mut fixture = Fixture::start();
    fixture.step(0, Event::Tick);
    fixture.step(1, Event::SessionOpened);
    let mut with_metadata = Fixture(fixture.0.clone());
    with_metadata.step(2, Event::MetadataPublished);

    fixture.step(3, rejoin_required());
    with_metadata.step(3, rejoin_required());

    assert!(matches!(fixture.0.state(), BrokerState::Registering { .. }));
    assert_eq!(with_metadata.0.state(), &BrokerState::Stopped);
}

/// Regression: the response to the rejoin was lost, and the metadata showed it. After a second rollback, the repeated request
/// was accepted although the broker had open logs and the metadata of the lost history.
#[test]
fn a_broker_that_has_metadata_restarts_instead_of_repeating_its_rejoin() {
    let mut fixture = Fixture::start();
    fixture.step(0, Event::Tick);
    fixture.step(1, Event::SessionOpened);
    fixture.step(2, Event::Rejected(LifecycleRefusal::RejoinRequired));
    assert_eq!(fixture.step(3, Event::HeartbeatNeeded), "register");
    fixture.step(4, Event::MetadataPublished);
    let mut answered = Fixture(fixture.0.clone());

    answered.step(5, Event::Registered(EPOCH));
    fixture.step(5, Event::SessionClosed);
    fixture.step(1_000, Event::Tick);
    fixture.step(1_001, Event::SessionOpened);

    assert_eq!(answered.0.state(), &BrokerState::CatchingUp(EPOCH));
    assert_eq!(fixture.0.state(), &BrokerState::Stopped);
}

/// R1.10.
#[test]
fn a_broker_starts_step_by_step() {
    let mut fixture = Fixture::start();
    assert_eq!(fixture.step(0, Event::Tick), "open");
    assert_eq!(fixture.step(5, Event::SessionOpened), "register");
    assert_eq!(
        fixture.step(8, Event::Registered(EPOCH)),
        "heartbeat StayFenced applied=nothing"
    );
    assert_eq!(
        fixture.respond(9, CatchUp::Behind, Fencing::Fenced, Shutdown::Pending),
        ""
    );
    assert_eq!(
        fixture.due(),
        at(19),
        "sends frequent heartbeats until it is caught up"
    );
    assert_eq!(fixture.step(15, Event::Applied(MetadataOffset(40))), "");
    assert_eq!(fixture.step(19, Event::Tick), "heartbeat StayFenced applied=40");
    assert_eq!(
        fixture.respond(20, CatchUp::Done, Fencing::Fenced, Shutdown::Pending),
        "recover"
    );
    assert_eq!(
        fixture.step(2020, Event::Tick),
        "heartbeat StayFenced applied=40",
        "heartbeats go on"
    );
    assert_eq!(
        fixture.respond(2021, CatchUp::Done, Fencing::Fenced, Shutdown::Pending),
        ""
    );
    assert_eq!(
        fixture.step(3000, Event::LogsRecovered),
        "heartbeat BeUnfenced applied=40",
        "at once"
    );
    assert_eq!(
        fixture.respond(3001, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending),
        "serve"
    );
    assert_eq!(fixture.due(), at(5001));
}

/// R1.13: a change during an in-flight request is reported right after the response.
#[test]
fn only_one_request_is_in_flight() {
    let mut fixture = Fixture::start();
    fixture.step(0, Event::Tick);
    fixture.step(1, Event::SessionOpened);
    fixture.step(2, Event::Registered(EPOCH));
    fixture.respond(3, CatchUp::Done, Fencing::Fenced, Shutdown::Pending);
    assert_eq!(
        fixture.step(2003, Event::Tick),
        "heartbeat StayFenced applied=nothing"
    );
    assert_eq!(
        fixture.step(2004, Event::LogsRecovered),
        "",
        "a heartbeat is open"
    );
    assert_eq!(
        fixture.respond(2005, CatchUp::Done, Fencing::Fenced, Shutdown::Pending),
        "heartbeat BeUnfenced applied=nothing"
    );
}

/// R1.9: registration is retried until the broker ID is free or the timeout expires.
#[test]
fn a_duplicate_registration_is_retried_until_the_timeout() {
    let mut fixture = Fixture::start();
    fixture.step(0, Event::Tick);
    fixture.step(1, Event::SessionOpened);
    assert_eq!(
        fixture.step(2, Event::Rejected(LifecycleRefusal::DuplicateRegistration)),
        ""
    );
    assert_eq!(fixture.due(), at(502));
    assert_eq!(fixture.step(502, Event::Tick), "register");
    fixture.step(503, Event::Rejected(LifecycleRefusal::Unexpected));
    assert_eq!(
        fixture.due(),
        at(2503),
        "anything else: after a heartbeat interval"
    );
    assert_eq!(
        fixture.step(60_000, Event::Tick),
        "goodbye, stop RegistrationTimedOut"
    );
    assert_eq!(
        fixture.step(60_001, Event::Registered(EPOCH)),
        "",
        "a stopped broker does nothing"
    );
}

#[test]
fn a_fatal_registration_error_stops_the_broker() {
    let mut fixture = Fixture::start();
    fixture.step(0, Event::Tick);
    fixture.step(1, Event::SessionOpened);
    let never = LifecycleRefusal::Fatal("another cluster".to_owned());
    assert_eq!(
        fixture.step(2, Event::Rejected(never)),
        "goodbye, stop RegistrationRefused(\"another cluster\")"
    );
}

/// The session moves to another controller, and the broker's state is unchanged.
#[test]
fn an_inactive_controller_redirects_to_the_active_one() {
    let mut fixture = Fixture::running();
    assert_eq!(
        fixture.step(2100, Event::Tick),
        "heartbeat BeUnfenced applied=nothing"
    );
    let active = Some(ControllerId(3));
    assert_eq!(
        fixture.step(2101, Event::Rejected(LifecycleRefusal::NotActive { active })),
        "close, open 3"
    );
    assert_eq!(
        fixture.step(2105, Event::SessionOpened),
        "heartbeat BeUnfenced applied=nothing"
    );
    assert_eq!(fixture.0.epoch(), Some(EPOCH), "no new registration");
    fixture.respond(2106, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(
        fixture.step(2107, Event::ControllerMoved(None)),
        "close",
        "no name: try the next, a moment later"
    );
    assert_eq!(fixture.due(), at(2201));
    assert_eq!(fixture.step(2201, Event::Tick), "open");
}

/// A hung controller keeps its sockets open. That must not make the broker's session expire.
#[test]
fn a_heartbeat_timeout_switches_to_another_controller() {
    let mut fixture = Fixture::running();
    fixture.step(2100, Event::Tick);
    assert_eq!(fixture.step(4100, Event::Tick), "close, open");
    assert_eq!(
        fixture.step(4102, Event::SessionOpened),
        "heartbeat BeUnfenced applied=nothing"
    );
}

#[test]
fn a_broken_session_is_replaced_at_once() {
    let mut fixture = Fixture::running();
    assert_eq!(fixture.step(1500, Event::SessionClosed), "open");
    assert_eq!(
        fixture.step(1501, Event::SessionClosed),
        "",
        "not in a tight loop"
    );
    assert_eq!(fixture.step(1600, Event::Tick), "open");
}

#[test]
fn a_fenced_broker_requests_to_be_unfenced() {
    let mut fixture = Fixture::running();
    fixture.step(2100, Event::Tick);
    assert_eq!(
        fixture.respond(2101, CatchUp::Done, Fencing::Fenced, Shutdown::Pending),
        "Fenced"
    );
    assert_eq!(
        fixture.step(4101, Event::Tick),
        "heartbeat BeUnfenced applied=nothing"
    );
    assert_eq!(
        fixture.respond(4102, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending),
        "Unfenced"
    );
}

/// R1.24, R1.27: the first retry comes after 50 ms, the delay doubles up to 200 ms, and is 2 s after 25 retries.
#[test]
fn a_controlled_shutdown_retries_until_it_is_approved() {
    let mut fixture = Fixture::running();
    assert_eq!(
        fixture.step(1000, Event::ShutdownRequested),
        "heartbeat ShutDown applied=nothing"
    );
    assert_eq!(
        fixture.respond(1001, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending),
        ""
    );
    assert_eq!(
        fixture.step(1051, Event::Tick),
        "heartbeat ShutDown applied=nothing"
    );
    assert_eq!(
        fixture.respond(1052, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending),
        ""
    );
    assert_eq!(fixture.due(), at(1152));
    let mut now = 1152;
    for pause in [200; 23].into_iter().chain([2000, 2000]) {
        assert_eq!(
            fixture.step(now, Event::Tick),
            "heartbeat ShutDown applied=nothing"
        );
        fixture.respond(now, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
        now += pause;
        assert_eq!(fixture.due(), at(now));
    }
    assert_eq!(
        fixture.step(now, Event::Tick),
        "heartbeat ShutDown applied=nothing"
    );
    assert_eq!(
        fixture.respond(now + 1, CatchUp::Done, Fencing::Fenced, Shutdown::Approved),
        "goodbye, stop Released"
    );
}

/// R1.25: a broker in controlled shutdown waits for the others' applied offsets, so they must report before their next
/// regular heartbeat.
#[test]
fn the_applied_offset_is_reported_immediately_while_a_peer_shuts_down() {
    let mut fixture = Fixture::running();
    fixture.step(2100, Event::Tick);
    fixture.respond(2101, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(fixture.step(2200, Event::Applied(MetadataOffset(40))), "");
    assert_eq!(
        fixture.step(2200, Event::PeerShuttingDown),
        "heartbeat BeUnfenced applied=40"
    );
    // While a request is in flight, the report follows its response.
    assert_eq!(fixture.step(2201, Event::Applied(MetadataOffset(41))), "");
    assert_eq!(fixture.step(2201, Event::PeerShuttingDown), "");
    assert_eq!(
        fixture.respond(2202, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending),
        "heartbeat BeUnfenced applied=41"
    );
}

/// R1.27: a shutdown takes at most five minutes, even if the controller responds.
#[test]
fn an_unapproved_shutdown_times_out_after_five_minutes() {
    let mut fixture = Fixture::running();
    let mut reported = fixture.step(1000, Event::ShutdownRequested);
    let mut now = 1000;
    while reported == "heartbeat ShutDown applied=nothing" {
        fixture.respond(now, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
        now = (now + 2000).min(301_000);
        reported = fixture.step(now, Event::Tick);
    }
    assert_eq!(
        (now, reported.as_str()),
        (301_000, "goodbye, stop ShutdownTimedOut")
    );
}

/// R1.27: a broker whose controllers are gone must not hold its ports for five minutes. A healthy quorum has a leader
/// well within six seconds. Nine seconds is too long for a container with a ten-second grace period.
#[test]
fn a_shutdown_that_no_controller_responds_to_ends_after_six_seconds() {
    let mut fixture = Fixture::running();
    fixture.step(900, Event::SessionClosed);
    fixture.step(1000, Event::ShutdownRequested);

    assert_eq!(
        fixture.step(6999, Event::Tick),
        "close, open",
        "the next one is tried"
    );
    assert_eq!(fixture.due(), at(7000), "no later than that");
    assert_eq!(
        fixture.step(7000, Event::Tick),
        "goodbye, stop NoControllerAnswers"
    );
}

/// When everything stops at once, as on a host shutdown, a broker that waits a session timeout for its controllers is
/// killed before it has closed its logs.
#[test]
fn a_shutdown_without_any_controller_left_ends_soon() {
    let nobody = || Event::ControllersProbed(ProbeOutcome::Unreachable);
    let mut fixture = Fixture::running();
    fixture.step(1000, Event::ShutdownRequested);
    assert_eq!(fixture.step(1200, Event::SessionClosed), "open, look");
    assert_eq!(fixture.step(1201, Event::SessionClosed), "");
    assert_eq!(fixture.step(1202, nobody()), "", "they may be restarted just now");
    assert_eq!(fixture.step(1300, Event::Tick), "open");
    assert_eq!(fixture.step(1450, Event::Tick), "look");
    assert_eq!(fixture.step(3201, nobody()), "look", "not quite");
    assert_eq!(fixture.step(3202, nobody()), "goodbye, stop NoControllerAnswers");
}

/// A quorum that briefly lost its leader, or all its members, comes back and approves the shutdown.
#[test]
fn a_shutdown_waits_for_controllers_that_come_back() {
    let mut fixture = Fixture::running();
    fixture.step(900, Event::SessionClosed);
    assert_eq!(fixture.step(1000, Event::ShutdownRequested), "look");
    fixture.step(1001, Event::ControllersProbed(ProbeOutcome::Unreachable));
    fixture.step(2900, Event::ControllersProbed(ProbeOutcome::Reachable));
    fixture.step(3000, Event::Tick);
    assert_eq!(
        fixture.step(4800, Event::ControllersProbed(ProbeOutcome::Unreachable)),
        "look",
        "gone again"
    );
    fixture.step(4900, Event::Tick);
    assert_eq!(
        fixture.step(4901, Event::SessionOpened),
        "heartbeat ShutDown applied=nothing"
    );
    assert_eq!(
        fixture.step(5000, Event::ControllersProbed(ProbeOutcome::Unreachable)),
        "",
        "seen before the session was there"
    );
    assert_eq!(fixture.step(6850, Event::SessionClosed), "open, look");
    assert_eq!(
        fixture.step(6890, Event::ControllersProbed(ProbeOutcome::Unreachable)),
        "",
        "the time starts again"
    );
    fixture.step(6891, Event::SessionOpened);
    assert_eq!(
        fixture.respond(6892, CatchUp::Done, Fencing::Fenced, Shutdown::Approved),
        "goodbye, stop Released"
    );
}

/// Controllers without a majority respond, but cannot approve a shutdown.
#[test]
fn a_response_from_an_inactive_controller_does_not_extend_a_shutdown() {
    let mut fixture = Fixture::running();
    fixture.step(1000, Event::ShutdownRequested);
    let nobody = LifecycleRefusal::NotActive { active: None };
    fixture.step(6000, Event::Rejected(nobody));
    assert_eq!(
        fixture.step(7000, Event::Tick),
        "goodbye, stop NoControllerAnswers"
    );
}

/// The response timeout counts from the next request, even if requests are further apart than the timeout.
#[test]
fn a_shutdown_goes_on_while_the_controller_responds() {
    let mut fixture = Fixture::running();
    fixture.step(1000, Event::ShutdownRequested);
    fixture.respond(6000, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(
        fixture.step(7001, Event::Tick),
        "heartbeat ShutDown applied=nothing"
    );
    fixture.step(7002, Event::Rejected(LifecycleRefusal::Unexpected));
    assert_eq!(
        fixture.step(9100, Event::Tick),
        "heartbeat ShutDown applied=nothing"
    );
    assert_eq!(
        fixture.step(15_002, Event::Tick),
        "goodbye, stop NoControllerAnswers",
        "retried two seconds after the rejection, then no response for six"
    );
}

/// A second shutdown request skips the wait, and the goodbye moves leadership. Killing a multithreaded launcher makes
/// the kernel send several signals at once, which count as one request.
#[test]
fn a_second_shutdown_request_stops_the_broker_immediately() {
    let mut fixture = Fixture::running();
    fixture.step(1000, Event::ShutdownRequested);
    fixture.respond(1001, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert!(!fixture.step(1002, Event::ShutdownRequested).contains("stop"));
    assert!(!fixture.step(1499, Event::ShutdownRequested).contains("stop"));
    assert_eq!(
        fixture.step(1500, Event::ShutdownRequested),
        "goodbye, stop AskedAgain"
    );
    assert_eq!(fixture.step(1501, Event::ShutdownRequested), "");
    assert_eq!(fixture.0.next_tick(), None);
}

/// R1.12: unlike in Kafka, an orphaned broker stops on request, because no controller can approve its shutdown.
#[test]
fn an_orphaned_broker_reports_it_and_stops_on_request() {
    let mut fixture = Fixture::running();
    fixture.step(2100, Event::Tick);
    assert_eq!(
        fixture.step(2101, Event::Rejected(LifecycleRefusal::StaleBrokerEpoch)),
        "orphaned"
    );
    assert_eq!(
        fixture.step(3000, Event::ShutdownRequested),
        "heartbeat ShutDown applied=nothing"
    );
    assert_eq!(
        fixture.step(3001, Event::Rejected(LifecycleRefusal::StaleBrokerEpoch)),
        "goodbye, stop Orphaned"
    );
}

#[test]
fn a_broker_that_is_not_serving_yet_stops_immediately() {
    let mut fixture = Fixture::start();
    fixture.step(0, Event::Tick);
    assert_eq!(
        fixture.step(1, Event::ShutdownRequested),
        "goodbye, stop NothingToHandOver"
    );
    assert_eq!(fixture.0.next_tick(), None);
}

/// R1.14: a failure is reported immediately and in every heartbeat. The broker stops if it cannot report it for 30 s.
#[test]
fn a_failed_directory_must_be_reported_in_time() {
    let directory = DirectoryId(Uuid(900));
    let mut fixture = Fixture::running();
    assert_eq!(
        fixture.step(1000, Event::DirectoryFailed(directory)),
        "heartbeat BeUnfenced applied=nothing failed=1"
    );
    fixture.respond(1001, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(
        fixture.step(3001, Event::Tick),
        "heartbeat BeUnfenced applied=nothing failed=1"
    );
    fixture.respond(3002, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(fixture.due(), at(5002), "reported");

    let mut fixture = Fixture::running();
    fixture.step(500, Event::SessionClosed);
    assert_eq!(fixture.step(1000, Event::DirectoryFailed(directory)), "");
    let end = fixture.step(31_000, Event::Tick);
    assert!(
        end.starts_with("goodbye, stop DirectoryFailureNotReported"),
        "{end}"
    );
}

/// Writes wait for a replica on a full disk until the controller knows of it. So a change is reported immediately, and
/// every heartbeat repeats the state for the benefit of a new controller.
#[test]
fn a_full_disk_is_reported_when_it_starts_while_it_lasts_and_when_it_ends() {
    let mut fixture = Fixture::running();
    let full = Event::DirectoriesFull([DirectoryId(Uuid(900))].into());
    let expected = "heartbeat BeUnfenced applied=nothing full=1";
    assert_eq!(fixture.step(1000, full), expected);
    // A change during an in-flight heartbeat is reported in the next one.
    assert_eq!(fixture.step(1001, Event::DirectoriesFull(BTreeSet::new())), "");
    let over = fixture.respond(1002, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(over, "heartbeat BeUnfenced applied=nothing");

    let mut fixture = Fixture::running();
    let _ = fixture.step(1000, Event::DirectoriesFull([DirectoryId(Uuid(900))].into()));
    fixture.respond(1001, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(fixture.step(3001, Event::Tick), expected);
}

/// L-55: a broker without a working disk stops, whatever state it is in.
#[test]
fn a_broker_whose_every_directory_failed_stops_with_a_goodbye() {
    let end = "goodbye, stop EveryDirectoryFailed";
    let mut fixture = Fixture::running();
    assert_eq!(fixture.step(1000, Event::EveryDirectoryFailed), end);
    assert_eq!(fixture.0.next_tick(), None);

    let mut fixture = Fixture::running();
    let _ = fixture.step(1000, Event::ShutdownRequested);
    assert_eq!(fixture.step(1001, Event::EveryDirectoryFailed), end);

    let mut fixture = Fixture::start();
    let _ = fixture.step(0, Event::Tick);
    assert_eq!(fixture.step(1, Event::EveryDirectoryFailed), end);
}

/// R1.15: a process that served writes its own marker. One that never got an epoch keeps the marker it found and adds
/// its incarnation ID.
#[test]
fn a_process_that_never_served_keeps_the_marker_and_adds_its_incarnation() {
    let process = |id: u128| IncarnationId(Uuid(id));
    let served = CleanShutdownMarker::for_shutdown(Some(BrokerEpoch(4)), process(1), None).unwrap();
    assert_eq!((served.epoch, served.unserved.len()), (BrokerEpoch(4), 0));

    let again = CleanShutdownMarker::for_shutdown(None, process(2), Some(served)).unwrap();
    let again = CleanShutdownMarker::for_shutdown(None, process(3), Some(again)).unwrap();
    assert_eq!(again.epoch, BrokerEpoch(4));
    assert_eq!(again.unserved, [process(2), process(3)]);

    let own =
        CleanShutdownMarker::for_shutdown(Some(BrokerEpoch(9)), process(4), Some(again.clone())).unwrap();
    assert_eq!((own.epoch, own.unserved.len()), (BrokerEpoch(9), 0));
    assert_eq!(CleanShutdownMarker::for_shutdown(None, process(4), None), None);

    let many = (100..200).fold(again, |marker, id| {
        CleanShutdownMarker::for_shutdown(None, process(id), Some(marker)).expect("a mark")
    });
    let expected: Vec<_> = (184..200).map(process).collect();
    assert_eq!(many.unserved, expected, "the last ones");
}

/// An unresponsive controller does not close the session, and a heartbeat would time out only after four seconds.
#[test]
fn a_replaced_controller_is_dropped_unless_it_responds() {
    let replaced = Event::ActiveControllerChanged(ControllerId(2));
    let mut fixture = Fixture::running();
    assert!(fixture.step(500, replaced.clone()).starts_with("heartbeat"));
    assert_eq!(fixture.due(), at(700));
    assert_eq!(fixture.step(700, Event::Tick), "close, open 2");

    let mut fixture = Fixture::running();
    fixture.step(500, replaced);
    fixture.respond(510, CatchUp::Done, Fencing::Unfenced, Shutdown::Pending);
    assert_eq!(fixture.due(), at(2510));
}

/// Regression: with commits of three seconds, every registration was abandoned after two.
#[test]
fn registration_timeout_doubles_until_a_slow_controller_responds() {
    let mut fixture = Fixture::start();
    fixture.step(0, Event::Tick);
    assert_eq!(fixture.step(0, Event::SessionOpened), "register");
    assert_eq!(fixture.step(2_000, Event::Tick), "close, open");
    assert_eq!(fixture.step(2_000, Event::SessionOpened), "register");
    assert_eq!(fixture.due(), at(6_000));

    fixture.step(5_000, Event::Registered(EPOCH));

    assert_eq!(fixture.due(), at(7_000), "a heartbeat has the usual timeout");
}

/// Returns a broker whose restart lease was denied, and that waits for it until 1200 ms.
fn waiting_for_lease() -> Fixture {
    let mut fixture = Fixture::running();
    fixture.0.config.restart_lease_wait = Duration::from_secs(1);
    assert_eq!(
        fixture.step(200, Event::ShutdownRequested),
        "heartbeat ShutDownWithLease applied=nothing"
    );
    assert_eq!(
        fixture.step(201, Event::RestartLeaseDenied("x".to_owned())),
        "waiting: x"
    );
    fixture
}

#[test]
fn the_wait_for_the_restart_lease_is_bounded() {
    let mut fixture = waiting_for_lease();
    assert_eq!(
        fixture.step(251, Event::Tick),
        "heartbeat ShutDownWithLease applied=nothing"
    );
    assert_eq!(fixture.step(252, Event::RestartLeaseDenied("x".to_owned())), "");
    assert_eq!(
        fixture.step(1200, Event::Tick),
        "despite: x, heartbeat ShutDown applied=nothing"
    );
}

#[test]
fn a_second_signal_ends_the_wait_for_the_restart_lease() {
    assert_eq!(
        waiting_for_lease().step(800, Event::ShutdownRequested),
        "goodbye, stop AskedAgain"
    );
}
