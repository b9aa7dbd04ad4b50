//! Metadata loading: executes the effects of [`broker_core::metadata_loader`] and [`broker_core::replica_changes`].

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use broker_core::lifecycle;
use broker_core::metadata_loader::{Effect, Event};
use broker_core::replica::MinIsr;
use broker_core::replica_changes::{self, ReplicaChange};
use ids::MetadataOffset;
use metadata::image::Image;

use super::{Broker, CLUSTER, Task};
use crate::controller;
use crate::message::{StreamKey, StreamMessage, StreamPurpose};
use crate::node::{Output, SimTime};
use crate::observation::Observation;

/// Maximum time that a lane takes to apply a change.
const LANE_DELAY_MAX: Duration = Duration::from_millis(3);

impl Broker {
    pub(super) fn step_loader(&mut self, at: SimTime, event: Event, out: &mut Vec<Output>) {
        let now = self.now(at);
        for effect in self.loader.step(event, now) {
            match effect {
                Effect::Open {
                    stream,
                    next_offset,
                    last_term,
                } => {
                    let controllers = &self.config.controllers;
                    let to = controllers[self.next_loader_target % controllers.len()];
                    self.next_loader_target += 1;
                    let key = self.new_stream_key();
                    self.metadata_stream = Some((key, stream));
                    let stored = self.config.lineage.get().lineage;
                    let last = stored
                        .terms
                        .starts()
                        .last()
                        .filter(|_| self.config.checks_lineage);
                    let purpose = StreamPurpose::Metadata {
                        followed: last.map(|last| (stored.next_offset, *last)),
                        next_offset,
                        last_term,
                    };
                    out.push(Output::Open(key, controller::node(to), purpose));
                }
                Effect::Close { .. } => {
                    if let Some((key, _)) = self.metadata_stream.take() {
                        out.push(Output::Close(key));
                    }
                }
                Effect::ClusterIdLearned(_) => {}
                Effect::Publish { before, after } => self.publish(at, &before, &after, out),
                Effect::Applied(below) => self.on_applied(at, below, out),
                Effect::ActiveController(active) => self.active = Some(active),
                Effect::ActiveControllerChanged(active) if self.config.is_witness => {
                    self.step_lifecycle(at, lifecycle::Event::ActiveControllerChanged(active), out);
                }
                Effect::ActiveControllerChanged(_) => {}
                Effect::LineageDiffers { current: existing } => {
                    self.alarm(format!("the lineage differs from {existing:?}"), out);
                }
                Effect::Stop(fault) => self.alarm(format!("following ended: {fault}"), out),
            }
        }
    }

    fn on_applied(&mut self, at: SimTime, below: MetadataOffset, out: &mut Vec<Output>) {
        let lanes = self.lanes.iter().map(|image| image.next_offset).collect();
        out.push(Output::Observe(Observation::Applied {
            by: self.incarnation,
            below,
            lanes,
        }));
        let oldest = self
            .lanes
            .iter()
            .min_by_key(|image| image.next_offset)
            .expect("there are lanes");
        let before = std::mem::replace(&mut self.applied, Arc::clone(oldest));
        self.step_lifecycle(at, lifecycle::Event::Applied(below), out);
        self.notify_coordinators(at);
        if broker_core::log_reports::needs_immediate_report(&before, &self.applied, self.config.me) {
            self.step_lifecycle(at, lifecycle::Event::HeartbeatNeeded, out);
        }
        if lifecycle::is_peer_shutting_down(&self.lanes[0], self.config.me) {
            self.step_lifecycle(at, lifecycle::Event::PeerShuttingDown, out);
        }
    }

    fn publish(&mut self, at: SimTime, before: &Arc<Image>, after: &Arc<Image>, out: &mut Vec<Output>) {
        if before.next_offset == MetadataOffset(0) {
            self.step_lifecycle(at, lifecycle::Event::MetadataPublished, out);
            self.rename_strays(after, out);
        }
        self.config.lineage.advance(after);
        out.push(Output::Observe(Observation::Published {
            by: self.incarnation,
            image: Arc::clone(after),
        }));
        for lane in 0..self.lanes.len() {
            let due =
                self.lanes_free_at[lane].max(at.elapsed) + self.rng.duration(Duration::ZERO, LANE_DELAY_MAX);
            self.lanes_free_at[lane] = due;
            self.tasks.schedule(due, Task::Lane(lane, Arc::clone(after)));
        }
        if self.config.is_witness {
            self.witness.update_neighbours(after);
        }
        self.retry_held(at, out);
    }

    pub(super) fn apply_to_lane(
        &mut self,
        at: SimTime,
        lane: usize,
        image: Arc<Image>,
        out: &mut Vec<Output>,
    ) {
        let count = NonZeroUsize::new(self.lanes.len()).expect("there are lanes");
        let changes = replica_changes::replica_changes(&self.lanes[lane], &image, self.config.me, MinIsr(1));
        for change in changes {
            if replica_changes::lane_for(change.partition(), count) == lane {
                self.apply_change(at, change, &image, out);
            }
            if self.stopped {
                return;
            }
        }
        let next_offset = image.next_offset;
        self.lanes[lane] = image;
        self.step_loader(at, Event::LaneApplied { lane, next_offset }, out);
    }

    fn apply_change(
        &mut self,
        at: SimTime,
        change: ReplicaChange,
        image: &Arc<Image>,
        out: &mut Vec<Output>,
    ) {
        let partition = change.partition();
        match change {
            ReplicaChange::Delete(_) | ReplicaChange::Stop(_) => self.delete(at, partition, out),
            ReplicaChange::Create(assignment)
            | ReplicaChange::MakeLeader(assignment)
            | ReplicaChange::MakeFollower(assignment)
            | ReplicaChange::Update(assignment) => self.apply_assignment(at, assignment, image, out),
            ReplicaChange::Reconfigure(_) => match self.unopened.get_mut(&partition) {
                Some((_, pending_image)) => *pending_image = Arc::clone(image),
                None => {
                    self.configure(at, partition, image, out);
                    self.retry_deferred_leadership(at, partition, image, out);
                }
            },
        }
    }

    pub(super) fn on_message(
        &mut self,
        at: SimTime,
        key: StreamKey,
        message: StreamMessage,
        out: &mut Vec<Output>,
    ) {
        if self.session == Some(key) {
            self.on_session_message(at, message, out);
        } else if let Some((existing, stream)) = self.metadata_stream
            && existing == key
        {
            let event = match message {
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
                other => unreachable!("a controller never says {other:?} to followers"),
            };
            self.step_loader(at, event, out);
        } else if let StreamMessage::Request(request) = message {
            self.on_client_request(at, key, request, out);
        }
    }
}
