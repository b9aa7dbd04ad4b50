//! Controller queries over the gRPC API that brokers and tools use.

use std::time::Duration;

use anyhow::{Context, Result};
use grpc::v1::follow_event::Event;
use grpc::v1::metadata_client::MetadataClient;
use grpc::v1::{FollowRequest, StatusReply, StatusRequest};
use ids::{MetadataOffset, Term};
use metadata::image::Image;
use metadata::record::Record;
use metadata::snapshot::SnapshotHeader;
use tonic::transport::Endpoint;

use crate::cluster::{Cluster, NodeId};
use crate::wait;

/// Returns the status of the controller at `address`.
pub fn status(address: &str) -> Result<StatusReply> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let timeout = Duration::from_secs(2);
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?
        .connect_timeout(timeout)
        .timeout(timeout);
    runtime.block_on(async {
        let mut client = MetadataClient::new(endpoint.connect().await?);
        Ok(client.status(StatusRequest {}).await?.into_inner())
    })
}

/// Returns the active controller with the highest term, or an error if there is none.
pub fn active_now(cluster: &Cluster) -> Result<NodeId> {
    let mut found: Vec<(u64, NodeId)> = Vec::new();
    for id in cluster.controllers() {
        if let Ok(reply) = status(&cluster.address(id)?)
            && reply.active
        {
            found.push((reply.term, id));
        }
    }
    // An isolated controller may report active until its lease expires, so take the highest term.
    found
        .into_iter()
        .max()
        .map(|(_, id)| id)
        .context("no controller is active")
}

/// The active controller, once there is one.
pub fn active(cluster: &Cluster) -> Result<NodeId> {
    wait::until("an active controller", Duration::from_secs(60), || {
        active_now(cluster)
    })
}

/// The metadata as the controller at `address` has it now.
pub fn image(address: &str) -> Result<Image> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    runtime.block_on(async {
        let mut client = MetadataClient::new(endpoint.connect().await?).max_decoding_message_size(usize::MAX);
        // A follower of another lineage is given a snapshot.
        let request = FollowRequest {
            next_offset: 1,
            last_term: u64::MAX,
            ..Default::default()
        };
        let (mut events, mut records) = (client.follow(request).await?.into_inner(), Vec::new());
        loop {
            let Some(Event::Snapshot(chunk)) = events.message().await?.context("no snapshot came")?.event
            else {
                continue;
            };
            records.extend(chunk.records.iter().map(|bytes| Record::decode(bytes)));
            if chunk.last {
                let records = records.into_iter().collect::<Result<Vec<_>, _>>()?;
                return Ok(Image::from_snapshot(
                    SnapshotHeader {
                        next_offset: MetadataOffset(chunk.next_offset),
                        last_term: Term(chunk.last_term),
                    },
                    records,
                )?);
            }
        }
    })
}
