//! Carries out [`broker_core::follow`]: opens the stream of committed metadata, publishes images, hands their
//! differences to the lanes.
//!
//! Must not: decide what may be published, or wait for a lane.

use std::num::NonZeroUsize;
use std::sync::Arc;

use broker_core::follow::{
    ChunkPosition, Effect, Event, Lineage, LoaderFault, MetadataLoader, SnapshotChunk, StreamId,
};
use broker_core::lanes;
use ids::{ControllerId, MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::dump::SnapshotHeader;
use metadata::image::Image;
use metadata::record::Record;
use millrace_proto::v1;
use millrace_proto::v1::metadata_client::MetadataClient;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;
use tracing::{debug, error, info};

use super::MESSAGE_BYTES_MAX;
use super::past::Past;
use super::told::Told;
use crate::node::Node;
use crate::node::stop::Reason;
use crate::storage::event::{Event as LaneEvent, LaneHandle};
use crate::storage::shared::configured_min_in_sync;

/// What reaches the task beside the clock.
enum Incoming {
    Core(Event),
    Undecodable(metadata::codec::DecodeError),
}

/// Follows the metadata until the node stops.
pub struct Following {
    node: Arc<Node>,
    follower: MetadataLoader,
    lanes: Vec<LaneHandle>,
    lane_count: NonZeroUsize,
    session: UnboundedSender<Told>,
    /// Who was followed last.
    followed: String,
    sender: UnboundedSender<Incoming>,
    incoming: UnboundedReceiver<Incoming>,
    stream: Option<JoinHandle<()>>,
    first: bool,
}

impl Following {
    /// A follower that has not begun. The session is told how far every lane is, and who is active.
    pub fn new(
        node: Arc<Node>,
        follower: MetadataLoader,
        lanes: Vec<LaneHandle>,
        session: UnboundedSender<Told>,
    ) -> Following {
        let (sender, incoming) = unbounded_channel();
        let lane_count = NonZeroUsize::new(lanes.len()).expect("there is a lane at least");
        Following {
            node,
            follower,
            lanes,
            lane_count,
            session,
            followed: String::new(),
            sender,
            incoming,
            stream: None,
            first: true,
        }
    }

    /// Follows. Ends when the node cannot go on.
    pub async fn run(mut self) {
        let mut event = Event::Tick;
        loop {
            let now = self.node.now();
            for effect in self.follower.step(event, now) {
                if self.carry_out(effect).is_err() {
                    return;
                }
            }
            let pause = self.follower.next_tick().since(self.node.now());
            event = tokio::select! {
                incoming = self.incoming.recv() => match incoming {
                    Some(Incoming::Core(event)) => event,
                    Some(Incoming::Undecodable(why)) => {
                        error!(%why, "committed metadata cannot be read; this release is older than the cluster's");
                        self.node.stop.request(Reason::Metadata(why.to_string()));
                        return;
                    }
                    None => return,
                },
                () = tokio::time::sleep(pause) => Event::Tick,
            };
        }
    }

    fn carry_out(&mut self, effect: Effect) -> Result<(), LoaderFault> {
        match effect {
            Effect::Open {
                stream,
                next_offset,
                last_term,
            } => self.open(stream, next_offset, last_term),
            Effect::Close { .. } => self.close(),
            Effect::ClusterIdLearned(cluster_id) => info!(%cluster_id, "cluster known"),
            Effect::Publish { before, after } => self.publish(&before, &after),
            // Whoever listens lives as long as the node.
            Effect::Applied(offset) => {
                self.node.applied(offset);
                let _ = self.session.send(Told::Applied(offset));
            }
            Effect::ActiveController(active) => debug!(%active, "active controller"),
            Effect::ActiveControllerChanged(active) => drop(self.session.send(Told::OtherIsActive(active))),
            Effect::LineageDiffers { current: held } => {
                error!(
                    next_offset = held.next_offset.0,
                    term = held.last_term.0,
                    "the metadata held here was never committed by these controllers; theirs is taken over"
                );
            }
            Effect::Stop(fault) => {
                error!(%fault, "the metadata cannot be followed");
                self.node.stop.request(Reason::Metadata(fault.to_string()));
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
            followed: followed_by(&self.node),
            history: false,
        };
        let address = node.controllers.any_but(&self.followed);
        self.followed.clone_from(&address);
        self.stream = Some(tokio::spawn(async move {
            if let Err(status) = read_stream(&node, &address, stream, request, &sender).await {
                debug!(%address, %status, "metadata stream ended");
                if status.code() == tonic::Code::FailedPrecondition {
                    node.health.is_refused(Some(status.message()));
                    node.controllers
                        .unanswered(&address, status.message(), node.now());
                }
            }
            let _ = sender.send(Incoming::Core(Event::Closed { stream }));
        }));
    }

    fn publish(&mut self, before: &Arc<Image>, after: &Arc<Image>) {
        if std::mem::take(&mut self.first) {
            self.node.set_strays_aside(after);
        }
        if !before.configs.ptr_eq(&after.configs) {
            self.node.throttle_by(after);
        }
        let configured = configured_min_in_sync(&self.node.config);
        let mut shares: Vec<Vec<lanes::ReplicaChange>> = vec![Vec::new(); self.lanes.len()];
        for action in lanes::replica_changes(before, after, self.node.id, configured) {
            shares[lanes::lane_for(action.partition(), self.lane_count)].push(action);
        }
        for (index, actions) in shares.into_iter().enumerate() {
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
        let has_other_topics = !before.topics.ptr_eq(&after.topics);
        past_of(&self.node).goes_on(after.snapshot_header(), has_other_topics);
        // Lanes first: whoever sees this image and sends a lane something finds the lane ahead of it.
        self.node.publish(Arc::clone(after));
    }
}

fn past_of(node: &Node) -> &Arc<Past> {
    node.controllers
        .past(&node.dirs.host().disk, &node.settings.log_dirs)
}

/// The history that the logs here go back to. Without logs there is nothing to lose with another one.
pub(super) fn followed_by(node: &Node) -> Option<v1::Followed> {
    let followed = past_of(node).followed()?;
    (!node.dirs.on_disk().is_empty()).then_some(followed)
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
    let mut events = client.follow(request).await?.into_inner();
    while let Some(event) = events.message().await? {
        let Some(event) = event.event else { continue };
        if let v1::follow_event::Event::Hello(hello) = &event {
            node.health.is_refused(None);
            past_of(node).goes_back_to(hello.founding.clone()).await;
        }
        let incoming = translated(node, stream, event);
        let ends = matches!(incoming, Incoming::Undecodable(_));
        if sender.send(incoming).is_err() || ends {
            break;
        }
    }
    Ok(())
}

fn translated(node: &Node, stream: StreamId, event: v1::follow_event::Event) -> Incoming {
    use v1::follow_event::Event as Said;
    match event {
        Said::Hello(hello) => {
            node.learn_cluster_id(&hello.cluster_id);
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
        Said::Snapshot(piece) => {
            let header = SnapshotHeader {
                next_offset: MetadataOffset(piece.next_offset),
                last_term: Term(piece.last_term),
            };
            let records: Result<Vec<Record>, _> =
                piece.records.iter().map(|bytes| Record::decode(bytes)).collect();
            let place = if piece.last {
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
                        position: place,
                    },
                }),
                Err(error) => Incoming::Undecodable(error),
            }
        }
        Said::Batch(bytes) => match MetadataBatch::decode(&bytes) {
            Ok(batch) => Incoming::Core(Event::Batch { stream, batch }),
            Err(error) => Incoming::Undecodable(error),
        },
        Said::Progress(progress) => {
            node.controllers.learn_voters(&progress.voters);
            if let Some(active) = &progress.active {
                node.controllers.learn(active);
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
