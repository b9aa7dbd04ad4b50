//! For each invariant, a synthetic history that it must reject, one step away from a history that it accepts.

mod acknowledgements;
mod balancer;
mod consumer_groups;
mod coordinators;
mod damage;
mod diskless;
mod losses;
mod mirrors;
mod outdated_brokers;
mod restarts;
mod share_groups;
mod streams_groups;
mod tiering;
mod transactions;
mod truncation;

use std::collections::BTreeSet;
use std::sync::Arc;

use ids::{
    BrokerEpoch, BrokerId, ControllerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, Offset,
    PartitionEpoch, PartitionId, PartitionIndex, Term, TopicId, Uuid,
};
use metadata::image::{Image, Partition};
use metadata::record::{BrokerRegistered, LeaderRecovery, PartitionCreated, Record};

use super::all;
use crate::observation::{Grant, Incarnation, KeyedBatch, KeyedRecord, Observation, OffsetKey, StoredBatch};

const TOPIC: TopicId = TopicId(Uuid(500));
const PARTITION: PartitionId = PartitionId {
    topic: TOPIC,
    index: PartitionIndex(0),
};

fn incarnation(broker: i32) -> Incarnation {
    Incarnation {
        broker: BrokerId(broker),
        boot: 1,
    }
}

/// Returns the invariants that reject the last observation. All must accept the earlier ones.
fn rejected_by(observations: &[Observation]) -> Vec<&'static str> {
    let mut invariants = all();
    let (last, before) = observations.split_last().unwrap();
    for observation in before {
        for invariant in &mut invariants {
            invariant.observe(observation).unwrap();
        }
    }
    invariants
        .iter_mut()
        .filter_map(|invariant| invariant.observe(last).is_err().then(|| invariant.name()))
        .collect()
}

fn state(change: impl FnOnce(&mut Partition)) -> Partition {
    let mut state = Partition {
        replicas: vec![BrokerId(1), BrokerId(2)],
        directories: vec![DirectoryId::UNASSIGNED; 2],
        isr: vec![BrokerId(1), BrokerId(2)],
        elr: Vec::new(),
        last_known_leader: None,
        last_known_elr: Vec::new(),
        last_unclean_epoch: None,
        retained_min_isr: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        leader: Some(BrokerId(1)),
        recovery: LeaderRecovery::Recovered,
        leader_epoch: LeaderEpoch(3),
        epoch: PartitionEpoch(7),
    };
    change(&mut state);
    state
}

fn registered(broker: i32, fenced: bool) -> Record {
    Record::BrokerRegistered(BrokerRegistered {
        broker: BrokerId(broker),
        epoch: BrokerEpoch(0),
        registered_at: Some(MetadataOffset(0)),
        incarnation: IncarnationId(Uuid(1000)),
        endpoints: Vec::new(),
        features: Vec::new(),
        rack: None,
        directories: Vec::new(),
        fenced,
        in_controlled_shutdown: false,
        static_min_isr: None,
        has_object_store: false,
        is_ephemeral: false,
    })
}

/// Builds an image, bypassing validation, with two brokers (the second optionally fenced) and one partition.
fn image(next_offset: i64, second_is_fenced: bool, partition: Partition) -> Arc<Image> {
    let header = metadata::snapshot::SnapshotHeader {
        next_offset: MetadataOffset(next_offset),
        last_term: ids::Term(1),
    };
    let records = [
        registered(1, false),
        registered(2, second_is_fenced),
        Record::TopicCreated {
            topic: TOPIC,
            name: "orders".to_owned(),
        },
        Record::PartitionCreated(PartitionCreated {
            partition: PARTITION,
            state: state(|_| {}),
        }),
    ];
    let mut image = Image::from_snapshot(header, records).unwrap();
    let mut topic = image.topics.get(&TOPIC).unwrap().as_ref().clone();
    topic.partitions.insert(PartitionIndex(0), Arc::new(partition));
    image.topics.insert(TOPIC, Arc::new(topic));
    Arc::new(image)
}

fn committed(image: &Arc<Image>) -> Observation {
    Observation::Committed {
        controller: ControllerId(1),
        image: Arc::clone(image),
    }
}

fn became_leader(broker: i32, epoch: i32, log_end: i64) -> Observation {
    let epoch = LeaderEpoch(epoch);
    let log_end = Offset(log_end);
    Observation::BecameLeader {
        by: incarnation(broker),
        partition: PARTITION,
        epoch,
        log_end,
    }
}

fn high_watermark(to: i64, isr: Option<(usize, usize)>) -> Observation {
    Observation::HighWatermarkMoved {
        by: incarnation(1),
        partition: PARTITION,
        to: Offset(to),
        isr,
    }
}

fn committed_batch(broker: i32, crc: u32) -> Observation {
    let batch = StoredBatch {
        base: Offset(4),
        last: Offset(6),
        leader_epoch: LeaderEpoch(1),
        crc,
    };
    Observation::CommittedBatches {
        by: incarnation(broker),
        partition: PARTITION,
        batches: vec![batch],
    }
}

#[test]
fn two_leaders_in_one_epoch_are_rejected() {
    assert_eq!(
        rejected_by(&[
            became_leader(1, 3, 0),
            became_leader(2, 4, 0),
            became_leader(2, 3, 0)
        ]),
        ["one writable leader per epoch"]
    );
}

#[test]
fn a_member_without_a_replica_is_rejected() {
    let image = image(10, false, state(|partition| partition.isr.push(BrokerId(9))));
    let rejected = rejected_by(&[committed(&image)]);
    assert!(
        rejected.contains(&"the leader and the ISR are replicas"),
        "{rejected:?}"
    );
}

#[test]
fn a_fenced_member_is_rejected() {
    assert_eq!(
        rejected_by(&[committed(&image(10, true, state(|_| {})))]),
        ["no fenced broker is in an ISR"]
    );
}

#[test]
fn a_leader_epoch_that_goes_back_is_rejected() {
    let before = committed(&image(10, false, state(|_| {})));
    let after = committed(&image(
        11,
        false,
        state(|partition| {
            partition.leader_epoch = LeaderEpoch(2);
            partition.epoch = PartitionEpoch(8);
        }),
    ));
    assert_eq!(rejected_by(&[before, after]), ["epochs never decrease"]);
}

#[test]
fn a_new_leader_without_a_new_epoch_is_rejected() {
    let before = committed(&image(10, false, state(|_| {})));
    let after = committed(&image(
        11,
        false,
        state(|partition| {
            partition.leader = Some(BrokerId(2));
            partition.epoch = PartitionEpoch(8);
        }),
    ));
    assert_eq!(rejected_by(&[before, after]), ["epochs never decrease"]);
}

#[test]
fn two_images_at_one_offset_are_rejected() {
    let one = committed(&image(10, false, state(|_| {})));
    let other = Observation::Published {
        by: incarnation(2),
        image: image(10, false, state(|partition| partition.epoch = PartitionEpoch(8))),
    };
    assert_eq!(rejected_by(&[one, other]), ["images equal at equal offsets"]);
}

#[test]
fn a_lower_publication_is_rejected() {
    let published = |offset| Observation::Published {
        by: incarnation(1),
        image: image(offset, false, state(|_| {})),
    };
    let ends = [10, 11].map(|offset| committed(&image(offset, false, state(|_| {}))));
    let [lower, higher] = ends;
    assert_eq!(
        rejected_by(&[lower, higher, published(11), published(10)]),
        ["a broker never publishes a lower offset"]
    );
}

#[test]
fn an_offset_that_a_lane_has_not_applied_is_rejected() {
    let lanes = vec![MetadataOffset(5), MetadataOffset(4)];
    let applied = Observation::Applied {
        by: incarnation(1),
        below: MetadataOffset(5),
        lanes,
    };
    assert_eq!(rejected_by(&[applied]), ["applied means applied by every lane"]);
}

#[test]
fn decreasing_high_watermark_is_rejected_unless_the_log_was_truncated() {
    let cut = Observation::Truncated {
        by: incarnation(1),
        partition: PARTITION,
        to: Offset(3),
    };
    assert_eq!(
        rejected_by(&[
            high_watermark(5, None),
            cut,
            high_watermark(4, None),
            high_watermark(3, None)
        ]),
        ["high watermarks never decrease"]
    );
}

#[test]
fn high_watermark_advance_below_min_isr_is_rejected() {
    assert_eq!(
        rejected_by(&[high_watermark(5, Some((2, 2))), high_watermark(6, Some((1, 2)))]),
        ["no high watermark advances below min.insync.replicas"]
    );
}

#[test]
fn differing_batches_below_the_high_watermark_are_rejected() {
    assert_eq!(
        rejected_by(&[
            committed_batch(1, 77),
            committed_batch(2, 77),
            committed_batch(3, 78)
        ]),
        ["logs are equal below the high watermark"]
    );
}

fn acknowledged(epoch: i32, end: i64) -> Observation {
    let epoch = LeaderEpoch(epoch);
    let end = Offset(end);
    Observation::Acknowledged {
        partition: PARTITION,
        epoch,
        end,
    }
}

#[test]
fn leader_missing_acknowledged_records_is_rejected() {
    assert_eq!(
        rejected_by(&[acknowledged(1, 8), became_leader(1, 2, 8), became_leader(2, 3, 7)]),
        ["leaders have all acknowledged records"]
    );
}

#[test]
fn stale_leader_need_not_hold_records_of_later_epochs() {
    let observations = [
        acknowledged(1, 5),
        became_leader(1, 3, 5),
        acknowledged(3, 8),
        became_leader(2, 2, 6),
    ];
    assert_eq!(rejected_by(&observations), [""; 0]);
    let observations = [
        acknowledged(1, 5),
        became_leader(1, 3, 5),
        acknowledged(3, 8),
        became_leader(2, 2, 4),
    ];
    assert_eq!(
        rejected_by(&observations),
        ["leaders have all acknowledged records"]
    );
}

#[test]
fn out_of_order_response_is_rejected() {
    let answered = Observation::ResponseOutOfOrder {
        by: incarnation(1),
        number: 3,
        before: 4,
    };
    assert_eq!(rejected_by(&[answered]), ["responses are in request order"]);
}

#[test]
fn an_alarm_is_rejected() {
    let alarm = Observation::Alarm {
        by: "controller 1".to_owned(),
        message: "quarantined".to_owned(),
    };
    assert_eq!(rejected_by(&[alarm]), ["no process raises an alarm"]);
}

#[test]
fn a_partition_that_could_have_a_leader_must_have_one() {
    let leaderless = image(
        10,
        false,
        state(|partition| {
            partition.leader = None;
            partition.isr.clear();
            partition.elr = vec![BrokerId(2)];
        }),
    );
    let live = BTreeSet::from([BrokerId(2)]);
    let converged = Observation::Converged {
        live,
        image: Arc::clone(&leaderless),
        replayed: leaderless,
    };
    let rejected = rejected_by(&[converged]);
    assert!(
        rejected.contains(&"no partition leaderless while an eligible live replica exists"),
        "{rejected:?}"
    );
}

#[test]
fn replay_that_differs_from_the_image_is_rejected() {
    let replayed = image(9, false, state(|_| {}));
    let image = image(10, false, state(|_| {}));
    let converged = Observation::Converged {
        live: BTreeSet::new(),
        image,
        replayed,
    };
    assert_eq!(rejected_by(&[converged]), ["replay of the log is the image"]);
}

#[test]
fn request_started_out_of_order_is_rejected() {
    let started = Observation::StartedOutOfOrder {
        by: incarnation(1),
        number: 4,
        before: 3,
    };
    assert_eq!(rejected_by(&[started]), ["responses are in request order"]);
}

#[test]
fn follower_joining_the_isr_below_the_high_watermark_is_rejected() {
    let joining = |log_end| Observation::IsrExpansion {
        by: incarnation(1),
        partition: PARTITION,
        follower: BrokerId(2),
        log_end: Some(Offset(log_end)),
        high_watermark: Offset(8),
        epoch_start: Offset(5),
    };
    assert_eq!(
        rejected_by(&[joining(8), joining(7)]),
        ["a replica that joins the ISR has all committed records"]
    );
}

#[test]
fn an_image_from_the_middle_of_a_batch_is_rejected() {
    let published = |offset| Observation::Published {
        by: incarnation(1),
        image: image(offset, false, state(|_| {})),
    };
    let batch_end = committed(&image(10, false, state(|_| {})));
    assert_eq!(
        rejected_by(&[batch_end, published(10), published(11)]),
        ["images are published between batches"]
    );
}

#[test]
fn a_controller_that_is_active_before_it_has_applied_the_log_is_rejected() {
    let activated = |applied| Observation::Activated {
        controller: ControllerId(2),
        term: Term(4),
        applied: MetadataOffset(applied),
    };
    let known = committed(&image(10, false, state(|_| {})));
    assert_eq!(
        rejected_by(&[known, activated(10), activated(9)]),
        ["the active controller has applied the log"]
    );
}

#[test]
fn uncommitted_grant_is_rejected() {
    let granted = |grant| Observation::Granted {
        controller: ControllerId(1),
        grant,
        image: image(10, false, state(|_| {})),
    };
    let refused = |grant| rejected_by(&[granted(grant)]);
    assert_eq!(refused(Grant::Registration(BrokerEpoch(0))), [""; 0]);
    assert_eq!(refused(Grant::Topic(TOPIC)), [""; 0]);
    assert_eq!(refused(Grant::Isr(PARTITION, PartitionEpoch(7))), [""; 0]);
    let name = ["controllers grant only committed changes"];
    assert_eq!(refused(Grant::Registration(BrokerEpoch(9))), name);
    assert_eq!(refused(Grant::Topic(TopicId(Uuid(501)))), name);
    assert_eq!(refused(Grant::Isr(PARTITION, PartitionEpoch(8))), name);
}

#[test]
fn elr_member_that_lost_acknowledged_records_is_rejected() {
    let eligible = committed(&image(
        10,
        true,
        state(|partition| {
            partition.isr = vec![BrokerId(1)];
            partition.elr = vec![BrokerId(2)];
        }),
    ));
    let opened = |log_end| Observation::Opened {
        by: incarnation(2),
        registered: IncarnationId(Uuid(1000)),
        partition: PARTITION,
        log_end: Offset(log_end),
    };
    assert_eq!(
        rejected_by(&[acknowledged(1, 8), eligible, opened(8), opened(7)]),
        ["a restarted ISR or ELR member has all acknowledged records"]
    );
}

fn offset_key() -> OffsetKey {
    OffsetKey {
        group: "g".to_owned(),
        partition: PARTITION,
    }
}

fn offset_appended(commit: &str, at: i64) -> Observation {
    Observation::OffsetAppended {
        by: incarnation(1),
        at: Offset(at),
        key: offset_key(),
        commit: commit.to_owned(),
        timestamp_ms: 1_000 * at,
    }
}

fn offset_acknowledged(commit: &str, epoch: i32) -> Observation {
    Observation::OffsetAcknowledged {
        by: incarnation(1),
        epoch: LeaderEpoch(epoch),
        key: offset_key(),
        commit: commit.to_owned(),
    }
}

fn offset_fetched(commit: Option<&str>, epoch: i32) -> Observation {
    Observation::OffsetFetched {
        by: incarnation(2),
        epoch: LeaderEpoch(epoch),
        key: offset_key(),
        commit: commit.map(ToOwned::to_owned),
    }
}

#[test]
fn a_committed_offset_that_goes_back_after_a_failover_is_rejected() {
    let [a, b] = [offset_appended("a", 4), offset_appended("b", 9)];
    let name = ["committed offsets never regress"];
    let after_fetch = |commit, epoch| {
        rejected_by(&[
            a.clone(),
            b.clone(),
            offset_acknowledged("a", 1),
            offset_acknowledged("b", 2),
            offset_fetched(Some("b"), 2),
            offset_fetched(commit, epoch),
        ])
    };
    assert_eq!(after_fetch(Some("b"), 3), [""; 0]);
    assert_eq!(after_fetch(Some("a"), 3), name, "an older one");
    assert_eq!(after_fetch(None, 3), name, "none");
    assert_eq!(
        after_fetch(Some("a"), 1),
        [""; 0],
        "a former coordinator may return an old offset"
    );
    assert_eq!(after_fetch(None, 1), name, "but what it acknowledged itself");
    assert_eq!(after_fetch(Some("c"), 3), name, "a commit that is in no log");
}

#[test]
fn fetched_offset_must_persist_until_its_topic_is_deleted() {
    let observations = [
        offset_appended("a", 4),
        offset_fetched(Some("a"), 1),
        offset_fetched(None, 2),
    ];
    assert_eq!(rejected_by(&observations), ["committed offsets never regress"]);
    let without = |next_offset| {
        let mut image = image(next_offset, false, state(|_| {})).as_ref().clone();
        image.topics.remove(&TOPIC);
        Arc::new(image)
    };
    let observations = [
        committed(&image(10, false, state(|_| {}))),
        offset_appended("a", 4),
        offset_fetched(Some("a"), 1),
        committed(&without(11)),
        offset_fetched(None, 2),
    ];
    assert_eq!(rejected_by(&observations), [""; 0]);
}

#[test]
fn corruption_replicated_to_another_disk_is_rejected() {
    let damaged = |broker| Observation::CorruptBatch {
        by: incarnation(broker),
        partition: PARTITION,
        at: Offset(4),
    };
    let first = BrokerId(1);
    let second = BrokerId(2);
    let corrupted = Observation::BitRot { broker: first };
    let name = ["corruption is not replicated"];
    assert_eq!(rejected_by(&[corrupted.clone(), damaged(1), damaged(2)]), name);
    let replaced = |broker| Observation::DiskReplaced { broker };
    assert_eq!(
        rejected_by(&[corrupted.clone(), replaced(first), damaged(1)]),
        name
    );
    assert_eq!(rejected_by(&[corrupted, replaced(second), damaged(1)]), [""; 0]);
}

#[test]
fn hole_below_the_high_watermark_is_rejected() {
    let hole = Observation::Unreadable {
        by: incarnation(1),
        partition: PARTITION,
        at: Offset(4),
    };
    assert_eq!(
        rejected_by(&[high_watermark(3, None), hole]),
        ["committed records are readable"]
    );
}

#[test]
fn a_replica_in_a_failed_directory_that_is_in_sync_is_rejected() {
    let works = DirectoryId(Uuid(600));
    let failed = DirectoryId(Uuid(601));
    let violations = |directory, members: &[i32], leader: Option<i32>| {
        let partition = state(|state| {
            state.directories = vec![directory, works];
            state.isr = members.iter().copied().map(BrokerId).collect();
            state.leader = leader.map(BrokerId);
        });
        let mut image = image(10, false, partition).as_ref().clone();
        for id in [BrokerId(1), BrokerId(2)] {
            let mut broker = image.brokers.get(&id).unwrap().as_ref().clone();
            broker.directories = vec![works];
            image.brokers.insert(id, Arc::new(broker));
        }
        rejected_by(&[committed(&Arc::new(image))])
    };
    let name = ["no offline replica is in an ISR"];
    assert_eq!(violations(works, &[1, 2], Some(1)), [""; 0]);
    assert_eq!(violations(failed, &[1, 2], Some(2)), name);
    assert_eq!(violations(failed, &[2], Some(2)), [""; 0]);
    assert_eq!(
        violations(failed, &[1], None),
        [""; 0],
        "no other replica can replace it"
    );
    assert_eq!(violations(failed, &[1], Some(1)), name);
}

#[test]
fn a_producer_whose_oldest_open_batch_is_out_of_order_is_rejected() {
    let refused = |open_before| {
        rejected_by(&[Observation::SequenceRefused {
            client: 1,
            broker: BrokerId(1),
            partition: PARTITION,
            in_flight_before: open_before,
        }])
    };
    assert_eq!(refused(0), ["no producer sequence gap"]);
    assert_eq!(
        refused(1),
        [""; 0],
        "the previous batch may have been rejected, too"
    );
}

#[test]
fn taking_a_full_directory_offline_is_rejected() {
    let by = incarnation(1);
    let reason = "no space left".to_owned();
    let offline = Observation::LogDirOffline { by, reason };
    let failed = |broker| Observation::DiskFailed {
        broker: BrokerId(broker),
    };
    let name = ["a full disk stays online"];
    assert_eq!(rejected_by(std::slice::from_ref(&offline)), name);
    assert_eq!(rejected_by(&[failed(2), offline.clone()]), name);
    assert_eq!(rejected_by(&[failed(1), offline]), [""; 0]);
}

/// Batches of one record each: offset, key, and value unless it is a tombstone.
fn keyed(records: &[(i64, u8, Option<u64>)]) -> Vec<KeyedBatch> {
    let batch = |&(offset, key, value): &(i64, u8, Option<u64>)| KeyedBatch {
        producer: None,
        last: Offset(offset),
        has_delete_horizon: false,
        txn_keys: Vec::new(),
        records: vec![KeyedRecord {
            offset: Offset(offset),
            key: vec![key],
            value,
        }],
    };
    records.iter().map(batch).collect()
}

#[test]
fn compacted_log_that_contradicts_the_writes_is_rejected() {
    let by = incarnation(1);
    let partition = PARTITION;
    let old = (0, b'a', Some(1));
    let new = (2, b'a', Some(3));
    let deleted = (1, b'b', Some(2));
    let tombstone = (3, b'b', None);
    let mut batches = keyed(&[old, deleted, new, tombstone]);
    let written = Observation::CommittedKeyed {
        by,
        partition,
        batches: batches.clone(),
    };
    let kept = |batches| Observation::CompactedLog {
        by,
        partition,
        committed: Some(Offset(4)),
        batches,
    };
    let at_once = |records: &[_]| rejected_by(&[written.clone(), kept(keyed(records))]);
    let name = ["the newest value of each key is kept"];

    assert_eq!(at_once(&[new, tombstone]), [""; 0]);
    assert_eq!(at_once(&[old, tombstone]), name, "the older value stayed");
    assert_eq!(at_once(&[tombstone, new]), name, "another order");
    assert_eq!(at_once(&[(1, b'a', Some(3)), tombstone]), name, "another offset");
    assert_eq!(
        at_once(&[new]),
        name,
        "a tombstone was removed in its first compaction pass"
    );

    batches[3].has_delete_horizon = true;
    let later = |records: &[_]| rejected_by(&[written.clone(), kept(batches.clone()), kept(keyed(records))]);
    assert_eq!(later(&[new]), [""; 0]);
    assert_eq!(later(&[deleted, new]), name, "a deleted key is back");

    batches[0].producer = Some(7);
    let written = Observation::CommittedKeyed {
        by,
        partition,
        batches,
    };
    assert_eq!(
        rejected_by(&[written, kept(keyed(&[new, tombstone]))]),
        name,
        "a producer's last batch"
    );
}
