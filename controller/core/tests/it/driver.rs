//! Tests of activation, proposals and the timing of replies.

use std::time::Duration;

use controller_core::command::{Command, CreateTopics, NewTopic, Reply};
use controller_core::driver::event::{CommandId, Effect, Entry, Event};
use controller_core::refusal::Refusal;
use ids::{BrokerId, MetadataOffset, Term};
use metadata::batch::{MetadataBatch, Provenance};
use metadata::feature;
use metadata::image::Image;
use metadata::record::Record;

use crate::fixture::{CommitMode, Fixture, settings};

fn create(name: &str) -> Command {
    create_with(name, 1)
}

fn create_with(name: &str, partitions: i32) -> Command {
    Command::CreateTopics(CreateTopics {
        topics: vec![NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            replication_factor: Some(1),
            ..NewTopic::default()
        }],
        validate_only: false,
        timeout_ms: 1000,
        strict_quota: false,
        entropy: 1,
    })
}

/// Returns true if the only topic in the reply was created.
fn is_created(fixture: &Fixture, id: CommandId) -> bool {
    match &fixture.replies[&id] {
        Ok(Reply::TopicsCreated(topics)) => topics[0].result.is_ok(),
        other => panic!("{other:?}"),
    }
}

fn refusal(fixture: &Fixture, id: CommandId) -> &Refusal {
    fixture.replies[&id].as_ref().unwrap_err()
}

#[test]
fn leader_activates_once_its_blank_entry_is_applied_and_its_lease_is_valid() {
    let mut fixture = Fixture::follower(settings(&[]), Image::default());
    fixture.become_leader_without_blank();
    assert_eq!(fixture.driver.active_term(), None);
    fixture.apply_blank();
    assert_eq!(
        fixture.driver.active_term(),
        None,
        "no quorum has acknowledged it"
    );
    fixture.acknowledge();
    assert_eq!(fixture.driver.active_term(), Some(Term(1)));
}

#[test]
fn leader_does_not_activate_on_the_blank_entry_of_another_term() {
    let mut fixture = Fixture::follower(settings(&[]), Image::default());
    fixture.become_leader_without_blank();
    fixture.acknowledge();
    fixture.apply_entry(Term(0), Entry::Blank);
    assert_eq!(fixture.driver.active_term(), None);
}

#[test]
fn blank_entry_may_be_applied_before_the_leadership_event() {
    let mut fixture = Fixture::follower(settings(&[]), Image::default());
    fixture.apply_entry(Term(1), Entry::Blank);
    fixture.become_leader_without_blank();
    fixture.acknowledge();
    assert_eq!(
        fixture.driver.active_term(),
        None,
        "the log goes on to one more position"
    );
    fixture.apply_entry(Term(1), Entry::Blank);
    assert_eq!(fixture.driver.active_term(), Some(Term(1)));
}

#[test]
fn commands_are_queued_while_too_many_proposals_are_in_flight() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let ids: Vec<CommandId> = (0..1100)
        .map(|at| fixture.send(create(&format!("topic{at}"))))
        .collect();
    assert_eq!(fixture.proposed.len(), 1024);
    fixture.commit_all();
    assert!(ids.iter().all(|id| is_created(&fixture, *id)));
}

#[test]
fn an_empty_log_gets_the_bootstrap_records_once() {
    let mut fixture = Fixture::new(settings(&[("min.insync.replicas", "2")]));
    let expected = feature::bootstrap_records(2, &[]);
    assert_eq!(fixture.take_committed(), expected);
    fixture.lose_leadership();
    fixture.become_leader();
    assert_eq!(fixture.take_committed(), []);
}

#[test]
fn follower_rejects_commands_and_an_activating_leader_queues_them() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.lose_leadership();
    let early = fixture.send(create("early"));
    assert_eq!(*refusal(&fixture, early), Refusal::NotActive);
    fixture.become_leader_without_blank();
    let held = fixture.send(create("held"));
    assert!(!fixture.replies.contains_key(&held));
    fixture.acknowledge();
    fixture.apply_blank();
    assert!(is_created(&fixture, held));
}

#[test]
fn queued_commands_are_rejected_when_leadership_is_lost() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.lose_leadership();
    fixture.become_leader_without_blank();
    let held = fixture.send(create("held"));
    fixture.lose_leadership();
    assert_eq!(*refusal(&fixture, held), Refusal::NotActive);
}

#[test]
fn reply_waits_for_its_batch_to_commit() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let id = fixture.send(create("orders"));
    assert!(!fixture.replies.contains_key(&id));
    fixture.commit();
    assert!(is_created(&fixture, id));
}

#[test]
fn refusal_based_on_uncommitted_state_waits_for_the_commit() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let first = fixture.send(create("orders"));
    let second = fixture.send(create("orders"));
    assert!(
        !fixture.replies.contains_key(&second),
        "the first may come to nothing"
    );
    fixture.commit();
    assert!(is_created(&fixture, first));
    let Ok(Reply::TopicsCreated(topics)) = &fixture.replies[&second] else {
        panic!("the command gets a reply");
    };
    assert!(matches!(topics[0].result, Err(Refusal::TopicExists { .. })));
}

#[test]
fn rejected_proposal_fails_the_commands_that_depend_on_it() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let first = fixture.send(create("first"));
    let second = fixture.send(create("second"));
    let read = fixture.send(create("first"));
    let seen: Vec<_> = fixture
        .proposed
        .iter()
        .map(|(_, _, bytes)| bytes.clone())
        .collect();

    fixture.reject_proposal();
    assert_eq!(*refusal(&fixture, first), Refusal::NotActive);
    assert_eq!(
        *refusal(&fixture, read),
        Refusal::NotActive,
        "it has read the first"
    );
    let third = fixture.send(create("third"));
    assert!(
        fixture.proposed.len() == 1,
        "nothing is decided while outcomes are open"
    );

    fixture.commit();
    assert_eq!(*refusal(&fixture, second), Refusal::NotActive, "it was skipped");
    assert!(fixture.proposed.iter().all(|(_, _, bytes)| !seen.contains(bytes)));
    fixture.commit();
    assert!(is_created(&fixture, third));
    let names: Vec<_> = fixture.image().topic_names.keys().cloned().collect();
    assert_eq!(names, ["third"]);
}

#[test]
fn rejected_proposal_is_never_proposed_again() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    fixture.send(create("orders"));
    let (_, _, rejected) = fixture.proposed[0].clone();
    fixture.reject_proposal();
    fixture.advance(Duration::from_secs(1));
    assert!(
        fixture.proposed.iter().all(|(_, _, bytes)| *bytes != rejected),
        "a batch is never proposed twice"
    );
}

#[test]
fn proposal_that_commits_after_being_reported_rejected_is_harmless() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let first = fixture.send(create("first"));
    let (term, _, bytes) = fixture.proposed[0].clone();
    fixture.reject_proposal();
    let second = fixture.send(create("second"));
    // The quorum committed the first proposal after all, before the second.
    fixture.apply_entry(term, Entry::Batch(bytes));
    fixture.commit_all();
    assert_eq!(*refusal(&fixture, first), Refusal::NotActive);
    assert_eq!(*refusal(&fixture, second), Refusal::NotActive);
    let third = fixture.send(create("third"));
    fixture.commit_all();
    assert!(is_created(&fixture, third));
    let names: Vec<_> = fixture.image().topic_names.keys().cloned().collect();
    assert_eq!(names, ["first", "third"]);
}

#[test]
fn deposed_leader_replies_once_and_its_batch_may_still_commit() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let id = fixture.send(create("orders"));
    let (term, _, bytes) = fixture.proposed[0].clone();
    fixture.lose_leadership();
    assert_eq!(*refusal(&fixture, id), Refusal::NotActive);
    fixture.apply_entry(term, Entry::Batch(bytes));
    assert!(fixture.image().topic_by_name("orders").is_some());
}

#[test]
fn batch_of_a_deposed_leader_is_skipped_in_a_later_term() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    fixture.send(create("orders"));
    let (term, _, bytes) = fixture.proposed[0].clone();
    fixture.lose_leadership();
    fixture.apply_entry(term.next(), Entry::Batch(bytes));
    assert!(fixture.image().topic_by_name("orders").is_none());
}

#[test]
fn an_idle_controller_writes_a_no_op_every_half_second() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.advance(Duration::from_millis(100));
    fixture.take_committed();
    fixture.advance(Duration::from_secs(5));
    let committed = fixture.take_committed();
    assert!(committed.iter().all(|record| *record == Record::NoOp));
    assert!((9..=10).contains(&committed.len()), "{}", committed.len());
}

#[test]
fn atomic_command_that_exceeds_one_batch_is_rejected() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.take_committed();
    let id = fixture.send(create_with("orders", 10_000));
    assert!(matches!(refusal(&fixture, id), Refusal::PolicyViolation(_)));
    assert_eq!(fixture.take_committed(), []);
    let id = fixture.send(create_with("orders", 9_999));
    assert!(is_created(&fixture, id));
}

#[test]
fn fencing_a_broker_with_many_partitions_takes_several_batches_and_the_fence_comes_last() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.send(create_with("one", 9_000));
    fixture.send(create_with("two", 9_000));
    fixture.images.clear();
    let mut heartbeat = fixture.heartbeat(BrokerId(1));
    heartbeat.want_fence = true;
    fixture.send_heartbeat(heartbeat).unwrap();
    let fenced = |image: &Image| image.brokers[&BrokerId(1)].fenced;
    let states: Vec<_> = fixture
        .images
        .iter()
        .map(|image| (image.lookup().leaderless_count(), fenced(image)))
        .collect();
    assert_eq!(
        states,
        [(10_000, false), (18_000, true)],
        "leaderships move first, the fence comes last"
    );
}

#[test]
fn a_record_of_a_newer_release_puts_the_node_into_quarantine_at_the_last_good_offset() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    let before = fixture.image().clone();
    fixture.apply_entry(fixture.term, Entry::Batch(vec![0xFF; 9].into()));
    assert!(fixture.driver.quarantine().is_some());
    assert!(
        fixture
            .other_effects
            .iter()
            .any(|effect| matches!(effect, Effect::Quarantined(_)))
    );
    assert_eq!(*fixture.image(), before);
    let id = fixture.send(create("orders"));
    assert!(matches!(refusal(&fixture, id), Refusal::Unavailable(_)));
    fixture.apply_blank();
    assert_eq!(*fixture.image(), before, "nothing is applied past a hole");
}

#[test]
fn a_record_that_contradicts_the_state_puts_the_node_into_quarantine() {
    let mut fixture = Fixture::new(settings(&[]));
    let before = fixture.image().clone();
    let batch = MetadataBatch {
        decided_in_term: Term(9),
        base_offset: before.next_offset,
        provenance: Provenance::default(),
        records: vec![
            Record::NoOp,
            Record::BrokerUnregistered {
                broker: BrokerId(1),
                epoch: ids::BrokerEpoch(1),
            },
        ],
    };
    fixture.apply_entry(Term(9), Entry::Batch(batch.encode()));
    let reason = fixture.driver.quarantine().unwrap();
    assert!(reason.contains("broker 1 is not registered"), "{reason}");
    assert_eq!(*fixture.image(), before);
}

#[test]
fn installed_snapshot_replaces_the_image() {
    let mut source = Fixture::new(settings(&[]));
    source.start(&[1, 2]);
    let image = source.image().clone();
    let mut fixture = Fixture::follower(settings(&[]), Image::default());
    fixture.install(image.clone());
    assert_eq!(*fixture.image(), image);
    fixture.become_leader();
    fixture.take_committed();
    assert_eq!(fixture.image().next_offset, image.next_offset, "no bootstrap");
}

#[test]
fn sessions_are_reset_on_activation() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.brokers.get_mut(&BrokerId(1)).unwrap().sends_heartbeats = false;
    fixture.advance(Duration::from_secs(8));
    fixture.lose_leadership();
    fixture.become_leader();
    fixture.advance(Duration::from_secs(8));
    assert!(!fixture.image().brokers[&BrokerId(1)].fenced);
    fixture.advance(Duration::from_secs(2));
    assert!(fixture.image().brokers[&BrokerId(1)].fenced);
}

#[test]
fn controlled_shutdown_is_decided_again_after_a_rejected_proposal() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1, 2]);
    fixture.send(create("orders"));
    let leader = fixture
        .image()
        .topics
        .values()
        .next()
        .unwrap()
        .partitions
        .values()
        .next()
        .unwrap()
        .leader;
    fixture.commit_mode = CommitMode::Manual;
    let mut heartbeat = fixture.heartbeat(leader.unwrap());
    heartbeat.want_shutdown = true;
    fixture.queue_heartbeat(heartbeat.clone());
    fixture.reject_proposal();
    fixture.queue_heartbeat(heartbeat);
    assert_eq!(
        fixture.proposed.len(),
        1,
        "the changes are decided and proposed again"
    );
    fixture.commit_all();
    assert!(fixture.image().brokers[&leader.unwrap()].in_controlled_shutdown);
}

#[test]
fn provenance_carries_the_wall_time_of_the_decision() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let provenance = Provenance {
        actor: "User:alice".to_owned(),
        client_id: "cli".to_owned(),
        request_id: "r".to_owned(),
        wall_time_ms: 77,
        ..Provenance::default()
    };
    let now = controller_core::time::Now {
        at: ids::Moment::from_start(Duration::from_secs(1000)),
        wall_time_ms: 1234,
    };
    let effects = fixture.driver.step(
        now,
        Event::Command {
            lineage: None,
            id: CommandId(99_999),
            arrived: now.at,
            stream: None,
            provenance: provenance.clone(),
            requester: None,
            command: Box::new(create("orders")),
        },
    );
    let Some(Effect::Propose {
        batch, base_offset, ..
    }) = effects.first()
    else {
        panic!("{effects:?}");
    };
    let batch = MetadataBatch::decode(batch).unwrap();
    assert_eq!(batch.base_offset, *base_offset);
    assert!(batch.base_offset > MetadataOffset(0));
    assert_eq!(batch.provenance.actor, "User:alice");
    assert_eq!(batch.provenance.wall_time_ms, 1234);
}

#[test]
fn a_jump_of_the_wall_clock_is_recorded_with_the_next_change_only() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    let mut recorded_jump = |topic: &str, wall_time_ms: i64| {
        let at = ids::Moment::from_start(Duration::from_secs(1000));
        let command = Event::Command {
            id: CommandId(99_999),
            arrived: at,
            stream: None,
            provenance: Provenance::default(),
            lineage: None,
            requester: None,
            command: Box::new(create(topic)),
        };
        match fixture
            .driver
            .step(controller_core::time::Now { at, wall_time_ms }, command)
            .first()
        {
            Some(Effect::Propose { batch, .. }) => {
                MetadataBatch::decode(batch).unwrap().provenance.clock_jump_ms
            }
            other => panic!("{other:?}"),
        }
    };
    recorded_jump("first", 0);

    let jumps = [("a", 60_000), ("b", 60_400), ("c", 400)].map(|(topic, time)| recorded_jump(topic, time));

    assert_eq!(jumps, [60_000, 0, -60_000]);
}

#[test]
fn retried_request_gets_the_original_result() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    let first = fixture.send_with_request_id("1-a", create("orders"));
    let first_reply = fixture.replies[&first].clone();
    assert!(is_created(&fixture, first));
    fixture.take_committed();

    let again = fixture.send_with_request_id("1-a", create("orders"));
    assert_eq!(
        fixture.replies[&again], first_reply,
        "the same id, not that the topic exists"
    );
    assert!(
        fixture.take_committed().is_empty(),
        "and nothing is written twice"
    );

    let other = fixture.send_with_request_id("1-b", create("orders"));
    assert!(!is_created(&fixture, other), "another request finds the topic");
}

#[test]
fn retried_request_waits_for_the_original_batch_to_commit() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let first = fixture.send_with_request_id("1-a", create("orders"));
    let again = fixture.send_with_request_id("1-a", create("orders"));
    assert!(!fixture.replies.contains_key(&again));
    fixture.commit_all();
    assert_eq!(fixture.replies[&again], fixture.replies[&first]);
    assert!(is_created(&fixture, again));
}

#[test]
fn request_whose_batch_was_lost_is_decided_again() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    fixture.commit_mode = CommitMode::Manual;
    let first = fixture.send_with_request_id("1-a", create("orders"));
    fixture.reject_proposal();
    assert_eq!(*refusal(&fixture, first), Refusal::NotActive);
    let again = fixture.send_with_request_id("1-a", create("orders"));
    fixture.commit_all();
    assert!(is_created(&fixture, again));
    assert!(fixture.image().topic_by_name("orders").is_some());
}

#[test]
fn new_leader_recognizes_retries_of_committed_requests() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1]);
    let first = fixture.send_with_request_id("1-a", create("orders"));
    let first_reply = fixture.replies[&first].clone();
    fixture.lose_leadership();
    fixture.become_leader();
    let again = fixture.send_with_request_id("1-a", create("orders"));
    assert_eq!(fixture.replies[&again], first_reply);
}

/// Regression: on slow disks a heartbeat's reply waited for unrelated commits, and the broker's session expired.
#[test]
fn slow_commit_delays_only_the_heartbeat_replies_that_depend_on_it() {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1, 2]);
    fixture.commit_mode = CommitMode::Manual;
    let mut fence = fixture.heartbeat(BrokerId(2));
    fence.want_fence = true;
    fixture.queue_heartbeat(fence.clone());
    let dependent = fixture.queue_heartbeat(fence);
    let independent = fixture.queue_heartbeat(fixture.heartbeat(BrokerId(1)));
    assert!(!fixture.replies.contains_key(&independent));

    fixture.advance(Duration::from_millis(400));

    assert!(matches!(fixture.replies[&independent], Ok(Reply::Heartbeat(_))));
    assert!(!fixture.replies.contains_key(&dependent));
}
