//! Diskless topics: the faults that only they survive, and their convergence.

use std::time::Duration;

use ids::{PartitionId, TopicId};
use metadata::image::Image;
use metadata::tiering::INTERNAL_TOPICS;
use remote_log::StoreRequest;
use remote_log::keys::WAL;

use super::World;
use super::rollback::is_accepted_since;
use crate::coverage::Mark;
use crate::message::NodeId;
use crate::observation::{Incarnation, Observation};
use crate::plan::Fault;
use crate::rng::Rng;
use crate::store::StoreCall;
use crate::watch::keyed_batch;

/// The usual time for a takeover, a flush, a release, a metadata copy and a sweep.
const COLLECTION_TIME: Duration = Duration::from_secs(5);

impl World {
    /// Returns true if every topic is diskless.
    pub(super) fn needs_no_disks(&self) -> bool {
        self.plan.diskless().is_some_and(|plan| plan.is_exclusive())
    }

    pub(super) fn wipe_all(&mut self, fault: Fault) -> Option<String> {
        // Only the brokers' disks can reveal that the controllers run on restored volumes.
        if !self.needs_no_disks() || self.unaccepted_rollback.is_some() {
            return None;
        }
        self.replace_all_disks(fault);
        Some("all brokers get empty disks".to_owned())
    }

    pub(super) fn replace_all_disks(&mut self, fault: Fault) {
        let mut rng = Rng::new(fault.entropy, "wipe-all");
        for id in self.brokers.keys().copied().collect::<Vec<_>>() {
            self.crash(
                NodeId::Broker(id),
                rng.duration(Duration::ZERO, fault.duration / 2),
            );
            self.empty_disk(id);
        }
        self.coverage.hit(Mark::AllDisksWiped);
    }

    pub(super) fn pause_leader(&mut self, fault: Fault) -> Option<String> {
        let image = &self.latest_image;
        let leaders: Vec<_> = image
            .diskless_partitions()
            .filter_map(|id| image.partition(id)?.leader)
            .collect();
        let leader = (!leaders.is_empty()).then(|| *Rng::new(fault.entropy, "leader").pick(&leaders))?;
        let duration = self.plan.session_timeout + COLLECTION_TIME + fault.duration;
        self.pause(NodeId::Broker(leader.0), self.now + duration);
        Some(format!("broker {leader} is paused for {duration:?}"))
    }

    /// Records the races between the writer of a write-ahead log and its seals, before the store executes a request.
    pub(super) fn track_wal_request(&mut self, call: &StoreCall) {
        let mark = match call {
            StoreCall::Request(StoreRequest::Create { key, bytes }) if key.starts_with(WAL) => {
                let existing = self.tiering.store.bucket.objects.get(key);
                match (bytes.is_empty(), existing.map(|existing| existing.is_empty())) {
                    (true, None) => Mark::WalSealed,
                    (true, Some(false)) => Mark::WalSealRaceLost,
                    (false, Some(true)) => Mark::WalWriterFenced,
                    _ => return,
                }
            }
            StoreCall::Request(StoreRequest::Delete { keys })
                if keys.iter().any(|key| key.starts_with(WAL)) =>
            {
                Mark::WalDeleted
            }
            _ => return,
        };
        self.coverage.hit(mark);
    }

    pub(super) fn diskless_topics_missing_in(&self, image: &Image) -> Vec<TopicId> {
        let topics = self.latest_image.diskless_topics().map(|topic| topic.id);
        topics.filter(|id| !image.is_diskless(*id)).collect()
    }

    /// Only a broker that has kept running can tell that a lost topic was diskless. Otherwise its records are not promised.
    fn end_run_if_topic_is_lost(&mut self, image: &Image) {
        let is_accepted = self
            .unaccepted_rollback
            .is_some_and(|offset| is_accepted_since(image, offset));
        if is_accepted
            && !self
                .tiering
                .rolled_back_topics
                .iter()
                .all(|id| image.is_diskless(*id))
        {
            self.coverage.hit(Mark::DisklessTopicLost);
            self.log_trace("the run ends, because the configuration of a diskless topic is lost".to_owned());
            self.done = true;
        }
    }

    pub(super) fn track_diskless(&mut self, before: &Image, after: &Image) {
        self.end_run_if_topic_is_lost(after);
        for id in after.diskless_partitions() {
            let [was, is] = [before, after].map(|image| {
                image
                    .partition(id)
                    .and_then(|state| Some((state.leader?, state.leader_epoch)))
            });
            if was != is
                && let Some((leader, epoch)) = is
            {
                let topic = &after.topics[&id.topic].name;
                self.log_trace(format!(
                    "broker {leader} is elected for {id} of {topic} in epoch {epoch}"
                ));
            }
            let handover = after.wal.handovers.get(&id);
            if before.wal.handovers.get(&id) != handover {
                self.log_trace(format!("the handover of {id} is {handover:?}"));
                if after.wal.handed_over_at(id).is_some() {
                    self.coverage.hit(Mark::HandedOver);
                }
            }
            if self.compacted.contains(&id) && before.remote.log(id).manifest != after.remote.log(id).manifest
            {
                self.report_compacted_remote_log(id);
            }
        }
        for (id, wal) in after
            .wal
            .logs
            .iter()
            .filter(|(id, wal)| before.wal.logs.get(*id) != Some(*wal))
        {
            self.log_trace(format!(
                "WAL {} of broker {} starts at {}, and {} partitions must release it",
                id.opened_at,
                wal.broker,
                wal.first_live,
                wal.pending.len()
            ));
        }
    }

    fn report_compacted_remote_log(&mut self, partition: PartitionId) {
        let by = Incarnation::STORE;
        let end = self.latest_image.remote.log(partition).end;
        let batches: Vec<_> = self
            .remote_batches(partition, end)
            .iter()
            .filter_map(keyed_batch)
            .collect();
        self.observe(&Observation::CommittedKeyed {
            by,
            partition,
            batches: batches.clone(),
        });
        self.observe(&Observation::CompactedLog {
            by,
            partition,
            committed: Some(end),
            batches,
        });
    }

    /// Describes a diskless partition that still needs a write-ahead log.
    pub(super) fn unflushed_partition(&self) -> Option<String> {
        let image = &self.latest_image;
        image.diskless_partitions().find_map(|id| {
            let log = self.log_of(image.partition(id)?.leader?, id)?;
            let remote = image.remote.log(id);
            // Coordinators also write without clients.
            let is_idle = !INTERNAL_TOPICS.contains(&image.topics[&id.topic].name.as_str());
            let is_unflushed = is_idle && remote.start.max(remote.end) < log.log_end();
            (is_unflushed || image.has_pending_wals(id))
                .then(|| format!("{id} is not flushed: {:?}, {remote:?}", log.bounds()))
        })
    }
}
