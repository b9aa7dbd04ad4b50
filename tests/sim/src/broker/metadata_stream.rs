//! The stream of committed metadata: executes the effects of [`broker_core::metadata_loader`].

use std::sync::Arc;

use broker_core::metadata_loader::{Effect, Event, StreamId};
use broker_core::{lifecycle, log_reports};
use broker_lifecycle::publisher::ImagePublisher;
use broker_partitions::event::LaneHandle;
use broker_state::Node;
use ids::{MetadataOffset, Term};
use metadata::image::Image;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::state::{Broker, Signal};
use crate::message::{StreamKey, StreamMessage, StreamPurpose};
use crate::node::{Exit, Output};
use crate::observation::Observation;
use crate::plan::FaultKind;
use crate::setup::CLUSTER;

/// Starts the task that passes each pair of images to the shipped publisher, and one that exits if the node must stop.
pub(super) fn start_publisher(
    node: &Arc<Node>,
    lanes: Vec<LaneHandle>,
    signal_tx: UnboundedSender<Signal>,
) -> UnboundedSender<(Arc<Image>, Arc<Image>)> {
    let (images, mut receiver) = unbounded_channel::<(Arc<Image>, Arc<Image>)>();
    let mut publisher = ImagePublisher::new(Arc::clone(node), lanes);
    let node = Arc::clone(node);
    let exit_tx = signal_tx.clone();
    task::detach(async move {
        let reason = node.stop.requested().await;
        drop(exit_tx.send(Signal::Exit(Exit::Failed(reason.to_string()))));
    });
    task::detach(async move {
        while let Some((before, after)) = receiver.recv().await {
            let signal_tx = signal_tx.clone();
            let next_offset = after.next_offset;
            let on_applied = move |lane| drop(signal_tx.send(Signal::LaneApplied(lane, next_offset)));
            publisher.publish(&before, &after, on_applied).await;
        }
    });
    images
}

impl Broker {
    pub(super) fn step_loader(&mut self, event: Event) {
        for effect in self.metadata.loader.step(event, self.node.now()) {
            match effect {
                Effect::Open {
                    stream,
                    next_offset,
                    last_term,
                } => self.open_metadata_stream(stream, next_offset, last_term),
                Effect::Close { .. } => {
                    if let Some((key, _)) = self.metadata.stream.take() {
                        self.ports.emit(Output::Close(key));
                    }
                }
                Effect::Publish { before, after } => self.publish(before, after),
                Effect::Applied(below) => self.on_applied(below),
                Effect::ActiveController(active) => self.ports.lock().active_controller = Some(active),
                Effect::ActiveControllerChanged(active) if self.plan.witnesses => {
                    self.step_lifecycle(lifecycle::Event::ActiveControllerChanged(active));
                }
                Effect::ActiveControllerChanged(_) | Effect::ClusterIdLearned(_) => {}
                Effect::LineageDiffers { current } => {
                    self.ports.alarm(format!("the lineage differs from {current:?}"))
                }
                Effect::Stop(fault) => self.ports.alarm(format!("cannot load the metadata: {fault}")),
            }
        }
    }

    fn open_metadata_stream(&mut self, stream: StreamId, next_offset: MetadataOffset, last_term: Term) {
        // Runs without a rollback send no lineage, so that they cover a controller that is behind the broker.
        let mut kinds = self.plan.faults.iter().map(|fault| fault.kind);
        let mut followed = None;
        if kinds.any(|kind| {
            matches!(
                kind,
                FaultKind::Rollback | FaultKind::LossyRecovery | FaultKind::Restore
            )
        }) {
            let stored = self.session.lineage.get().lineage;
            followed = stored
                .terms
                .starts()
                .last()
                .map(|last| (stored.next_offset, *last));
        }
        let purpose = StreamPurpose::Metadata {
            followed,
            next_offset,
            last_term,
        };
        self.metadata.stream = Some((
            self.open_stream(self.metadata.next_controller, None, purpose),
            stream,
        ));
        self.metadata.next_controller += 1;
    }

    fn publish(&mut self, before: Arc<Image>, after: Arc<Image>) {
        if before.next_offset == MetadataOffset(0) {
            self.step_lifecycle(lifecycle::Event::MetadataPublished);
        }
        self.session.lineage.advance(&after);
        self.ports.lock().lineage = self.lineage();
        self.ports.observe(Observation::Published {
            by: self.ports.incarnation,
            image: Arc::clone(&after),
        });
        drop(self.metadata.images.send((before, after)));
    }

    fn on_applied(&mut self, below: MetadataOffset) {
        let lanes = self.metadata.lane_offsets.clone();
        self.ports.observe(Observation::Applied {
            by: self.ports.incarnation,
            below,
            lanes,
        });
        self.node.set_applied_offset(below);
        self.step_lifecycle(lifecycle::Event::Applied(below));
        let image = Arc::clone(&self.node.published.load().image);
        if lifecycle::is_peer_shutting_down(&image, self.node.id) {
            self.step_lifecycle(lifecycle::Event::PeerShuttingDown);
        }
        if image.next_offset <= below {
            let before = std::mem::replace(&mut self.metadata.applied, Arc::clone(&image));
            if log_reports::needs_immediate_report(&before, &image, self.node.id) {
                self.step_lifecycle(lifecycle::Event::HeartbeatNeeded);
            }
        }
    }

    pub(super) fn on_metadata_message(&mut self, key: StreamKey, message: StreamMessage) {
        let Some((_, stream)) = self.metadata.stream.filter(|(open, _)| *open == key) else {
            return;
        };
        self.step_loader(match message {
            StreamMessage::Hello(lineage) => Event::Hello {
                stream,
                cluster_id: CLUSTER.to_owned(),
                lineage,
            },
            StreamMessage::Snapshot(chunk) => Event::Snapshot {
                stream,
                chunk: *chunk,
            },
            StreamMessage::Batch(batch) => Event::Batch {
                stream,
                batch: (*batch).clone(),
            },
            StreamMessage::Progress {
                committed_end,
                term,
                active,
            } => Event::Progress {
                stream,
                committed_end,
                term,
                active,
            },
            other => unreachable!("a controller never sends {other:?} with the metadata"),
        });
    }

    pub(super) fn on_metadata_closed(&mut self, key: StreamKey) {
        if let Some((_, stream)) = self.metadata.stream.take_if(|(open, _)| *open == key) {
            self.step_loader(Event::Closed { stream });
        }
    }
}
