//! A group migrates from the classic protocol to the consumer protocol and back under load, one member at a time.
#![cfg(feature = "nightly")]

use anyhow::Result;
use harness::cluster::Cluster;

use super::group::GroupUnderLoad;
use super::member::{Client, Protocol};

pub fn run(cluster: &mut Cluster) -> Result<String> {
    let mut group = GroupUnderLoad::start(cluster)?;
    let mut names = group.join_each_client(Protocol::Classic)?;
    group.settle("before the migration", Protocol::Classic)?;
    let mut types = vec![Protocol::Classic.name()];
    for protocol in [Protocol::Consumer, Protocol::Classic] {
        for (index, client) in Client::ALL.into_iter().enumerate() {
            // The group has the consumer type for as long as one member uses that protocol.
            let is_last = index + 1 == Client::ALL.len();
            let group_type = if is_last { protocol } else { Protocol::Consumer };
            group.leave(&names[index])?;
            names[index] = group.join(client, protocol)?;
            group.settle(&format!("after {} joined", names[index]), group_type)?;
            types.push(group_type.name());
        }
    }
    Ok(format!(
        "{}\ngroup type at each stage: {}",
        group.finish()?,
        types.join(", ")
    ))
}
