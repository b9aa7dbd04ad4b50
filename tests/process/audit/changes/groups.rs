//! The APIs that change groups and their offsets.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::raw::Connection;
use harness::{TIMEOUT, queries, wait};
use wire::messages::{
    DeleteGroupsRequest, alter_share_group_offsets as alter_share,
    delete_share_group_offsets as delete_share, describe_share_group_offsets as describe_share,
    offset_delete,
};

use super::case::{Case, Target, admin, create_topic};

const GROUP: &str = "billing";
const SHARE_GROUP: &str = "workers";

#[rustfmt::skip] // One line each.
pub const CASES: &[Case] = &[
    Case { api: "DeleteGroups", whole: None, prepare: create_group, send: delete_groups, state: group },
    Case { api: "OffsetDelete", whole: None, prepare: commit, send: delete_offsets, state: offset },
    Case { api: "AlterShareGroupOffsets", whole: None, prepare: start_sharing, send: reset_share, state: share_offset },
    Case { api: "DeleteShareGroupOffsets", whole: None, prepare: start_sharing, send: stop_sharing, state: share_offset },
];

fn group(cluster: &Cluster, name: &str) -> Result<String> {
    Ok(admin(cluster)?
        .list_groups()?
        .contains(&name.to_owned())
        .to_string())
}

fn offset(cluster: &Cluster, topic: &str) -> Result<String> {
    Ok(format!("{:?}", admin(cluster)?.committed(GROUP, topic, 1)?))
}

fn share_offset(cluster: &Cluster, topic: &str) -> Result<String> {
    let group = describe_share::DescribeShareGroupOffsetsRequestGroup {
        group_id: SHARE_GROUP.to_owned(),
        ..Default::default()
    };
    let request = describe_share::DescribeShareGroupOffsetsRequest {
        groups: vec![describe_share::DescribeShareGroupOffsetsRequestGroup {
            topics: None,
            ..group
        }],
        ..Default::default()
    };
    let topics = admin(cluster)?.call(0, &request)?.groups.remove(0).topics;
    let found = topics.iter().find(|found| found.topic_name == topic);
    Ok(format!(
        "{:?}",
        found.map(|found| found.partitions[0].start_offset)
    ))
}

fn commit_to(cluster: &mut Cluster, group: &str, topic: &str) -> Result<()> {
    create_topic(cluster, topic)?;
    let codes = queries::loaded_coordinator(&cluster.bootstrap(), group)?.commit(group, topic, &[(0, 0)])?;
    ensure!(codes == [0], "{codes:?}");
    Ok(())
}

fn create_group(cluster: &mut Cluster, name: &str) -> Result<()> {
    commit_to(cluster, name, name)
}

fn commit(cluster: &mut Cluster, topic: &str) -> Result<()> {
    commit_to(cluster, GROUP, topic)
}

fn start_sharing(cluster: &mut Cluster, topic: &str) -> Result<()> {
    create_topic(cluster, topic)?;
    let target = Target {
        name: topic.to_owned(),
        is_valid: true,
    };
    wait::until_equal("the start offset", TIMEOUT, "Some(0)".to_owned(), || {
        admin(cluster)?.call(0, &share_reset(std::slice::from_ref(&target), 0))?;
        share_offset(cluster, topic)
    })
}

/// The name of an invalid target is misspelt.
fn spelt(target: &Target) -> String {
    format!("{}{}", target.name, target.choose("", "x"))
}

fn delete_groups(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let groups_names = targets.iter().map(spelt).collect();
    client.call(2, &DeleteGroupsRequest { groups_names }).map(drop)
}

fn delete_offsets(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let topic = |target: &Target| offset_delete::OffsetDeleteRequestTopic {
        name: target.name.clone(),
        partitions: vec![offset_delete::OffsetDeleteRequestPartition {
            partition_index: target.partition(),
        }],
    };
    let request = offset_delete::OffsetDeleteRequest {
        group_id: GROUP.to_owned(),
        topics: targets.iter().map(topic).collect(),
    };
    client.call(0, &request).map(drop)
}

fn share_reset(targets: &[Target], start_offset: i64) -> alter_share::AlterShareGroupOffsetsRequest {
    let topic = |target: &Target| alter_share::AlterShareGroupOffsetsRequestTopic {
        topic_name: target.name.clone(),
        partitions: vec![alter_share::AlterShareGroupOffsetsRequestPartition {
            partition_index: target.partition(),
            start_offset,
        }],
    };
    alter_share::AlterShareGroupOffsetsRequest {
        group_id: SHARE_GROUP.to_owned(),
        topics: targets.iter().map(topic).collect(),
    }
}

fn reset_share(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    client.call(0, &share_reset(targets, 5)).map(drop)
}

fn stop_sharing(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let topic = |target| delete_share::DeleteShareGroupOffsetsRequestTopic {
        topic_name: spelt(target),
    };
    let request = delete_share::DeleteShareGroupOffsetsRequest {
        group_id: SHARE_GROUP.to_owned(),
        topics: targets.iter().map(topic).collect(),
    };
    client.call(0, &request).map(drop)
}
