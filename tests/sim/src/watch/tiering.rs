//! Observes the leaders of remote logs, and the deletions from tiered and diskless replicas.

use broker_partitions::lane::Lane;
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use ids::{Offset, PartitionId};
use local_log::RetentionLimits;
use metadata::image::Image;
use remote_log::{LeaderStep, LeaderTask, TopicPolicy};

use super::watcher::Watcher;
use crate::coverage::Mark;
use crate::observation::Observation;
use crate::store::{RetentionCheck, TieringEvent};

impl Watcher {
    pub(super) fn on_leader_step(&self, partition: PartitionId, step: &LeaderStep) {
        self.note_leader_step(partition, step);
        match step {
            LeaderStep::Commit(change) => {
                self.report_retention_check(partition, &self.image());
                self.ports
                    .observe(Observation::Tiering(TieringEvent::CommitRequested(*change)));
            }
            LeaderStep::Read(_) => self.ports.mark(Mark::MergedFromLocalLog),
            LeaderStep::ReadProducers(_) => self.ports.mark(Mark::ProducersKept),
            LeaderStep::Restart(_) => self.ports.mark(Mark::LeaderRestartedFromRemote),
            LeaderStep::Evict => self.ports.mark(Mark::RemoteLogCompacted),
            LeaderStep::RestoreEpochs(_) => self.ports.mark(Mark::RemoteEpochsRestored),
            _ => {}
        }
    }

    /// Reports the state of a replica at a time when it may apply the total retention. The limits are those of
    /// `configured_by`, because a lane gets a new image later than the rest of its broker.
    pub(super) fn report_retention_check(&self, partition: PartitionId, configured_by: &Image) {
        let node = self.node();
        let Some(handle) = node.partitions.get(partition) else {
            return;
        };
        if !self.is_trimmed(partition) {
            return;
        }
        let image = self.image();
        let config = node.topics.log_config(configured_by, partition.topic);
        let bounds = handle.log.bounds();
        // Remote records are committed, even if a restarted replica has not learned that from its followers yet.
        let high_watermark = bounds
            .high_watermark
            .max(image.remote.log(partition).end.min(bounds.log_end));
        let check = RetentionCheck {
            partition,
            limits: RetentionLimits {
                bytes: config.retention_bytes,
                ms: config.retention_ms,
            },
            high_watermark,
            uncommitted_bytes: handle
                .log
                .tail(high_watermark)
                .map_or(handle.log.size_bytes(), |tail| tail.size_bytes),
            wall_ms: node.clock.wall().0,
        };
        self.ports
            .observe(Observation::Tiering(TieringEvent::RetentionChecked(check)));
    }

    /// Reports the replicas of a lane whose log start offset or local start has changed.
    pub fn report_log_starts(&self, lane: &Lane) {
        let image = self.image();
        let mut state = self.state.lock();
        for local in lane.partitions() {
            let partition = local.replica().partition();
            // The retention of a deleted topic is unknown, and applies until the lane deletes the log.
            if !image.topics.contains_key(&partition.topic) {
                continue;
            }
            let Some(watched) = state
                .replicas
                .get_mut(&partition)
                .filter(|watched| watched.is_trimmed)
            else {
                continue;
            };
            let log_start = local.log().log_start();
            let local_start = local.log().view().local_start();
            if watched.starts.replace((log_start, local_start)) != Some((log_start, local_start)) {
                let broker = self.ports.incarnation.broker;
                self.ports.observe(Observation::Tiering(TieringEvent::StartMoved {
                    broker,
                    partition,
                    log_start,
                    local_start,
                }));
            }
        }
    }

    /// Returns the partitions whose leader cannot recover its remote log, each with its local start.
    #[must_use]
    pub fn blocked_recoveries(&self) -> Vec<(PartitionId, Offset)> {
        let image = self.image();
        let mut handles = self.node().partitions.all();
        handles.retain(|handle| {
            handle.remote.leader.lock().blocked_by.is_some() && image.is_remote_log_stale(handle.id)
        });
        handles
            .iter()
            .map(|handle| (handle.id, handle.log.local_start()))
            .collect()
    }

    /// Describes work that this broker has yet to do as a leader.
    #[must_use]
    pub fn unfinished_tiering(&self) -> Option<String> {
        let node = self.node();
        let lagging = node
            .partitions
            .all()
            .into_iter()
            .find(|handle| is_unfinished(&node, handle))?;
        let mut description = format!(
            "the remote log of {} lags behind {:?}",
            lagging.id,
            lagging.log.bounds()
        );
        if let Some(object) = &lagging.remote.leader.lock().blocked_by {
            description += &format!(": {object}");
        }
        Some(description)
    }

    /// Describes a takeover that has failed.
    #[must_use]
    pub fn failed_takeover(&self) -> Option<String> {
        let (id, reason) = self
            .node()
            .wal
            .with_status(|status| status.problems.clone())
            .pop_first()?;
        Some(format!("the takeover of {id} fails: {reason}"))
    }
}

fn is_unfinished(node: &Node, handle: &PartitionHandle) -> bool {
    let image = &node.published.load().image;
    let is_elected = image
        .partition(handle.id)
        .is_some_and(|state| state.leader == Some(node.id));
    if !is_elected || !LeaderTask::is_needed(image, handle.id) {
        return false;
    }
    let policy = TopicPolicy::from(&node.topics.settings(image, handle.id.topic));
    let uncopied = handle
        .log
        .tail(image.remote.log(handle.id).end.max(handle.log.bounds().log_start));
    let has_backlog = policy.copy_lag.is_some() && uncopied.is_ok_and(|tail| tail.closed.is_some());
    has_backlog || !handle.is_leader() || image.is_remote_log_stale(handle.id)
}
