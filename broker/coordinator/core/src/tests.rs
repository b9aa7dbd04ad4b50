//! Tests of a coordinator context from loading to resignation, and of coordinator elections.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::replica::{ReplicaView, ServingState};
use broker_core::testing::{TOPIC, cluster, log, partition_state, replay, with_orders};
use coordinator_shard::{Now, ReplyId, WriteError, WriteOutcome};
use groups_core::OffsetStability;
use groups_core::testing::fixture::{Fixture, commit, fetch, settings};
use groups_core::testing::streams_fixture::beat;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionId, PartitionIndex, TopicId, Uuid};
use metadata::image::{Image, Partition};
use metadata::record::{PartitionCreated, Record as MetadataRecord};
use transactions_core::testing as txn_fixture;

use super::{
    CommitStatus, CoordinatorChange, CoordinatorContext, CoordinatorContexts, CoordinatorType,
    CoordinatorUnavailable, Effect, GROUP_METADATA_TOPIC, Reply, Request, Shard, commit_status,
    load_end_offset,
};

const PARTITION: PartitionId = PartitionId {
    topic: TopicId(Uuid(77)),
    index: PartitionIndex(0),
};

fn fetch_offsets(context: &mut CoordinatorContext) -> Result<Vec<Effect>, CoordinatorUnavailable> {
    let request = Request::Group(groups_core::Request::Fetch(fetch(0, OffsetStability::Any)));
    context.handle_request(ReplyId(1), request, Now::default())
}

/// Returns a shard whose log contains an offset of this topic.
fn shard_with(topic: TopicId) -> Shard {
    let mut fixture = Fixture::new(settings());
    let mut request = commit(0, 7);
    request.offsets[0].topic_id = Some(topic);
    fixture.send(groups_core::Request::Commit(request));
    fixture.commit_writes();
    Shard::Groups(Box::new(fixture.fail_over().shard))
}

#[test]
fn a_loading_coordinator_rejects_requests() {
    let mut context = CoordinatorContext::new(LeaderEpoch(3), Arc::default());
    assert_eq!(
        fetch_offsets(&mut context),
        Err(CoordinatorUnavailable::LoadInProgress)
    );

    assert!(
        context
            .on_loaded(
                Some(Shard::Groups(Box::new(groups_core::Shard::new(settings())))),
                Now::default()
            )
            .is_empty()
    );
    assert!(matches!(
        fetch_offsets(&mut context).as_deref(),
        Ok([Effect::Reply(_, Reply::Group(groups_core::Reply::Fetch(_)))])
    ));
}

#[test]
fn a_final_reply_is_sent_only_if_a_later_write_is_committed() {
    let producer = transactions_core::ProducerIdAndEpoch {
        id: ids::ProducerId(7),
        epoch: 0,
    };
    let transactions = Shard::Transactions(Box::new(transactions_core::Shard::new(txn_fixture::SETTINGS)));
    let heartbeat = groups_core::Request::StreamsHeartbeat(Box::new(beat("unknown", 1)));
    let cases = [
        (
            transactions,
            Request::Transaction(txn_fixture::add(producer, &[0])),
        ),
        (
            Shard::Groups(Box::new(groups_core::Shard::new(settings()))),
            Request::Group(heartbeat),
        ),
    ];
    for (shard, request) in cases {
        let mut context = CoordinatorContext::new(LeaderEpoch(3), Arc::default());
        assert_eq!(context.on_loaded(Some(shard), Now::default()), []);
        let mut reply_after = |outcomes: &[WriteOutcome]| {
            let effects = context.handle_request(ReplyId(1), request.clone(), Now::default());
            let Ok([Effect::Append(write, _)]) = effects.as_deref() else {
                panic!("{effects:?}")
            };
            let complete =
                |outcome: &WriteOutcome| context.on_write_completed(*write, *outcome, Now::default());
            outcomes.iter().flat_map(complete).collect::<Vec<_>>()
        };

        assert!(matches!(
            reply_after(&[WriteOutcome::Committed])[..],
            [Effect::Reply(..)]
        ));
        let unconfirmed = [Effect::Unconfirmed(ReplyId(1))];
        assert_eq!(
            reply_after(&[WriteOutcome::Failed(WriteError::NotLeader)]),
            unconfirmed
        );
        assert_eq!(
            reply_after(&[WriteOutcome::TimedOut, WriteOutcome::Committed]),
            unconfirmed
        );
    }
}

#[test]
fn a_coordinator_reports_a_failed_load() {
    let mut context = CoordinatorContext::new(LeaderEpoch(3), Arc::default());
    assert!(context.on_loaded(None, Now::default()).is_empty());
    assert_eq!(
        fetch_offsets(&mut context),
        Err(CoordinatorUnavailable::LoadFailed)
    );
}

#[test]
fn loading_removes_offsets_of_deleted_topics() {
    let there = Arc::new(with_orders(cluster(1), &[&[1]]));
    let load = |image: &Arc<Image>, deleted: &[TopicId]| {
        let mut context = CoordinatorContext::new(LeaderEpoch(3), Arc::clone(image));
        let deleted: BTreeSet<TopicId> = deleted.iter().copied().collect();
        assert!(context.on_topics_deleted(&deleted, Now::default()).is_empty());
        context.on_loaded(Some(shard_with(TOPIC)), Now::default()).len()
    };
    assert_eq!(load(&there, &[]), 0, "it is there");
    assert_eq!(load(&there, &[TOPIC]), 1, "it went while the log was read");
    assert_eq!(load(&Arc::default(), &[]), 1, "it had gone before");
}

/// The record format for an offset with an explicit expiry time has no topic ID field.
#[test]
fn an_offset_without_a_topic_id_is_removed_with_its_topic() {
    let load = |image: Image| {
        let mut fixture = Fixture::new(settings());
        let mut request = commit(0, 7);
        request.offsets[0].topic = "orders".into();
        fixture.send(groups_core::Request::Commit(request));
        fixture.commit_writes();
        let mut context = CoordinatorContext::new(LeaderEpoch(3), Arc::new(image));
        let writes = context.on_loaded(
            Some(Shard::Groups(Box::new(fixture.fail_over().shard))),
            Now::default(),
        );
        (context, writes.len())
    };
    assert_eq!(load(cluster(1)).1, 1, "it had gone before");

    let (mut context, writes) = load(with_orders(cluster(1), &[&[1]]));
    assert_eq!(writes, 0, "it is there");
    assert_eq!(
        context
            .on_topics_deleted(&BTreeSet::from([TOPIC]), Now::default())
            .len(),
        1
    );
}

#[test]
fn commit_status_is_valid_only_in_the_same_leader_epoch() {
    let view = |epoch, serving| ReplicaView {
        serving,
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(epoch),
    };
    let leader = ServingState::Leader {
        log: log(9, 5),
        epoch_start: log(9, 5).end,
    };
    let status_at = |view: &ReplicaView, high_watermark| {
        commit_status(view, LeaderEpoch(3), Offset(high_watermark), Offset(9))
    };
    assert_eq!(status_at(&view(3, leader), 8), CommitStatus::Pending);
    assert_eq!(status_at(&view(3, leader), 9), CommitStatus::Committed);
    assert_eq!(status_at(&view(4, leader), 9), CommitStatus::LeadershipLost);
    let follower = ServingState::Follower { log: log(9, 9) };
    assert_eq!(status_at(&view(3, follower), 9), CommitStatus::LeadershipLost);
    assert_eq!(
        load_end_offset(log(9, 5)),
        Offset(9),
        "not only what is known to be committed"
    );
}

#[test]
fn a_coordinator_is_elected_once_storage_is_the_leader() {
    let led = |leader: i32, epoch: i32| {
        let mut image = cluster(2);
        let topic = MetadataRecord::TopicCreated {
            topic: PARTITION.topic,
            name: GROUP_METADATA_TOPIC.to_owned(),
        };
        let state = Partition {
            leader_epoch: LeaderEpoch(epoch),
            ..partition_state(Some(leader), &[1, 2])
        };
        let partition = PARTITION;
        let created = MetadataRecord::PartitionCreated(PartitionCreated { partition, state });
        replay(&mut image, [topic, created]);
        image
    };
    let lead = |epoch| CoordinatorChange::Elect(CoordinatorType::Groups, PARTITION, LeaderEpoch(epoch));
    let leave = CoordinatorChange::Resign(PARTITION);
    let mut contexts = CoordinatorContexts::default();
    let mut follow =
        |image: &Image, is_ready: bool| contexts.apply_image(image, BrokerId(1), |_, _| is_ready);
    assert!(follow(&led(1, 4), false).is_empty());
    assert_eq!(follow(&led(1, 4), true), [lead(4)]);
    assert!(follow(&led(1, 4), true).is_empty());
    assert_eq!(follow(&led(1, 5), true), [leave, lead(5)]);
    assert_eq!(follow(&led(2, 6), true), [leave]);
}

#[test]
fn only_a_quarantined_group_is_unavailable() {
    let mut context = CoordinatorContext::new(LeaderEpoch(3), Arc::default());
    let _ = context.on_loaded(Some(shard_with(TOPIC)), Now::default());

    context.quarantine(["other".to_owned()].into());
    assert!(fetch_offsets(&mut context).is_ok());
    context.quarantine([groups_core::testing::fixture::GROUP.to_owned()].into());
    assert_eq!(
        fetch_offsets(&mut context),
        Err(CoordinatorUnavailable::LoadFailed)
    );
}

#[test]
fn the_share_state_topic_is_not_pruned_during_a_quarantine() {
    for (owners, is_pruned) in [(vec![], true), (vec!["g".to_owned()], false)] {
        let mut shard = share_groups_core::Shard::new(share_groups_core::Settings::DEFAULT);
        let key = share_groups_core::SharePartitionKey {
            group: "other".into(),
            partition: PARTITION,
        };
        shard.replay(share_groups_core::Record::Snapshot(key, None));
        let mut context = CoordinatorContext::new(LeaderEpoch(3), Arc::default());
        context.quarantine(owners.into_iter().collect());
        let _ = context.on_loaded(Some(Shard::Share(Box::new(shard))), Now::default());

        let now = context.next_tick().unwrap();
        let effects = context.tick(Now { now, wall_ms: 0 });

        assert_eq!(
            effects.iter().any(|effect| matches!(effect, Effect::Prune(_))),
            is_pruned
        );
    }
}
