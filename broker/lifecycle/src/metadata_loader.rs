//! Applies `broker_core::metadata_loader`: opens the stream of committed metadata, publishes images and sends their
//! changes to the lanes.
//!
//! This module must not decide what may be published, or wait for a lane.

use std::sync::Arc;

use broker_core::metadata_loader::{
    ChunkPosition, Effect, Event, Lineage, LoaderFault, MetadataLoader, SnapshotChunk, StreamId,
};
use broker_partitions::event::LaneHandle;
use broker_state::Node;
use broker_state::stop::StopReason;
use grpc::v1;
use grpc::v1::metadata_client::MetadataClient;
use ids::{ControllerId, MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use metadata::record::Record;
use metadata::snapshot::SnapshotHeader;
use server::forwarding::MESSAGE_BYTES_MAX;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;
use tracing::{debug, error, info};

use super::events::LifecycleInput;
use super::publisher::ImagePublisher;

/// An input to the task, other than a timer tick.
enum Incoming {
    Core(Event),
    Undecodable(metadata::codec::DecodeError),
}

/// The task that follows the metadata until the broker stops.
pub struct MetadataStream {
    node: Arc<Node>,
    loader: MetadataLoader,
    publisher: ImagePublisher,
    session: UnboundedSender<LifecycleInput>,
    /// The address of the controller that was followed last.
    last_address: String,
    sender: UnboundedSender<Incoming>,
    incoming: UnboundedReceiver<Incoming>,
    stream: Option<JoinHandle<()>>,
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
        MetadataStream {
            publisher: ImagePublisher::new(Arc::clone(&node), lanes),
            node,
            loader,
            session,
            last_address: String::new(),
            sender,
            incoming,
            stream: None,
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
        let node = Arc::clone(&self.node);
        let sender = self.sender.clone();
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

    async fn publish(&mut self, before: &Arc<Image>, after: &Arc<Image>) {
        let sender = self.sender.clone();
        let next_offset = after.next_offset;
        // The receiver lives as long as the node.
        let on_applied =
            move |lane| drop(sender.send(Incoming::Core(Event::LaneApplied { lane, next_offset })));
        self.publisher.publish(before, after, on_applied).await;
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
