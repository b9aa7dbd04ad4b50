//! The APIs that change topics and partitions.
#![cfg(feature = "ci")]

use anyhow::Result;
use harness::cluster::{Cluster, broker};
use harness::raw::{Batch, Connection, NewTopic};
use harness::{TIMEOUT, queries, wait};
use wire::messages::{
    alter_configs, alter_partition_reassignments as reassign, alter_replica_log_dirs as log_dirs,
    create_partitions, delete_records, delete_topics, elect_leaders, incremental_alter_configs,
    write_txn_markers as markers,
};

use super::case::{Case, Target, admin, create_topic, millrace, nothing};

const TOPIC_CONFIGS: i8 = 2;
const TIMEOUT_MS: i32 = 30_000;

#[rustfmt::skip] // One line each.
pub const CASES: &[Case] = &[
    Case { api: "CreateTopics", whole: None, prepare: nothing, send: create, state: partitions },
    Case { api: "DeleteTopics", whole: None, prepare: create_topic, send: delete_by_name, state: partitions },
    Case { api: "DeleteTopics", whole: Some(["by-id", "by-repeated-id"]), prepare: create_for_ids, send: delete_by_id, state: partitions },
    Case { api: "CreatePartitions", whole: None, prepare: create_topic, send: add_partitions, state: partitions },
    Case { api: "DeleteRecords", whole: None, prepare: create_with_record, send: truncate, state: offsets },
    Case { api: "WriteTxnMarkers", whole: None, prepare: create_with_record, send: abort, state: offsets },
    Case { api: "AlterConfigs", whole: None, prepare: create_topic, send: replace_configs, state: retention },
    Case { api: "IncrementalAlterConfigs", whole: None, prepare: create_topic, send: set_config, state: retention },
    Case { api: "AlterPartitionReassignments", whole: None, prepare: create_topic, send: move_replica, state: partitions },
    Case { api: "ElectLeaders", whole: None, prepare: create_with_other_leader, send: elect, state: partitions },
    Case { api: "AlterReplicaLogDirs", whole: None, prepare: create_topic, send: move_log, state: log_dir },
];

fn partitions(cluster: &Cluster, name: &str) -> Result<String> {
    let topics = admin(cluster)?.metadata(None)?.topics;
    Ok(format!("{:?}", topics.iter().find(|topic| topic.name == name)))
}

fn offsets(cluster: &Cluster, name: &str) -> Result<String> {
    let mut leader = admin(cluster)?;
    Ok(format!(
        "{:?}",
        [leader.list_offset(name, 0, -2)?, leader.list_offset(name, 0, -1)?]
    ))
}

fn retention(cluster: &Cluster, name: &str) -> Result<String> {
    Ok(format!(
        "{:?}",
        admin(cluster)?.describe_config(TOPIC_CONFIGS, name, "retention.ms")?
    ))
}

/// Returns the first broker's directories that have the log, and those that do not.
fn dirs_by_log(cluster: &Cluster, name: &str) -> Result<(Vec<String>, Vec<String>)> {
    let dirs = cluster
        .directories(broker(1))?
        .into_iter()
        .map(|dir| dir.display().to_string());
    Ok(dirs.partition(|dir| std::path::Path::new(&format!("{dir}/{name}-0")).exists()))
}

fn log_dir(cluster: &Cluster, name: &str) -> Result<String> {
    wait::until("the log exists", TIMEOUT, || {
        Ok(dirs_by_log(cluster, name)?.0.pop().ok_or(std::fmt::Error)?)
    })
}

fn create_for_ids(cluster: &mut Cluster, name: &str) -> Result<()> {
    create_topic(cluster, name)?;
    create_topic(cluster, "by-repeated-id")
}

fn create_with_record(cluster: &mut Cluster, name: &str) -> Result<()> {
    create_topic(cluster, name)?;
    wait::until_equal("the write", TIMEOUT, 0, || {
        Ok(admin(cluster)?
            .produce(name, 0, -1, &Batch::new(&[b"a"]).bytes())?
            .error)
    })
}

fn create_with_other_leader(cluster: &mut Cluster, name: &str) -> Result<()> {
    let address = cluster.address(broker(1))?;
    queries::create_topic(&address, NewTopic::new(name, -1, -1).assigned(&[(0, &[1, 2])]))?;
    admin(cluster)?.call(0, &reassignment([(name, vec![2, 1])]))?;
    wait::until_equal("the new order", TIMEOUT, vec![2, 1], || {
        Ok(queries::partitions(&address, name)?.remove(0).replicas)
    })
}

fn create(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let topics = targets
        .iter()
        .map(|target| NewTopic::new(&target.name, 1, target.choose(1, 9)));
    client.create_topics(&Vec::from_iter(topics)).map(drop)
}

/// A repeated topic is invalid.
fn delete_by_name(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let names = targets
        .iter()
        .flat_map(|target| vec![target.name.as_str(); target.choose(1, 2)]);
    client.delete_topics(&Vec::from_iter(names)).map(drop)
}

fn delete_by_id(cluster: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let described: serde_json::Value =
        millrace(cluster, &format!("topic describe {} --json", targets[0].name))?.parse()?;
    let id = described[0]["id"].as_str().unwrap_or_default().parse();
    let topic = delete_topics::DeleteTopicState {
        name: None,
        topic_id: id.map_err(|_| anyhow::anyhow!("no ID in {described}"))?,
    };
    let request = delete_topics::DeleteTopicsRequest {
        topics: vec![topic; targets[0].choose(1, 2)],
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    };
    client.call(6, &request).map(drop)
}

fn add_partitions(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let topic = |target: &Target| create_partitions::CreatePartitionsTopic {
        name: target.name.clone(),
        count: target.choose(2, 0),
        assignments: None,
    };
    let request = create_partitions::CreatePartitionsRequest {
        topics: targets.iter().map(topic).collect(),
        timeout_ms: TIMEOUT_MS,
        validate_only: false,
    };
    client.call(3, &request).map(drop)
}

fn truncate(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let topic = |target: &Target| delete_records::DeleteRecordsTopic {
        name: target.name.clone(),
        partitions: vec![delete_records::DeleteRecordsPartition {
            partition_index: 0,
            offset: target.choose(1, 9),
        }],
    };
    let request = delete_records::DeleteRecordsRequest {
        topics: targets.iter().map(topic).collect(),
        timeout_ms: TIMEOUT_MS,
    };
    client.call(2, &request).map(drop)
}

fn abort(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let topic = |target: &Target| markers::WritableTxnMarkerTopic {
        name: target.name.clone(),
        partition_indexes: vec![target.partition()],
    };
    let marker = markers::WritableTxnMarker {
        producer_id: 5,
        topics: targets.iter().map(topic).collect(),
        ..Default::default()
    };
    client
        .call(
            1,
            &markers::WriteTxnMarkersRequest {
                markers: vec![marker],
            },
        )
        .map(drop)
}

fn replace_configs(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let resource = |target: &Target| alter_configs::AlterConfigsResource {
        resource_type: TOPIC_CONFIGS,
        resource_name: target.name.clone(),
        configs: vec![alter_configs::AlterableConfig {
            name: "retention.ms".to_owned(),
            value: Some(target.choose("5000000", "long").to_owned()),
        }],
    };
    let request = alter_configs::AlterConfigsRequest {
        resources: targets.iter().map(resource).collect(),
        validate_only: false,
    };
    client.call(2, &request).map(drop)
}

fn set_config(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let resource = |target: &Target| incremental_alter_configs::AlterConfigsResource {
        resource_type: TOPIC_CONFIGS,
        resource_name: target.name.clone(),
        configs: vec![incremental_alter_configs::AlterableConfig {
            name: "retention.ms".to_owned(),
            config_operation: 0,
            value: Some(target.choose("5000000", "long").to_owned()),
        }],
    };
    let request = incremental_alter_configs::IncrementalAlterConfigsRequest {
        resources: targets.iter().map(resource).collect(),
        ..Default::default()
    };
    client.call(1, &request).map(drop)
}

fn reassignment<'a>(
    moves: impl IntoIterator<Item = (&'a str, Vec<i32>)>,
) -> reassign::AlterPartitionReassignmentsRequest {
    let topic = |(name, replicas): (&str, Vec<i32>)| reassign::ReassignableTopic {
        name: name.to_owned(),
        partitions: vec![reassign::ReassignablePartition {
            partition_index: 0,
            replicas: Some(replicas),
        }],
    };
    reassign::AlterPartitionReassignmentsRequest {
        topics: moves.into_iter().map(topic).collect(),
        ..Default::default()
    }
}

fn move_replica(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let moves = targets
        .iter()
        .map(|target| (target.name.as_str(), vec![target.choose(2, 9)]));
    client.call(0, &reassignment(moves)).map(drop)
}

fn elect(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let topic = |target: &Target| elect_leaders::TopicPartitions {
        topic: target.name.clone(),
        partitions: vec![target.partition()],
    };
    let request = elect_leaders::ElectLeadersRequest {
        topic_partitions: Some(targets.iter().map(topic).collect()),
        ..Default::default()
    };
    client.call(2, &request).map(drop)
}

fn move_log(cluster: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let mut request = log_dirs::AlterReplicaLogDirsRequest::default();
    for target in targets {
        let (_, mut others) = dirs_by_log(cluster, &target.name)?;
        request.dirs.push(log_dirs::AlterReplicaLogDir {
            path: target.choose(others.remove(0), "/absent".to_owned()),
            topics: vec![log_dirs::AlterReplicaLogDirTopic {
                name: target.name.clone(),
                partitions: vec![0],
            }],
        });
    }
    client.call(2, &request).map(drop)
}
