//! The recovery from a metadata rollback, with the real driver and fake brokers.

mod retention;

use std::time::Duration;

use controller_core::command::{
    AcceptRollback, AdoptionPolicy, AlterConfigs, Command, ConfigAlteration, ConfigChange, ConfigOperation,
    CreatePartitions, CreateTopics, NewPartitions, NewTopic, RejoinBroker, Reply,
};
use controller_core::driver::event::Effect;
use controller_core::refusal::Refusal;
use controller_core::rollback::adoption::may_have_unlisted_topics;
use ids::{BrokerId, DirectoryId, LeaderEpoch, Offset, PartitionId, PartitionIndex, Term, Uuid};
use metadata::image::{Image, LogEndPosition, LogReport, Partition};
use metadata::inventory::Inventory;
use metadata::mirror::MirrorState;
use metadata::record::ConfigResource;
use metadata::rollback::{BrokerLineage, ReplicaLog, StoredLog, StoredLogs, recovery_term};

use crate::fixture::{Fixture, settings};
use crate::mirrors::create_mirror;

const SESSION_AND_GRACE: Duration = Duration::from_secs(15);

/// A cluster of three brokers with the topic `old`, its backup, and the later state that is lost.
struct Disaster {
    backup: Image,
    lost: Image,
}

impl Disaster {
    fn new(keys: &[(&str, &str)], after_backup: impl FnOnce(&mut Fixture)) -> Self {
        let mut cluster = Fixture::new(settings(keys));
        cluster.start(&[1, 2, 3]);
        create(&mut cluster, "old", &[]);
        let backup = cluster.image().clone();
        cluster.become_leader();
        cluster.start(&[4]);
        let epoch = cluster.brokers[&BrokerId(4)].epoch;
        cluster
            .call(Command::AllocateProducerIds {
                broker: BrokerId(4),
                epoch,
            })
            .unwrap();
        cluster.call(Command::UnregisterBroker(BrokerId(4))).unwrap();
        after_backup(&mut cluster);
        Self {
            backup,
            lost: cluster.image().clone(),
        }
    }

    /// Starts a controller from the backup in a term, later by the clock.
    fn controller_in(&self, term: Term) -> Fixture {
        let mut restored = Fixture::follower(settings(&[]), self.backup.clone());
        (restored.term, restored.wall_time_ms, restored.next_id) =
            (Term(term.0 - 1), self.backup.next_offset.0, 100);
        restored.become_leader();
        restored
    }

    /// A controller whose volume was restored. It counts the lost term again, and its log outgrows the lost one.
    fn restored_volume(&self) -> Fixture {
        let mut restored = self.controller_in(self.lost.last_term);
        restored.advance(Duration::from_secs(60));
        assert!(self.lost.next_offset < restored.image().next_offset);
        restored
    }

    fn recovered_quorum(&self) -> Fixture {
        self.controller_in(recovery_term(self.backup.last_term, 0))
    }

    fn lineage(&self, is_discarded: bool) -> BrokerLineage {
        BrokerLineage {
            lineage: self.lost.lineage(),
            seen: self.lost.counters(),
            is_from_other_quorum: false,
            is_discarded,
        }
    }

    fn log(&self, topic: &str, broker: i32, log: ReplicaLog) -> StoredLog {
        StoredLog {
            topic_name: topic.to_owned(),
            partition: first_partition(&self.lost, topic),
            directory: DirectoryId(Uuid(u128::try_from(broker).unwrap() + 500)),
            is_stray: false,
            has_remote_records: false,
            size_bytes: 0,
            log,
        }
    }

    /// Rejoins a broker whose lineage file was deleted, unfences it, and returns the logs that it must set aside.
    fn rejoin(&self, cluster: &mut Fixture, broker: i32, logs: StoredLogs) -> Vec<PartitionId> {
        let mut registration = cluster.registration(BrokerId(broker));
        registration.previous_epoch = Some(self.lost.brokers[&BrokerId(broker)].epoch);
        let command = RejoinBroker {
            registration: registration.clone(),
            lineage: self.lineage(true),
            logs,
        };
        let Ok(Reply::Rejoined { epoch, set_aside, .. }) = cluster.call(Command::RejoinBroker(command))
        else {
            panic!("broker {broker} must be able to rejoin");
        };
        cluster.advance(Duration::from_millis(100));
        if let Some(Effect::RaiseTerm(term)) = cluster.take_other_effects().pop() {
            cluster.term = term;
            cluster.become_leader();
        }
        cluster.add_broker(&registration, epoch, None);
        cluster
            .send_heartbeat(cluster.heartbeat(BrokerId(broker)))
            .unwrap();
        set_aside
    }

    fn rejoin_with_old(&self, cluster: &mut Fixture, broker: i32, log: ReplicaLog) -> Vec<PartitionId> {
        self.rejoin(cluster, broker, listing([self.log("old", broker, log)]))
    }
}

pub fn create(cluster: &mut Fixture, name: &str, configs: &[(&str, &str)]) {
    let configs = configs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned())));
    let topics = vec![NewTopic {
        name: name.to_owned(),
        partitions: Some(1),
        replication_factor: Some(3),
        configs: configs.collect(),
        ..NewTopic::default()
    }];
    let entropy = cluster.fresh_id().0;
    let (validate_only, timeout_ms, strict_quota) = (false, 1_000, false);
    cluster
        .call(Command::CreateTopics(CreateTopics {
            topics,
            validate_only,
            timeout_ms,
            strict_quota,
            entropy,
        }))
        .unwrap();
}

pub fn first_partition(image: &Image, topic: &str) -> PartitionId {
    PartitionId {
        topic: image.topic_names[topic],
        index: PartitionIndex(0),
    }
}

pub fn state<'a>(cluster: &'a Fixture, topic: &str) -> &'a Partition {
    cluster
        .image()
        .partition(first_partition(cluster.image(), topic))
        .unwrap()
}

/// A log whose last epoch starts at `start`, with every record committed.
fn ending(epoch: i32, start: i64, end: i64) -> ReplicaLog {
    ReplicaLog {
        last_epoch: Some(LeaderEpoch(epoch)),
        last_epoch_start: Offset(start),
        log_end: Offset(end),
        high_watermark: Offset(end),
        is_untrusted: false,
    }
}

fn listing<const N: usize>(found: [StoredLog; N]) -> StoredLogs {
    StoredLogs {
        found: found.to_vec(),
        is_incomplete: false,
    }
}

fn unreadable() -> StoredLogs {
    StoredLogs {
        found: Vec::new(),
        is_incomplete: true,
    }
}

fn accept(cluster: &mut Fixture, inventories: Vec<Inventory>, set_aside: &[&str]) {
    let policy = AdoptionPolicy {
        adopts_served: true,
        set_aside: set_aside.iter().map(|name| (*name).to_owned()).collect(),
    };
    cluster
        .call(Command::AcceptRollback(AcceptRollback { inventories, policy }))
        .unwrap();
}

#[test]
fn a_restored_volume_rejects_every_request_of_a_broker_that_followed_the_lost_history() {
    let disaster = Disaster::new(&[], |_| {});
    let mut restored = disaster.restored_volume();
    let (broker, epoch) = (BrokerId(1), disaster.backup.brokers[&BrokerId(1)].epoch);
    let registration = restored.registration(broker);
    restored.add_broker(&registration, epoch, None);
    restored.lineage = Some(disaster.lineage(false));

    for command in [
        Command::RegisterBroker(registration),
        Command::Heartbeat(restored.heartbeat(broker)),
        Command::AllocateProducerIds { broker, epoch },
    ] {
        assert!(matches!(restored.call(command), Err(Refusal::RolledBack { .. })));
    }
    assert_eq!(
        restored.image().rollback.last,
        None,
        "a rejected broker changes nothing"
    );
}

#[test]
fn a_new_broker_gets_no_lost_producer_id_once_another_was_rejected() {
    let disaster = Disaster::new(&[], |_| {});
    let mut restored = disaster.restored_volume();
    restored.lineage = Some(disaster.lineage(false));
    let registration = restored.registration(BrokerId(1));
    restored.register(registration).unwrap_err();
    restored.lineage = None;
    restored.start(&[9]);

    let (broker, epoch) = (BrokerId(9), restored.brokers[&BrokerId(9)].epoch);
    let reply = restored.call(Command::AllocateProducerIds { broker, epoch });

    assert!(matches!(reply, Ok(Reply::ProducerIds { first, .. }) if disaster.lost.next_producer_id <= first));
}

#[test]
fn the_first_rejoin_raises_every_counter_even_below_the_feature_level() {
    let disaster = Disaster::new(&[("initial.feature.levels", "millrace.version=1")], |_| {});
    let mut restored = disaster.restored_volume();

    disaster.rejoin_with_old(&mut restored, 2, ending(5_000, 0, 10));

    let seen = disaster
        .lineage(true)
        .seen_with(&[disaster.log("old", 2, ending(5_000, 0, 10))]);
    assert!(seen.is_below(&restored.image().counters()));
    assert!(seen.next_offset.0 < restored.image().brokers[&BrokerId(2)].epoch.0);
    assert_eq!(restored.image().feature_level("millrace.version"), 3);
}

#[test]
fn a_recovered_quorum_raises_the_counters_before_any_broker_reports() {
    let disaster = Disaster::new(&[], |_| {});

    let mut recovered = disaster.recovered_quorum();

    assert!(disaster.lost.counters().is_below(&recovered.image().counters()));
    assert_eq!(
        (
            state(&recovered, "old").leader,
            state(&recovered, "old").isr.len()
        ),
        (None, 0)
    );
    let registration = recovered.registration(BrokerId(3));
    assert_eq!(
        recovered.register(registration),
        Err(Refusal::RejoinRequired(BrokerId(3)))
    );
}

#[test]
fn the_longest_log_leads_whichever_broker_rejoins_first() {
    for elr in ["0", "1"] {
        let levels = format!("eligible.leader.replicas.version={elr}");
        let disaster = Disaster::new(&[("initial.feature.levels", &levels)], |_| {});
        let mut cluster = disaster.recovered_quorum();
        disaster.rejoin_with_old(&mut cluster, 1, ending(0, 0, 4));
        disaster.rejoin_with_old(&mut cluster, 3, ending(0, 0, 7));
        cluster.advance(SESSION_AND_GRACE);
        assert_eq!(
            state(&cluster, "old").leader,
            None,
            "the last ISR may have been broker 2 alone"
        );

        disaster.rejoin_with_old(&mut cluster, 2, ending(1, 7, 9));

        assert_eq!(state(&cluster, "old").isr, [BrokerId(2)]);
    }
}

#[test]
fn a_log_without_records_or_epochs_wins_against_a_shorter_log() {
    let disaster = Disaster::new(&[], |_| {});
    let mut cluster = disaster.recovered_quorum();
    let emptied = ReplicaLog {
        last_epoch: None,
        ..ending(0, 0, 9)
    };

    for (broker, log) in [(1, ending(0, 0, 4)), (2, emptied), (3, ending(1, 4, 7))] {
        disaster.rejoin_with_old(&mut cluster, broker, log);
    }

    assert_eq!(state(&cluster, "old").isr, [BrokerId(2)]);
}

#[test]
fn with_a_minimum_isr_of_two_one_broker_may_stay_away_but_an_empty_disk_does_not_count() {
    let disaster = Disaster::new(&[("min.insync.replicas", "2")], |_| {});
    let mut cluster = disaster.recovered_quorum();
    disaster.rejoin_with_old(&mut cluster, 1, ending(0, 0, 4));
    disaster.rejoin(&mut cluster, 2, listing([]));
    cluster.advance(SESSION_AND_GRACE);
    assert_eq!(state(&cluster, "old").leader, None);

    let mut cluster = disaster.recovered_quorum();
    disaster.rejoin_with_old(&mut cluster, 1, ending(0, 0, 4));
    disaster.rejoin_with_old(&mut cluster, 2, ending(0, 0, 6));
    cluster.advance(SESSION_AND_GRACE);
    assert_eq!(state(&cluster, "old").leader, Some(BrokerId(2)));
}

#[test]
fn logs_that_their_brokers_distrust_do_not_outvote_a_broker_that_is_away() {
    let disaster = Disaster::new(&[("min.insync.replicas", "2")], |_| {});
    let mut cluster = disaster.recovered_quorum();
    let partial = ReplicaLog {
        is_untrusted: true,
        ..ending(0, 0, 4)
    };
    disaster.rejoin_with_old(&mut cluster, 1, partial);
    disaster.rejoin_with_old(&mut cluster, 2, ending(0, 0, 3));
    cluster.advance(SESSION_AND_GRACE);
    assert_eq!(state(&cluster, "old").leader, None);

    disaster.rejoin_with_old(&mut cluster, 3, ending(0, 0, 9));

    assert_eq!(state(&cluster, "old").isr, [BrokerId(3)]);
}

#[test]
fn a_minimum_isr_that_is_raised_after_the_rollback_does_not_shorten_the_wait() {
    let topic = ConfigResource::Topic("old".to_owned());
    for resource in [topic, ConfigResource::ClusterDefault] {
        let disaster = Disaster::new(&[], |_| {});
        let mut cluster = disaster.recovered_quorum();
        disaster.rejoin_with_old(&mut cluster, 1, ending(0, 0, 4));
        set_min_isr_of_two(&mut cluster, resource);
        disaster.rejoin_with_old(&mut cluster, 2, ending(0, 0, 6));
        cluster.advance(SESSION_AND_GRACE);
        assert_eq!(state(&cluster, "old").leader, None);

        disaster.rejoin_with_old(&mut cluster, 3, ending(0, 0, 9));

        assert_eq!(state(&cluster, "old").isr, [BrokerId(3)]);
    }
}

/// Regression: the records were committed on broker 3 alone, and the other two elected a leader without it.
#[test]
fn a_minimum_isr_that_was_raised_above_the_isr_before_the_rollback_does_not_shorten_the_wait() {
    for is_in_backup in [true, false] {
        let mut disaster = Disaster::new(&[], |cluster| {
            create(cluster, "new", &[]);
            for broker in [1, 2] {
                cluster.brokers.remove(&BrokerId(broker));
            }
            cluster.advance(SESSION_AND_GRACE);
            assert_eq!(state(cluster, "new").isr, [BrokerId(3)]);
            set_min_isr_of_two(cluster, ConfigResource::Topic("new".to_owned()));
        });
        if is_in_backup {
            disaster.backup = disaster.lost.clone();
        }
        let logs = |broker| listing([disaster.log("new", broker, ending(0, 0, broker.into()))]);
        let inventory = |broker| Inventory {
            broker: BrokerId(broker),
            lineage: disaster.lineage(false),
            logs: logs(broker),
            image: Some(disaster.lost.clone()),
        };
        let mut cluster = disaster.recovered_quorum();
        accept(&mut cluster, [1, 2, 3].map(inventory).into(), &[]);

        disaster.rejoin(&mut cluster, 1, logs(1));
        disaster.rejoin(&mut cluster, 2, logs(2));
        cluster.advance(SESSION_AND_GRACE);
        assert_eq!(state(&cluster, "new").leader, None);

        disaster.rejoin(&mut cluster, 3, logs(3));
        assert_eq!(state(&cluster, "new").isr, [BrokerId(3)]);
    }
}

fn set_min_isr_of_two(cluster: &mut Fixture, resource: ConfigResource) {
    let operation = (
        "min.insync.replicas".to_owned(),
        ConfigOperation::Set("2".to_owned()),
    );
    let change = ConfigChange::Incremental(vec![operation]);
    let command = Command::AlterConfigs(AlterConfigs {
        controllers: [].into(),
        resources: vec![ConfigAlteration { resource, change }],
        validate_only: false,
    });
    cluster.call(command).unwrap();
}

#[test]
fn uncommitted_records_of_a_later_epoch_lose_against_committed_ones() {
    let disaster = Disaster::new(&[], |_| {});
    let mut cluster = disaster.recovered_quorum();
    let uncommitted = ReplicaLog {
        high_watermark: Offset(5),
        ..ending(2, 5, 12)
    };
    disaster.rejoin_with_old(&mut cluster, 1, uncommitted);
    disaster.rejoin_with_old(&mut cluster, 2, ending(1, 0, 10));
    disaster.rejoin_with_old(&mut cluster, 3, ending(1, 0, 5));

    assert_eq!(state(&cluster, "old").leader, Some(BrokerId(2)));
}

/// Regression: the follower had not learnt the high watermark, so its committed records lost although their leader was only late.
#[test]
fn logs_that_diverge_above_their_high_watermarks_wait_for_the_last_replica() {
    let disaster = Disaster::new(&[("min.insync.replicas", "2")], |_| {});
    let mut cluster = disaster.recovered_quorum();
    let committed_to_five = |log| ReplicaLog {
        high_watermark: Offset(5),
        ..log
    };
    disaster.rejoin_with_old(&mut cluster, 1, committed_to_five(ending(2, 5, 12)));
    disaster.rejoin_with_old(&mut cluster, 2, committed_to_five(ending(1, 0, 10)));
    cluster.advance(SESSION_AND_GRACE);
    assert_eq!(state(&cluster, "old").leader, None);

    disaster.rejoin_with_old(&mut cluster, 3, ending(1, 0, 10));

    assert_eq!(state(&cluster, "old").leader, Some(BrokerId(2)));
}

#[test]
fn a_partition_that_was_served_before_the_rollback_was_noticed_keeps_its_leader() {
    let disaster = Disaster::new(&[], |_| {});
    let mut cluster = disaster.restored_volume();
    let last_leader = state(&cluster, "old").last_known_leader.unwrap();
    cluster.start(&[last_leader.0]);
    let old = first_partition(&disaster.lost, "old");
    let report = LogReport {
        leader_epoch: state(&cluster, "old").leader_epoch,
        log_end: LogEndPosition {
            last_epoch: Some(LeaderEpoch(0)),
            end_offset: 4,
        },
        before_last_epoch: None,
        committed_end: 4,
        missing_epoch: None,
        is_incomplete: false,
        gap_end: None,
    };
    let reports = &mut cluster.brokers.get_mut(&last_leader).unwrap().logs;
    reports.insert(old, report);
    cluster.advance(SESSION_AND_GRACE);
    let other = last_leader.0 % 3 + 1;

    let set_aside = disaster.rejoin_with_old(&mut cluster, other, ending(3, 0, 1_000));

    assert_eq!(state(&cluster, "old").leader, Some(last_leader));
    assert_eq!(set_aside, [old]);
}

#[test]
fn adoption_takes_the_newer_topic_with_its_configuration_and_replaces_a_recreated_one() {
    let disaster = Disaster::new(&[], |cluster| {
        create(cluster, "new", &[("cleanup.policy", "compact")])
    });
    let mut recreated = disaster.log("old", 1, ending(0, 0, 3));
    recreated.partition.topic.0 = Uuid(77);
    let inventory = Inventory {
        broker: BrokerId(1),
        lineage: disaster.lineage(false),
        logs: listing([disaster.log("new", 1, ReplicaLog::default()), recreated]),
        image: Some(disaster.lost.clone()),
    };
    let mut with_image = disaster.recovered_quorum();
    accept(&mut with_image, vec![inventory.clone()], &[]);
    let mut without = disaster.recovered_quorum();
    accept(
        &mut without,
        vec![Inventory {
            image: None,
            ..inventory
        }],
        &[],
    );

    let new = ConfigResource::Topic("new".to_owned());
    let lost_state = disaster
        .lost
        .partition(first_partition(&disaster.lost, "new"))
        .unwrap();
    assert_eq!(with_image.image().config(&new, "cleanup.policy"), Some("compact"));
    assert_eq!(state(&with_image, "new").replicas, lost_state.replicas);
    assert_eq!(without.image().config(&new, "retention.ms"), Some("-1"));
    assert_eq!(
        state(&without, "new").replicas.len(),
        3,
        "a broker that has not reported may have the best log"
    );
    assert_eq!(without.image().topic_names["old"].0, Uuid(77));
}

#[test]
fn an_acceptance_does_not_cover_a_later_rollback() {
    let first = Disaster::new(&[], |_| {});
    let mut cluster = first.recovered_quorum();
    accept(&mut cluster, Vec::new(), &[]);
    let backup = cluster.image().clone();
    cluster.lineage = Some(first.lineage(false));
    let registration = cluster.registration(BrokerId(1));
    assert_eq!(
        cluster.register(registration.clone()),
        Err(Refusal::RejoinRequired(BrokerId(1)))
    );
    cluster.become_leader();
    cluster.advance(Duration::from_secs(2));

    let second = Disaster {
        backup,
        lost: cluster.image().clone(),
    };
    let mut restored = second.restored_volume();
    restored.lineage = Some(second.lineage(false));

    assert!(matches!(
        restored.register(registration),
        Err(Refusal::RolledBack { .. })
    ));
}

#[test]
fn a_set_aside_topic_is_adopted_without_disturbing_the_brokers() {
    let disaster = Disaster::new(&[], |cluster| create(cluster, "new", &[]));
    let mut cluster = disaster.recovered_quorum();
    let inventories = [(1, 4), (2, 9), (3, 6)].map(|(broker, end)| {
        disaster.rejoin_with_old(&mut cluster, broker, ending(0, 0, 1));
        let stray = StoredLog {
            is_stray: true,
            ..disaster.log("new", broker, ending(0, 0, end))
        };
        Inventory {
            broker: BrokerId(broker),
            lineage: BrokerLineage::default(),
            logs: listing([stray]),
            image: None,
        }
    });
    let old = state(&cluster, "old").clone();

    accept(&mut cluster, inventories.to_vec(), &["new"]);

    assert_eq!(
        (state(&cluster, "new").leader, state(&cluster, "old")),
        (Some(BrokerId(2)), &old)
    );
}

#[test]
fn a_topic_whose_log_has_remote_records_is_adopted_as_tiered() {
    let disaster = Disaster::new(&[], |cluster| create(cluster, "new", &[]));
    let mut cluster = disaster.recovered_quorum();
    let stray = StoredLog {
        is_stray: true,
        has_remote_records: true,
        ..disaster.log("new", 1, ending(0, 0, 4))
    };
    let topic = stray.partition.topic;
    disaster.rejoin_with_old(&mut cluster, 1, ending(0, 0, 1));
    let inventory = Inventory {
        broker: BrokerId(1),
        lineage: BrokerLineage::default(),
        logs: listing([stray]),
        image: None,
    };

    accept(&mut cluster, vec![inventory], &["new"]);

    assert!(cluster.image().is_tiered(topic));
}

#[test]
fn an_election_waits_for_a_log_that_could_not_be_read() {
    let disaster = Disaster::new(&[], |_| {});
    let mut cluster = disaster.recovered_quorum();
    disaster.rejoin_with_old(&mut cluster, 1, ending(0, 0, 4));
    disaster.rejoin(&mut cluster, 3, listing([]));
    disaster.rejoin(&mut cluster, 2, unreadable());
    cluster.advance(SESSION_AND_GRACE);
    assert_eq!(state(&cluster, "old").leader, None);

    cluster.brokers.remove(&BrokerId(2));
    cluster.advance(SESSION_AND_GRACE);
    disaster.rejoin_with_old(&mut cluster, 2, ending(0, 0, 9));

    assert_eq!(state(&cluster, "old").isr, [BrokerId(2)]);
}

#[test]
fn a_broker_with_an_unreadable_disk_becomes_a_replica_of_an_adopted_topic() {
    let disaster = Disaster::new(&[], |cluster| create(cluster, "new", &[]));
    let mut cluster = disaster.recovered_quorum();
    let short = StoredLogs {
        is_incomplete: true,
        ..listing([disaster.log("new", 1, ReplicaLog::default())])
    };
    let inventories = [(1, short), (2, unreadable()), (3, listing([]))].map(|(broker, logs)| Inventory {
        broker: BrokerId(broker),
        lineage: disaster.lineage(false),
        logs,
        image: None,
    });

    accept(&mut cluster, inventories.to_vec(), &[]);

    assert_eq!(state(&cluster, "new").replicas, [BrokerId(1), BrokerId(2)]);
}

#[test]
fn the_leftover_log_of_a_deleted_topic_is_not_adopted() {
    let disaster = Disaster::new(&[], |_| {});
    let mut cluster = disaster.recovered_quorum();
    let mut leftover = disaster.log("old", 1, ending(0, 0, 3));
    (leftover.partition.topic.0, leftover.topic_name) = (Uuid(77), "deleted".to_owned());
    let inventory = Inventory {
        broker: BrokerId(1),
        lineage: disaster.lineage(false),
        logs: listing([leftover]),
        image: Some(disaster.lost.clone()),
    };

    accept(&mut cluster, vec![inventory], &[]);

    assert!(cluster.image().topic_by_name("deleted").is_none());
}

/// Regression: a broker that had missed an earlier rollback brought the topic back, although its objects were being deleted.
#[test]
fn a_topic_that_is_listed_as_deleted_is_not_adopted() {
    let mut disaster = Disaster::new(&[], |cluster| create(cluster, "new", &[]));
    let log = disaster.log("new", 1, ending(0, 0, 3));
    disaster
        .backup
        .rollback
        .deleted_topics
        .insert(log.partition.topic);
    let mut cluster = disaster.recovered_quorum();
    let inventory = Inventory {
        broker: BrokerId(1),
        lineage: disaster.lineage(false),
        logs: listing([log]),
        image: Some(disaster.lost.clone()),
    };

    accept(&mut cluster, vec![inventory], &[]);

    assert!(cluster.image().topic_by_name("new").is_none());
}

#[test]
fn only_a_broker_with_unreadable_logs_and_no_metadata_may_have_unlisted_topics() {
    let disaster = Disaster::new(&[], |cluster| create(cluster, "new", &[]));
    let cluster = disaster.recovered_quorum();
    let may_have = |is_incomplete, image| {
        let inventory = Inventory {
            broker: BrokerId(1),
            lineage: disaster.lineage(false),
            logs: StoredLogs {
                found: Vec::new(),
                is_incomplete,
            },
            image,
        };
        may_have_unlisted_topics(cluster.image(), &inventory)
    };

    assert!(may_have(true, None));
    assert!(!may_have(false, None));
    assert!(!may_have(true, Some(disaster.lost.clone())));
}

/// The lost history began to move the partition to broker 4 while its replicas were down. The adoption dropped them, and
/// the empty log of broker 4 was elected.
#[test]
fn adoption_keeps_the_replicas_that_did_not_see_the_lost_history() {
    let disaster = Disaster::new(&[], |_| {});
    let mut cluster = disaster.recovered_quorum();
    let before_the_backup = BrokerLineage {
        lineage: disaster.backup.lineage(),
        ..BrokerLineage::default()
    };
    let inventories = [1, 2, 3, 4].map(|broker| Inventory {
        broker: BrokerId(broker),
        lineage: if broker == 4 {
            disaster.lineage(false)
        } else {
            before_the_backup.clone()
        },
        logs: listing([disaster.log("old", broker, ReplicaLog::default())]),
        image: None,
    });
    let mut expected = state(&cluster, "old").replicas.clone();
    expected.push(BrokerId(4));

    accept(&mut cluster, inventories.to_vec(), &[]);

    assert_eq!(state(&cluster, "old").replicas, expected);
}

#[test]
fn a_rollback_pauses_a_mirror_whose_promotion_it_may_have_lost() {
    let mut disaster = Disaster::new(&[], create_mirror);
    disaster.backup.mirrors = disaster.lost.mirrors.clone();
    let mut restored = disaster.recovered_quorum();

    disaster.rejoin_with_old(&mut restored, 1, ending(0, 0, 10));

    assert_eq!(restored.image().mirrors.by_name["m"].state, MirrorState::Paused);
}

#[test]
fn a_partition_that_is_added_again_after_a_rollback_reuses_no_epoch() {
    let add_partition = |cluster: &mut Fixture| {
        let topics = vec![NewPartitions {
            name: "old".to_owned(),
            count: 2,
            assignments: Some(vec![vec![BrokerId(1), BrokerId(2), BrokerId(3)]]),
        }];
        let request = CreatePartitions {
            topics,
            validate_only: false,
            timeout_ms: 1_000,
            strict_quota: false,
            entropy: 1,
        };
        cluster.call(Command::CreatePartitions(request)).unwrap();
    };
    let epochs = |image: &Image| {
        let added = &image.topic_by_name("old").unwrap().partitions[&PartitionIndex(1)];
        (added.leader_epoch, added.epoch)
    };
    let disaster = Disaster::new(&[], add_partition);
    let mut restored = disaster.recovered_quorum();
    disaster.rejoin_with_old(&mut restored, 1, ending(0, 0, 10));

    add_partition(&mut restored);

    let (lost, new) = (epochs(&disaster.lost), epochs(restored.image()));
    assert!(lost.0 < new.0 && lost.1 < new.1, "{lost:?} and {new:?}");
}
