//! Applies `broker_core::metadata_loader`: opens the stream of committed metadata, publishes images and sends their
//! changes to the lanes.
//!
//! This module must not decide what may be published, or wait for a lane.

use std::num::NonZeroUsize;
use std::sync::Arc;

use broker_core::metadata_loader::{
    ChunkPosition, Effect, Event, Lineage, LoaderFault, MetadataLoader, SnapshotChunk, StreamId,
};
use broker_core::{replica_changes, rollback};
use broker_storage::event::{Event as LaneEvent, LaneHandle};
use broker_storage::shared::configured_min_isr;
use ids::{ControllerId, MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::config::OverriddenKeys;
use metadata::image::Image;
use metadata::record::Record;
use metadata::snapshot::SnapshotHeader;
use millrace_proto::v1;
use millrace_proto::v1::metadata_client::MetadataClient;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;
use tracing::{debug, error, info};

use super::MESSAGE_BYTES_MAX;
use super::events::LifecycleInput;
use crate::node::Node;
use crate::node::stop::StopReason;

/// An input to the task, other than a timer tick.
enum Incoming {
    Core(Event),
    Undecodable(metadata::codec::DecodeError),
}

/// The task that follows the metadata until the broker stops.
pub struct MetadataStream {
    node: Arc<Node>,
    loader: MetadataLoader,
    lanes: Vec<LaneHandle>,
    lane_count: NonZeroUsize,
    session: UnboundedSender<LifecycleInput>,
    /// The address of the controller that was followed last.
    last_address: String,
    sender: UnboundedSender<Incoming>,
    incoming: UnboundedReceiver<Incoming>,
    stream: Option<JoinHandle<()>>,
    is_first_image: bool,
    overridden_keys: OverriddenKeys,
}

impl MetadataStream {
    /// Creates the task. It notifies `session` of the applied offset and of the active controller.
    pub fn new(
        node: Arc<Node>,
        loader: MetadataLoader,
        lanes: Vec<LaneHandle>,
        session: UnboundedSender<LifecycleInput>,
    ) -> MetadataStream {
        let (sender, incoming) = unbounded_channel();
        let lane_count = NonZeroUsize::new(lanes.len()).expect("the broker must have at least one lane");
        MetadataStream {
            node,
            loader,
            lanes,
            lane_count,
            session,
            last_address: String::new(),
            sender,
            incoming,
            stream: None,
            is_first_image: true,
            overridden_keys: OverriddenKeys::default(),
        }
    }

    /// Follows the metadata. Returns when the broker cannot continue.
    pub async fn run(mut self) {
        let mut event = Event::Tick;
        loop {
            let now = self.node.now();
            for effect in self.loader.step(event, now) {
                if self.apply_effect(effect).await.is_err() {
                    return;
                }
            }
            let pause = self.loader.next_tick().since(self.node.now());
            event = tokio::select! {
                incoming = self.incoming.recv() => match incoming {
                    Some(Incoming::Core(event)) => event,
                    Some(Incoming::Undecodable(reason)) => {
                        error!(why = %reason, "cannot decode committed metadata; this broker's release is older than the \
                         cluster's");
                        self.node.stop.request(StopReason::Metadata(reason.to_string()));
                        return;
                    }
                    None => return,
                },
                () = task::sleep(pause) => Event::Tick,
            };
        }
    }

    async fn apply_effect(&mut self, effect: Effect) -> Result<(), LoaderFault> {
        match effect {
            Effect::Open {
                stream,
                next_offset,
                last_term,
            } => self.open(stream, next_offset, last_term),
            Effect::Close { .. } => self.close(),
            Effect::ClusterIdLearned(cluster_id) => info!(%cluster_id, "learned the cluster ID"),
            Effect::Publish { before, after } => {
                if before.is_empty() {
                    let _ = self.session.send(LifecycleInput::MetadataPublished);
                }
                self.publish(&before, &after).await;
            }
            // The receiver lives as long as the node.
            Effect::Applied(offset) => {
                self.node.set_applied_offset(offset);
                let _ = self.session.send(LifecycleInput::Applied(offset));
            }
            Effect::ActiveController(active) => debug!(%active, "active controller"),
            Effect::ActiveControllerChanged(active) => {
                drop(self.session.send(LifecycleInput::ActiveChanged(active)))
            }
            Effect::LineageDiffers { current: held } => {
                error!(
                    next_offset = held.next_offset.0,
                    term = held.last_term.0,
                    "this broker's metadata was never committed by these controllers; replacing it with \
                     the controllers' metadata"
                );
            }
            Effect::Stop(fault) => {
                error!(%fault, "cannot load the cluster metadata");
                self.node.stop.request(StopReason::Metadata(fault.to_string()));
                return Err(fault);
            }
        }
        Ok(())
    }

    fn close(&mut self) {
        if let Some(stream) = self.stream.take() {
            stream.abort();
        }
    }

    fn open(&mut self, stream: StreamId, next_offset: MetadataOffset, last_term: Term) {
        self.close();
        let (node, sender) = (Arc::clone(&self.node), self.sender.clone());
        let request = v1::FollowRequest {
            cluster_id: self.node.known_cluster_id(),
            next_offset: next_offset.0,
            last_term: last_term.0,
            broker: Some(self.node.id.0),
            followed: self.node.followed(),
            lineage: Some(self.node.lineage()),
            history: false,
        };
        let address = node.controllers.any_except(&self.last_address);
        self.last_address.clone_from(&address);
        self.stream = Some(task::spawn(async move {
            if let Err(status) = read_stream(&node, &address, stream, request, &sender).await {
                debug!(%address, %status, "metadata stream ended");
                if status.code() == tonic::Code::FailedPrecondition && !is_stranger(&node, &address).await {
                    node.health.set_metadata_refusal(Some(status.message()));
                    node.controllers
                        .record_unreachable(&address, status.message(), node.now());
                }
            }
            let _ = sender.send(Incoming::Core(Event::Closed { stream }));
        }));
    }

    /// Waits for the broker's first registration, because it may raise the cluster-wide `min.insync.replicas`.
    fn warn_of_overridden_keys(&mut self, before: &Image, after: &Image) {
        let is_registered = |image: &Image| image.brokers.contains_key(&self.node.id);
        let is_unchanged = is_registered(before)
            && before.configs.ptr_eq(&after.configs)
            && before.security.acls.is_empty() == after.security.acls.is_empty();
        if is_registered(after) && !is_unchanged {
            for warning in self.overridden_keys.new_warnings(&self.node.config, after) {
                tracing::warn!("{warning}");
            }
        }
    }

    async fn publish(&mut self, before: &Arc<Image>, after: &Arc<Image>) {
        if std::mem::take(&mut self.is_first_image) {
            self.node.rename_stray_logs(after);
        }
        let adopted = rollback::adopted_partitions(before, after, self.node.id);
        if !adopted.is_empty()
            && let Err(fault) = self.node.dirs.restore_strays(&adopted)
        {
            // An empty log must not take the place of the records that the metadata expects here.
            return self.node.stop.request(StopReason::Rejoin(fault.to_string()));
        }
        if !before.configs.ptr_eq(&after.configs) {
            self.node.update_throttles(after);
        }
        self.warn_of_overridden_keys(before, after);
        let configured = configured_min_isr(&self.node.config);
        let mut actions_by_lane: Vec<Vec<replica_changes::ReplicaChange>> =
            vec![Vec::new(); self.lanes.len()];
        for action in replica_changes::replica_changes(before, after, self.node.id, configured) {
            actions_by_lane[replica_changes::lane_for(action.partition(), self.lane_count)].push(action);
        }
        self.node.lineage_file().advance(before, after);
        let is_created = |action: &_| matches!(action, replica_changes::ReplicaChange::Create(_));
        if actions_by_lane.iter().flatten().any(is_created) {
            // After a crash and a rollback, a log that is newer than the stored lineage would pass for a deleted topic's.
            self.node.lineage_file().flush().await;
        }
        for (index, actions) in actions_by_lane.into_iter().enumerate() {
            let (sender, next_offset) = (self.sender.clone(), after.next_offset);
            let done = Box::new(move || {
                // The receiver lives as long as the node.
                let _ = sender.send(Incoming::Core(Event::LaneApplied {
                    lane: index,
                    next_offset,
                }));
            });
            self.lanes[index].send(LaneEvent::Metadata {
                actions,
                image: Arc::clone(after),
                done,
            });
        }
        // Notify lanes first, so an event sent on the basis of this image reaches a lane after the image.
        self.node.publish(Arc::clone(after));
    }
}

/// Returns true if a controller that rejected this broker is foreign, and the broker has a quorum of its own.
async fn is_stranger(node: &Node, address: &str) -> bool {
    node.controllers.is_foreign(address).await
        && node.epoch().is_some()
        && !node.controllers.is_quorum_replaced()
}

async fn read_stream(
    node: &Node,
    address: &str,
    stream: StreamId,
    request: v1::FollowRequest,
    sender: &UnboundedSender<Incoming>,
) -> Result<(), tonic::Status> {
    let channel = node.controllers.channel(address);
    let mut client = MetadataClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let required = node.controllers.required_identity().await;
    let mut events = client.follow(request).await?.into_inner();
    while let Some(event) = events.message().await? {
        let Some(event) = event.event else { continue };
        if let v1::follow_event::Event::Hello(hello) = &event {
            node.controllers.check_hello(address, &required, hello)?;
            node.health.set_metadata_refusal(None);
            node.lineage_file().set_founding_id(hello.founding.clone()).await;
        }
        let incoming = convert_event(node, stream, event);
        let is_fatal = matches!(incoming, Incoming::Undecodable(_));
        if sender.send(incoming).is_err() || is_fatal {
            break;
        }
    }
    Ok(())
}

fn convert_event(node: &Node, stream: StreamId, event: v1::follow_event::Event) -> Incoming {
    use v1::follow_event::Event as StreamEvent;
    match event {
        StreamEvent::Hello(hello) => {
            node.set_cluster_id(&hello.cluster_id);
            let lineage = if hello.lineage_differs {
                Lineage::Differs
            } else {
                Lineage::Same
            };
            Incoming::Core(Event::Hello {
                stream,
                cluster_id: hello.cluster_id,
                lineage,
            })
        }
        StreamEvent::Snapshot(chunk) => {
            let header = SnapshotHeader {
                next_offset: MetadataOffset(chunk.next_offset),
                last_term: Term(chunk.last_term),
            };
            let records: Result<Vec<Record>, _> =
                chunk.records.iter().map(|bytes| Record::decode(bytes)).collect();
            let position = if chunk.last {
                ChunkPosition::Last
            } else {
                ChunkPosition::Intermediate
            };
            match records {
                Ok(records) => Incoming::Core(Event::Snapshot {
                    stream,
                    chunk: SnapshotChunk {
                        header,
                        records,
                        position,
                    },
                }),
                Err(error) => Incoming::Undecodable(error),
            }
        }
        StreamEvent::Batch(bytes) => match MetadataBatch::decode(&bytes) {
            Ok(batch) => Incoming::Core(Event::Batch { stream, batch }),
            Err(error) => Incoming::Undecodable(error),
        },
        StreamEvent::Progress(progress) => {
            node.controllers.update_voters(&progress.voters);
            if let Some(active) = &progress.active {
                node.controllers.set_active(active);
            }
            Incoming::Core(Event::Progress {
                stream,
                committed_end: MetadataOffset(progress.committed_end),
                term: Term(progress.term),
                active: progress.active.map(|active| ControllerId(active.id)),
            })
        }
    }
}
