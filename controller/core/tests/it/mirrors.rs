//! The decisions about mirrors that their end-to-end tests cannot reach.

use config::Secret;
use controller_core::command::{AlterPolicy, Command, Reply};
use controller_core::refusal::Refusal;
use ids::{LeaderEpoch, TopicId, Uuid};
use metadata::image::Image;
use metadata::mirror::{
    MirrorAction, MirrorCommand, MirrorSettings, MirrorState, Promotion, SourceChanges, SourceTopic,
    StopCause,
};
use metadata::principal::Principal;
use metadata::snapshot::{SnapshotHeader, snapshot_records};
use metadata::topic_policy::{ConfigLimit, Policy};

use crate::authorization::user;
use crate::fixture::{Fixture, settings};
use crate::remote::downgrade;
use crate::rollback::{create, first_partition, state};

/// Sends an action for the mirror `m` through its encoding.
fn alter(cluster: &mut Fixture, action: MirrorAction) -> Result<Reply, Refusal> {
    let command = MirrorCommand {
        mirror: "m".to_owned(),
        source_cluster_id: "source".to_owned(),
        action,
    };
    assert_eq!(MirrorCommand::decode(&command.encode()).unwrap(), command);
    let (command, entropy) = (Box::new(command), cluster.fresh_id().0);
    cluster.call(Command::AlterMirror { command, entropy })
}

pub fn create_mirror(cluster: &mut Fixture) {
    let login =
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"u\" password=\"horse\";";
    let client = [
        ("bootstrap.servers", "source:9092"),
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.jaas.config", login),
    ];
    let settings = MirrorSettings {
        client: client
            .map(|(key, value)| (key.to_owned(), Secret::new(value.to_owned())))
            .into(),
        include: Some(".*".to_owned()),
        ..MirrorSettings::default()
    };
    alter(cluster, MirrorAction::Create(settings)).unwrap();
}

fn follow(cluster: &mut Fixture, name: &str, (id, partitions): (u128, i32)) -> Result<Reply, Refusal> {
    let topics = vec![SourceTopic {
        name: name.to_owned(),
        id: Some(TopicId(Uuid(id))),
        partitions,
        replication_factor: 5,
        configs: Vec::new(),
    }];
    let changes = SourceChanges {
        topics,
        ..SourceChanges::default()
    };
    alter(cluster, MirrorAction::Follow(changes))
}

/// Returns three brokers with a mirror of the topic `orders`.
fn cluster() -> Fixture {
    let mut cluster = Fixture::new(settings(&[]));
    cluster.start(&[1, 2, 3]);
    create_mirror(&mut cluster);
    follow(&mut cluster, "orders", (70, 1)).unwrap();
    cluster
}

fn partition_count(cluster: &Fixture, topic: &str) -> usize {
    cluster.image().topic_by_name(topic).unwrap().partitions.len()
}

#[test]
fn a_mirror_changes_only_its_own_copy_of_a_topic_and_only_while_it_runs() {
    let mut cluster = cluster();
    create(&mut cluster, "local", &[]);
    assert_eq!(state(&cluster, "orders").replicas.len(), 3);

    follow(&mut cluster, "local", (71, 4)).unwrap();
    follow(&mut cluster, "orders", (70, 2)).unwrap();
    follow(&mut cluster, "orders", (72, 4)).unwrap();
    alter(&mut cluster, MirrorAction::SetState(MirrorState::Paused)).unwrap();
    follow(&mut cluster, "orders", (70, 3)).unwrap_err();

    assert_eq!(
        ["local", "orders"].map(|name| partition_count(&cluster, name)),
        [1, 2]
    );
    let image = cluster.image();
    assert_eq!(
        ["local", "orders"].map(|name| image.mirrors.is_read_only(image.topic_names[name])),
        [false, true]
    );
}

#[test]
fn only_the_current_leader_stops_a_partition_and_a_snapshot_keeps_that() {
    let mut cluster = cluster();
    let (id, epoch) = (
        first_partition(cluster.image(), "orders"),
        state(&cluster, "orders").leader_epoch,
    );

    for (epoch, stopped) in [(LeaderEpoch(epoch.0 + 1), 0), (epoch, 1)] {
        alter(
            &mut cluster,
            MirrorAction::Stop(vec![(id, epoch, StopCause::Recreated)]),
        )
        .unwrap();
        assert_eq!(cluster.image().mirrors.stopped.len(), stopped);
    }

    let image = cluster.image();
    let header = SnapshotHeader {
        next_offset: image.next_offset,
        last_term: image.last_term,
    };
    assert_eq!(
        Image::from_snapshot(header, snapshot_records(image))
            .unwrap()
            .mirrors,
        image.mirrors
    );
}

#[test]
fn a_promotion_drops_the_secrets_and_a_mirror_blocks_even_an_unsafe_downgrade() {
    let mut cluster = cluster();
    let has_password = |cluster: &Fixture| {
        let client = &cluster.image().mirrors.by_name["m"].settings.client;
        client.values().any(|value| value.reveal().contains("horse"))
    };
    assert!(has_password(&cluster) && !format!("{:?}", cluster.image()).contains("horse"));
    assert!(format!("{:?}", downgrade(&mut cluster)).contains("mirror"));
    assert_eq!(cluster.image().features["millrace.version"], 16);

    alter(&mut cluster, MirrorAction::SetState(MirrorState::Promoted)).unwrap();

    assert!(!has_password(&cluster));
    alter(&mut cluster, MirrorAction::Delete { deletes_topics: true }).unwrap_err();
    alter(
        &mut cluster,
        MirrorAction::Delete {
            deletes_topics: false,
        },
    )
    .unwrap();
    downgrade(&mut cluster).unwrap();
    assert_eq!(
        (
            cluster.image().features["millrace.version"],
            partition_count(&cluster, "orders")
        ),
        (4, 1)
    );
}

#[test]
fn a_stale_partition_blocks_a_promotion_without_force_until_it_is_copied_again() {
    let mut cluster = cluster();
    let id = first_partition(cluster.image(), "orders");
    let epoch = state(&cluster, "orders").leader_epoch;
    let mark = MirrorAction::MarkStale(vec![(id, epoch, ids::Offset(5))]);
    let promote = |offset| {
        let offsets = [("orders".to_owned(), vec![Some(ids::Offset(offset))])].into();
        MirrorAction::Promote(Promotion {
            is_forced: false,
            offsets,
        })
    };

    alter(&mut cluster, mark.clone()).unwrap();
    alter(&mut cluster, promote(7)).unwrap_err();
    alter(&mut cluster, MirrorAction::Recopy(vec![("orders".to_owned(), 1)])).unwrap_err();
    alter(&mut cluster, MirrorAction::Recopy(vec![("orders".to_owned(), 0)])).unwrap();
    // The leader of the deleted log repeats its request.
    alter(&mut cluster, mark).unwrap();
    alter(&mut cluster, promote(8)).unwrap();
    alter(&mut cluster, promote(9)).unwrap();

    let mirrors = &cluster.image().mirrors;
    assert_eq!(
        mirrors.recopies[&id].leader_epoch,
        state(&cluster, "orders").leader_epoch
    );
    assert!(epoch < mirrors.recopies[&id].leader_epoch);
    assert_eq!(mirrors.promotions["m"].offsets[&id.topic], [Some(ids::Offset(8))]);
}

#[test]
fn policy_of_a_tenant_limits_all_changes_of_one_batch_together() {
    let mut cluster = cluster();
    let policy = Policy {
        principals: vec![Principal::user("ann")],
        names: Some("orders.*".to_owned()),
        total_partitions: Some(4),
        configs: [(
            "cleanup.policy".to_owned(),
            ConfigLimit::OneOf(vec!["delete".to_owned()]),
        )]
        .into(),
        ..Policy::default()
    };
    let set = AlterPolicy {
        name: "tenant".to_owned(),
        policy: Some(policy.into()),
        validate_only: false,
    };
    cluster.call(Command::AlterPolicy(set)).unwrap();
    let topics =
        [("orders", 70, "compact"), ("orders-2", 71, "delete")].map(|(name, id, cleanup)| SourceTopic {
            name: name.to_owned(),
            id: Some(TopicId(Uuid(id))),
            partitions: 3,
            replication_factor: 3,
            configs: vec![("cleanup.policy".to_owned(), Some(cleanup.to_owned()))],
        });

    let reply = alter(
        &mut cluster,
        MirrorAction::Follow(SourceChanges {
            topics: topics.into(),
            ..SourceChanges::default()
        }),
    );

    let reply = format!("{reply:?}");
    assert!(
        reply.contains("4 are in use") && reply.contains("must be delete"),
        "{reply}"
    );
    assert_eq!(
        ["orders", "orders-2"].map(|topic| partition_count(&cluster, topic)),
        [1, 3]
    );
    let command = Box::new(MirrorCommand {
        mirror: "m".to_owned(),
        source_cluster_id: String::new(),
        action: MirrorAction::Update(MirrorSettings::default()),
    });
    let updated = cluster.call_as(&user("ann"), Command::AlterMirror { command, entropy: 0 });
    assert!(matches!(updated, Err(Refusal::PolicyViolation(_))));
}
