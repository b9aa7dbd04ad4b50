//! Property tests over random histories: brokers join and leave, topics are created and deleted, proposals are
//! rejected, and leadership changes.

use std::collections::BTreeSet;
use std::time::Duration;

use controller_core::command::{
    AlterPartition, AlterPartitionEntry, Command, CreateTopics, DeleteTopics, IsrMember, NewTopic, TopicRef,
};
use controller_core::decide::decide;
use controller_core::decision::DecisionContext;
use controller_core::driver::event::Effect;
use controller_core::liveness::StreamEnd;
use ids::{BrokerId, DirectoryId, Moment, PartitionId};
use metadata::image::Image;
use metadata::record::{LeaderRecovery, Record};
use metadata::recovery_quorum::RecoveryQuorum;
use proptest::prelude::*;

use crate::fixture::{CommitMode, Fixture, settings};

#[derive(Clone, Copy, Debug)]
struct Choice {
    kind: u8,
    a: u8,
    b: u8,
}

fn choices() -> impl Strategy<Value = Vec<Choice>> {
    let choice = (any::<u8>(), any::<u8>(), any::<u8>()).prop_map(|(kind, a, b)| Choice { kind, a, b });
    proptest::collection::vec(choice, 1..80)
}

fn broker(a: u8) -> BrokerId {
    BrokerId(i32::from(a % 4) + 1)
}

/// Returns a plausible command for the current state.
fn command(fixture: &mut Fixture, choice: Choice) -> Option<Command> {
    let Choice { kind, a, b } = choice;
    let id = broker(a);
    Some(match kind % 12 {
        0 | 1 => {
            let mut command = fixture.registration(id);
            if b.is_multiple_of(2) {
                command.previous_epoch = fixture.brokers.get(&id).map(|broker| broker.epoch);
            }
            // Replace all disks or one disk, add one, or remove one.
            match b % 16 {
                1 | 2 => command.directories = vec![DirectoryId(fixture.fresh_id())],
                3 | 4 => command.directories.push(DirectoryId(fixture.fresh_id())),
                5 | 6 => command.directories[0] = DirectoryId(fixture.fresh_id()),
                7 | 8 if command.directories.len() > 1 => {
                    command.directories.remove(0);
                }
                _ => {}
            }
            Command::RegisterBroker(command)
        }
        2..=6 => {
            fixture.brokers.get(&id)?;
            let mut heartbeat = fixture.heartbeat(id);
            heartbeat.want_fence = b & 3 == 3;
            heartbeat.want_shutdown = b & 12 == 12;
            heartbeat.wants_restart_lease = b & 16 == 0;
            if b & 112 == 112 {
                heartbeat.offline_directories = fixture.brokers[&id].directories.clone();
            }
            if b & 112 == 96 {
                heartbeat.full_directories = fixture.brokers[&id].directories.clone();
            }
            Command::Heartbeat(heartbeat)
        }
        7 => Command::CreateTopics(CreateTopics {
            topics: vec![NewTopic {
                name: format!("topic-{}", a % 4),
                partitions: Some(i32::from(b % 3) + 1),
                replication_factor: Some(i32::from(a % 3) + 1),
                configs: vec![
                    ("min.insync.replicas".to_owned(), Some((b % 3 + 1).to_string())),
                    (
                        "unclean.leader.election.enable".to_owned(),
                        Some((b > 200).to_string()),
                    ),
                ],
                ..NewTopic::default()
            }],
            validate_only: b == 0,
            timeout_ms: 1000,
            strict_quota: false,
            entropy: u128::from(a) << 8 | u128::from(b),
        }),
        8 => Command::DeleteTopics(DeleteTopics {
            topics: vec![TopicRef::Name(format!("topic-{}", a % 4))],
            timeout_ms: 1000,
            strict_quota: false,
        }),
        9 | 10 => alter(fixture, a, b)?,
        _ => Command::ElectPreferredLeaders,
    })
}

fn alter(fixture: &Fixture, a: u8, b: u8) -> Option<Command> {
    let image = fixture.image();
    let partitions: Vec<(PartitionId, BrokerId)> = (1..5)
        .map(BrokerId)
        .flat_map(|id| image.lookup().led_by(id).map(move |at| (at, id)))
        .collect();
    let (id, leader) = *partitions.get(usize::from(a).checked_rem(partitions.len())?)?;
    let current = image.partition(id)?;
    let chosen = current
        .replicas
        .iter()
        .enumerate()
        .filter(|(at, _)| b & (1 << at) != 0);
    let mut isr: Vec<BrokerId> = chosen.map(|(_, id)| *id).collect();
    if !isr.contains(&leader) {
        isr.push(leader);
    }
    let member = |broker| IsrMember {
        broker,
        epoch: fixture.brokers.get(&broker).map(|broker| broker.epoch),
    };
    Some(Command::AlterPartition(AlterPartition {
        broker: leader,
        epoch: image.brokers.get(&leader)?.epoch,
        partitions: vec![AlterPartitionEntry {
            partition: id,
            leader_epoch: current.leader_epoch,
            partition_epoch: current.epoch,
            isr: isr.into_iter().map(member).collect(),
            recovery: LeaderRecovery::Recovered,
        }],
    }))
}

/// Injects an event that is not a command.
fn inject_fault(fixture: &mut Fixture, choice: Choice) {
    match choice.kind % 8 {
        0 => fixture.commit_mode = CommitMode::Manual,
        1 => {
            fixture.commit_mode = CommitMode::Immediate;
            fixture.commit_all();
        }
        2 if !fixture.proposed.is_empty() => fixture.reject_proposal(),
        3 => {
            fixture.commit();
        }
        4 => {
            fixture.lose_leadership();
            fixture.become_leader();
        }
        5 => {
            let id = broker(choice.a);
            if fixture
                .brokers
                .get(&id)
                .is_some_and(|broker| broker.stream.is_some())
            {
                let end = if choice.b.is_multiple_of(2) {
                    StreamEnd::Broken
                } else {
                    StreamEnd::Goodbye
                };
                fixture.close(id, end);
            }
        }
        _ => fixture.advance(Duration::from_millis(u64::from(choice.b) * 20)),
    }
}

/// Sends a command. Registrations go through the fixture, so that it learns the epochs.
fn execute(fixture: &mut Fixture, command: Command) {
    match command {
        Command::RegisterBroker(command) if fixture.commit_mode == CommitMode::Immediate => {
            let id = command.broker;
            if fixture.register(command).is_ok() {
                fixture.brokers.get_mut(&id).unwrap().sends_heartbeats = false;
            }
        }
        Command::RegisterBroker(_) => {}
        other => {
            fixture.send(other);
        }
    }
}

fn run(choices: &[Choice], mut check: impl FnMut(&mut Fixture, &Command)) -> Fixture {
    let mut fixture = Fixture::new(settings(&[]));
    fixture.start(&[1, 2, 3]);
    for choice in choices {
        if choice.kind >= 200 {
            inject_fault(&mut fixture, *choice);
        } else if let Some(command) = command(&mut fixture, *choice) {
            check(&mut fixture, &command);
            execute(&mut fixture, command);
        }
    }
    fixture.commit_mode = CommitMode::Immediate;
    fixture.commit_all();
    fixture
}

/// Asserts the invariants of every published image, with ELR enabled.
fn assert_invariants(image: &Image) {
    for topic in image.topics.values() {
        for partition in topic.partitions.values() {
            for id in &partition.isr {
                let fenced = image.brokers.get(id).is_none_or(|broker| broker.fenced);
                assert!(!fenced, "no fenced broker is in sync: {partition:?}");
            }
            if let Some(leader) = partition.leader {
                let shutting_down = image.brokers[&leader].in_controlled_shutdown;
                assert!(!shutting_down, "nobody leads while shutting down: {partition:?}");
            }
            let overlap = partition.isr.iter().any(|id| partition.elr.contains(id));
            assert!(!overlap);
            assert!(partition.elr.iter().all(|id| partition.replicas.contains(id)));
            // A leader may still list a replica whose directory failed, if it does not know of the failure yet.
            let could_lead = |id: &BrokerId| !image.brokers[id].directories.is_empty();
            let is_stuck = partition.leader.is_none() && partition.isr.iter().any(could_lead);
            assert!(
                !is_stuck,
                "a partition with a usable ISR member has a leader: {partition:?}"
            );
            let keeps = partition.last_known_leader.is_none() || partition.leader.is_none();
            assert!(keeps, "the last known leader is kept only while there is none");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_published_image_satisfies_the_invariants(choices in choices()) {
        let fixture = run(&choices, |_, _| {});
        fixture.images.iter().for_each(|image| assert_invariants(image));
        prop_assert!(fixture.driver.quarantine().is_none());
        let failed = |effect: &Effect| matches!(effect, Effect::DecisionFailed { .. });
        prop_assert!(!fixture.other_effects.iter().any(failed));
    }

    #[test]
    fn decisions_are_deterministic_and_their_records_replay(choices in choices()) {
        let settings = settings(&[]);
        run(&choices, |fixture, command| {
            let view = DecisionContext {
term: ids::Term(1),
wall_time_ms: 0,
                image: fixture.driver.committed(),
                settings: &settings,
                now: Moment::from_start(Duration::from_secs(2000)),
                requester: None,
                mutation_quota: Default::default(),
            };
            let liveness = fixture.driver.liveness();
            let first = decide(&view, liveness, command);
            assert_eq!(first, decide(&view, liveness, command));
            if let Ok(decision) = first {
                let mut after = fixture.image().clone();
                after.replay_all(&decision.records).unwrap();
                if decision.atomicity == controller_core::decision::Atomicity::Splittable {
                    let mut prefix = fixture.image().clone();
                    for record in &decision.records {
                        prefix.replay(record).unwrap();
                    }
                }
            }
        });
    }

    #[test]
    fn epochs_only_grow(choices in choices()) {
        let fixture = run(&choices, |_, _| {});
        for pair in fixture.images.windows(2) {
            let (before, after) = (&pair[0], &pair[1]);
            prop_assert!(before.next_offset <= after.next_offset);
            for (id, broker) in &before.brokers {
                prop_assert!(after.brokers[id].epoch >= broker.epoch);
            }
            for topic in before.topics.values() {
                for (index, was) in &topic.partitions {
                    let at = PartitionId { topic: topic.id, index: *index };
                    let Some(is) = after.partition(at) else { continue };
                    prop_assert!(is.leader_epoch >= was.leader_epoch && is.epoch >= was.epoch);
                    if is.leader != was.leader {
                        prop_assert!(is.leader_epoch > was.leader_epoch, "another leader has another epoch");
                    }
                    if is != was {
                        prop_assert!(is.epoch > was.epoch, "every change counts");
                    }
                }
            }
        }
    }

    #[test]
    fn after_registration_every_replica_is_in_a_registered_directory(choices in choices()) {
        let settings = settings(&[]);
        run(&choices, |fixture, command| {
            let Command::RegisterBroker(command) = command else { return };
            let view = DecisionContext {
term: ids::Term(1),
wall_time_ms: 0,
                image: fixture.driver.committed(),
                settings: &settings,
                now: Moment::from_start(Duration::from_secs(2000)),
                requester: None,
                mutation_quota: Default::default(),
            };
            let register = Command::RegisterBroker(command.clone());
            let Ok(decision) = decide(&view, fixture.driver.liveness(), &register) else { return };
            assert!(matches!(decision.records.last(), Some(Record::BrokerRegistered(_))), "registered last");
            let mut after = fixture.image().clone();
            after.replay_all(&decision.records).unwrap();
            let registered = &after.brokers[&command.broker].directories;
            for id in after.lookup().assigned_to(command.broker) {
                let (was, is) = (fixture.image().partition(id).unwrap(), after.partition(id).unwrap());
                let at = is.replicas.iter().position(|replica| *replica == command.broker).unwrap();
                let directory = is.directories[at];
                assert!(directory.is_reserved() || registered.contains(&directory), "{is:?}");
                if directory != was.directories[at] {
                    assert!(!is.isr.contains(&command.broker) && !is.elr.contains(&command.broker));
                    assert_eq!(is.epoch, was.epoch.next(), "one change a partition");
                }
            }
        });
    }

    #[test]
    fn every_command_gets_exactly_one_reply(choices in choices()) {
        let mut fixture = run(&choices, |_, _| {});
        fixture.lose_leadership();
        let replied_ids: BTreeSet<u64> = fixture.replies.keys().map(|id| id.0).collect();
        prop_assert_eq!(replied_ids.len(), usize::try_from(fixture.commands_sent()).unwrap());
    }

    #[test]
    fn a_leader_is_never_elected_cleanly_without_the_committed_data(choices in choices()) {
        let fixture = run(&choices, |_, _| {});
        for pair in fixture.images.windows(2) {
            for topic in pair[0].topics.values() {
                for (index, was) in &topic.partitions {
                    let at = PartitionId { topic: topic.id, index: *index };
                    let Some(is) = pair[1].partition(at) else { continue };
                    let Some(leader) = is.leader else { continue };
                    let is_running = |id| pair[1].brokers.get(&id).is_some_and(|broker| !broker.fenced);
                    let was_compared = RecoveryQuorum::for_partition(&pair[0], at)
                        .is_some_and(|quorum| quorum.is_conclusive && quorum.is_met_by(is_running));
                    let trusted = was.isr.contains(&leader) || was.elr.contains(&leader) || was_compared;
                    prop_assert!(trusted || is.recovery == LeaderRecovery::Recovering, "{:?} -> {:?}", was, is);
                }
            }
        }
    }
}
