//! The end of a run: all faults heal, the cluster must converge within a bound, and the whole history is checked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::produce::Acks;
use controller_core::driver::event::Entry;
use ids::{BrokerId, Offset, PartitionId};
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use oracle::{AnomalyClass, History, Outcome, Partition, Read, Send};
use remote_log::keys;

use super::{World, WorldEvent};
use crate::broker::Broker;
use crate::client::{self, ProducerKind};
use crate::message::NodeId;
use crate::network::LinkProfile;
use crate::node::{ClientCommand, Input};
use crate::observation::Observation;
use crate::setup;
use crate::streams::Address;

/// Interval between convergence checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The reader that reads everything in the end.
const LAST_READER: oracle::Reader = oracle::Reader(9999);

/// Records may be missing from a compacted partition. The `LatestValueRetained` invariant checks which ones.
const ALLOWED_BY_COMPACTION: [AnomalyClass; 4] = [
    AnomalyClass::Gap,
    AnomalyClass::Hole,
    AnomalyClass::Skipped,
    AnomalyClass::TornBatch,
];

/// An unclean election loses records, and gives their offsets to others.
const ALLOWED_BY_UNCLEAN_ELECTION: [AnomalyClass; 3] = [
    AnomalyClass::Lost,
    AnomalyClass::Moved,
    AnomalyClass::AcknowledgedOutOfOrder,
];

impl World {
    pub(super) fn heal(&mut self) {
        self.healed = true;
        self.log_trace("everything heals".to_owned());
        self.network.unblock_all();
        self.network.link_profile = LinkProfile::RELIABLE;
        let deliveries = self.streams.resume(self.now, &mut self.network);
        self.schedule_deliveries(deliveries);
        self.refuse_until = Duration::ZERO;
        self.repair_disks();
        self.tiering.store.damaged.clear();
        self.tiering.wal_backlog = self.time_to_delete_wal_objects();
        let mut down = Vec::new();
        for (id, slot) in &mut self.controllers {
            if slot.process.is_none() {
                down.push(NodeId::Controller(*id));
            }
        }
        for (id, slot) in &mut self.brokers {
            match &mut slot.process {
                None => down.push(NodeId::Broker(*id)),
                Some(process) => process.disk_delay = Duration::ZERO,
            }
        }
        for node in down {
            self.queue.schedule(self.now, WorldEvent::Restart(node));
        }
        for id in self.brokers.keys().copied().collect::<Vec<_>>() {
            self.cancel_repair_crash(id);
        }
        let ids: Vec<u32> = self
            .producers
            .keys()
            .chain(self.consumers.keys())
            .chain(self.members.keys())
            .chain(self.txn_clients.keys())
            .copied()
            .collect();
        for id in ids {
            let to = Address {
                node: NodeId::Client(id),
                boot: 0,
            };
            self.queue.schedule(
                self.now + Duration::from_secs(2),
                WorldEvent::Input(to, Input::Client(ClientCommand::Settle)),
            );
        }
        self.queue
            .schedule(self.now + Duration::from_secs(3), WorldEvent::CheckConvergence);
    }

    /// Returns the longest time that a healthy store takes to list and delete the WAL objects that it has now.
    fn time_to_delete_wal_objects(&self) -> Duration {
        let Some(tiering) = self.plan.tiering else {
            return Duration::ZERO;
        };
        let objects = self.tiering.store.bucket.keys_under(keys::WAL).count();
        let pages = (objects / tiering.settings.request_keys) as u32;
        let round_trip = 2 * tiering.latency_max;
        2 * pages * round_trip
    }

    pub(super) fn check_convergence(&mut self) {
        self.restart_for_failed_dirs();
        self.resume_retention();
        self.rebuild_manifests();
        self.elect_after_lost_disks();
        let mut brokers = self.brokers.values().filter_map(|slot| slot.process.as_ref());
        let missing = brokers
            .find_map(|broker| broker.watcher.failed_takeover())
            .or_else(|| self.unconverged());
        let has_orphan = || {
            self.tiering
                .store
                .bucket
                .find_orphan(&self.latest_image)
                .is_some()
        };
        let deadline = self.plan.safety + self.plan.converge_max;
        let is_waiting = match missing {
            Some(_) => self.now < deadline,
            None => self.now < deadline + self.tiering.wal_backlog && has_orphan(),
        };
        if is_waiting {
            return self
                .queue
                .schedule(self.now + CHECK_INTERVAL, WorldEvent::CheckConvergence);
        }
        match missing {
            None => self.finish(),
            Some(missing) => self.record_violation("convergence after healing", missing),
        }
    }

    /// Describes something that has not converged yet.
    fn unconverged(&self) -> Option<String> {
        let Some(active) = self.active() else {
            return Some("no controller is active".to_owned());
        };
        let image = self.controllers[&active].process.as_ref()?.image();
        if let Some((id, _)) = self.controllers.iter().find(|(_, slot)| {
            slot.process
                .as_ref()
                .is_none_or(|p| p.image().next_offset.0 + 20 < image.next_offset.0)
        }) {
            return Some(format!("controller {id} is behind or down"));
        }
        for (id, slot) in &self.brokers {
            let Some(process) = &slot.process else {
                return Some(format!("broker {id} is down"));
            };
            let existing = image.brokers.get(&BrokerId(*id));
            if existing.is_none_or(|existing| existing.fenced || Some(existing.epoch) != process.epoch()) {
                return Some(format!("broker {id} is fenced: {:?}", process.phase()));
            }
        }
        if image.rollback.is_retention_paused() {
            return Some("retention is paused".to_owned());
        }
        let mut indexes = 0..setup::topics(&self.plan).len();
        if let Some(topic_index) = indexes.find(|topic_index| !self.topics_created.contains(topic_index)) {
            return Some(format!("topic {topic_index} is not created"));
        }
        for topic in image.topics.values() {
            for (index, state) in &topic.partitions {
                let partition = PartitionId {
                    topic: topic.id,
                    index: *index,
                };
                let name = format!("{}-{index}", topic.name);
                let Some(leader) = state.leader else {
                    return Some(format!("{name} has no leader: {state:?}"));
                };
                if state.isr.len() != state.replicas.len() || state.is_reassigning() {
                    return Some(format!("{name} has too few in-sync replicas: {state:?}"));
                }
                if let Some(lag) = self.lag(partition, leader, &state.replicas) {
                    return Some(format!("{name}: {lag}"));
                }
            }
        }
        for (id, slot) in &self.brokers {
            let hosted = slot.process.iter().flat_map(Broker::partitions);
            for (partition, ..) in hosted {
                let state = image.partition(partition);
                if state.is_none_or(|state| !state.replicas.contains(&BrokerId(*id))) {
                    return Some(format!("broker {id} still hosts {partition}"));
                }
            }
        }
        self.lagging_client(image)
            .or_else(|| self.lagging_mirror(image))
            .or_else(|| self.lagging_remote_log())
            .or_else(|| self.unrepaired_replica())
    }

    fn lagging_client(&self, image: &Image) -> Option<String> {
        let behind = self.lagging_consumer(image).or_else(|| self.unsettled_group());
        if let Some(behind) = behind
            .or_else(|| self.lagging_txn_client(image))
            .or_else(|| self.lagging_share_group(image))
            .or_else(|| self.unsettled_streams_group(image))
        {
            return Some(behind);
        }
        let open = self
            .producers
            .iter()
            .find(|(_, slot)| slot.process.as_ref().is_some_and(|p| !p.is_settled()));
        open.map(|(id, _)| format!("client {id} has batches without an outcome"))
    }

    /// Describes a consumer that has not read to the end.
    fn lagging_consumer(&self, image: &Image) -> Option<String> {
        for (id, slot) in &self.consumers {
            let reader = slot.process.as_ref()?;
            for partition in self.live_partitions() {
                let leader = image.partition(partition)?.leader?;
                let process = self.brokers.get(&leader.0)?.process.as_ref()?;
                let (_, _, log) = process.partitions().find(|(id, ..)| *id == partition)?;
                let next = reader.position(partition);
                let end = log.bounds().high_watermark;
                if next.0 < end.0 {
                    return Some(format!("client {id} has read {partition} up to {next} of {end}"));
                }
            }
        }
        None
    }

    fn lag(&self, partition: PartitionId, leader: BrokerId, replicas: &[BrokerId]) -> Option<String> {
        let bounds = |broker: &BrokerId| {
            let process = self.brokers.get(&broker.0)?.process.as_ref()?;
            let (_, _, log) = process.partitions().find(|(id, ..)| *id == partition)?;
            Some(log.bounds())
        };
        let Some(leader_bounds) = bounds(&leader) else {
            return Some(format!("broker {leader} has no log"));
        };
        if leader_bounds.high_watermark != leader_bounds.log_end {
            return Some(format!(
                "the leader's high watermark is {} of {}",
                leader_bounds.high_watermark, leader_bounds.log_end
            ));
        }
        let behind = replicas.iter().find(|replica| {
            bounds(replica).is_none_or(|existing| {
                existing.log_end != leader_bounds.log_end || existing.high_watermark != leader_bounds.log_end
            })
        });
        behind.map(|replica| format!("broker {replica} is behind: {:?}", bounds(replica)))
    }

    fn finish(&mut self) {
        let Some(active) = self.active() else { return };
        let Some(image) = self.controllers[&active]
            .process
            .as_ref()
            .map(|p| Arc::clone(p.image()))
        else {
            return;
        };
        let replayed = match self.replay_log(&image) {
            Ok(replayed) => Arc::new(replayed),
            Err(reason) => return self.record_violation("replay of the log is the image [R5.50]", reason),
        };
        let live: BTreeSet<BrokerId> = image
            .brokers
            .iter()
            .filter(|(_, broker)| broker.is_active())
            .map(|(id, _)| *id)
            .collect();
        self.finish_loss_witnesses();
        self.observe(&Observation::Converged {
            live,
            image,
            replayed,
        });
        self.report_replica_files();
        self.finish_txn_clients();
        self.finish_share_group();
        self.finish_mirror();
        let processes = self.brokers.values().filter_map(|slot| slot.process.as_ref());
        let kept = processes.flat_map(|process| {
            process
                .partitions()
                .filter_map(|(id, ..)| process.compacted_log(id))
        });
        for observation in kept.collect::<Vec<_>>() {
            self.observe(&observation);
        }
        if let Some(details) = self.diverged_from_remote_log() {
            self.record_violation("replicas agree with the remote log", details);
        }
        if let Some(details) = self.lost_by_restore() {
            self.record_violation("a restore keeps the remote log", details);
        }
        if !self.unclean_elections.is_empty()
            && self.plan.tiering.is_none()
            && let Some(partition) = self.diverged(&self.latest_image)
        {
            self.record_violation("replicas agree after unclean elections", partition);
        }
        self.run_oracle();
    }

    fn run_oracle(&mut self) {
        let [verdict, deleted_verdict, mut compacted_verdict] =
            self.histories().map(|history| oracle::check(&history));
        compacted_verdict
            .anomalies
            .retain(|anomaly| !ALLOWED_BY_COMPACTION.contains(&anomaly.class));
        self.stats.acknowledged =
            verdict.acknowledged + deleted_verdict.acknowledged + compacted_verdict.acknowledged;
        let anomalies: Vec<String> = verdict
            .anomalies
            .iter()
            .chain(&deleted_verdict.anomalies)
            .chain(&compacted_verdict.anomalies)
            .filter(|anomaly| anomaly.class != AnomalyClass::ProvesNothing)
            .filter(|anomaly| {
                self.unclean_elections.is_empty() || !ALLOWED_BY_UNCLEAN_ELECTION.contains(&anomaly.class)
            })
            .map(|anomaly| format!("{:?} × {}: {}", anomaly.class, anomaly.count, anomaly.example))
            .collect();
        if !anomalies.is_empty() {
            self.record_violation("the oracle", anomalies.join("; "));
        }
        self.digest
            .update(format!("{verdict}{deleted_verdict}").as_bytes());
        self.verdict = Some(verdict);
        self.done = true;
    }

    /// Replays the committed log from the start, up to the offset of an image.
    fn replay_log(&self, up_to: &Image) -> Result<Image, String> {
        let mut image = Image::default();
        for entry in self.quorum.committed() {
            let Entry::Batch(bytes) = &entry.entry else {
                continue;
            };
            if up_to.next_offset <= image.next_offset {
                break;
            }
            let batch = MetadataBatch::decode(bytes).map_err(|error| error.to_string())?;
            image
                .apply(&batch, entry.term)
                .map_err(|error| error.to_string())?;
        }
        Ok(image)
    }

    /// Returns the client histories of live, deleted and compacted partitions. The last two cannot be read in full at
    /// the end, so they have no complete reader and no loss check.
    fn histories(&self) -> [History; 3] {
        let mut numbers = PartitionNumbers::default();
        for partition in &self.compacted {
            numbers.assign(*partition, 2);
        }
        for partition in self.live_partitions() {
            numbers.assign(partition, 0);
        }
        let mut histories = <[History; 3]>::default();
        for (id, slot) in &self.producers {
            let Some(producer) = &slot.process else { continue };
            for sent in &producer.sent {
                let (history_index, partition) = numbers.number_for(sent.partition);
                let number = id * 1000 + sent.generation;
                if producer.kind() == ProducerKind::NonIdempotent {
                    histories[history_index].non_idempotent.insert(number);
                }
                // Only the leader had such a record. `AcknowledgementsAreTrue` checks its offset.
                let may_be_lost =
                    producer.acks == Acks::Leader && !self.latest_image.is_diskless(sent.partition.topic);
                let outcome = match sent.outcome {
                    Outcome::Acknowledged(_) if may_be_lost => Outcome::Unknown,
                    outcome => outcome,
                };
                histories[history_index].sends.push(Send {
                    producer: number,
                    partition,
                    payload: sent.payload.clone(),
                    batch: Some(sent.batch),
                    outcome,
                });
            }
        }
        let mut read = |reader: oracle::Reader, seen: &client::ConsumedRecord| {
            let (history_index, partition) = numbers.number_for(seen.partition);
            histories[history_index].reads.push(Read {
                reader,
                partition,
                offset: seen.offset,
                payload: seen.payload.clone(),
            });
        };
        for (id, slot) in &self.consumers {
            let seen = slot
                .process
                .iter()
                .flat_map(|reader| self.consumed_or_deleted(reader));
            seen.for_each(|seen| read(oracle::Reader(*id), &seen));
        }
        for partition in self.live_partitions() {
            self.read_committed_log(partition)
                .iter()
                .for_each(|seen| read(LAST_READER, seen));
        }
        histories[0].complete.insert(LAST_READER);
        histories[0].settled = self.consumers.keys().map(|id| oracle::Reader(*id)).collect();
        histories
    }

    /// The partitions that clients read and write.
    pub(super) fn live_partitions(&self) -> Vec<PartitionId> {
        let topics = self
            .latest_image
            .topics
            .values()
            .filter(|topic| setup::is_plain(&topic.name));
        let partitions = topics.flat_map(|topic| {
            let topic_id = topic.id;
            topic.partitions.keys().map(move |index| PartitionId {
                topic: topic_id,
                index: *index,
            })
        });
        partitions.collect()
    }

    /// Everything that a consumer can read of a partition at its leader, after the records that retention has deleted.
    fn read_committed_log(&self, partition: PartitionId) -> Vec<client::ConsumedRecord> {
        let start = self.retained_from(partition);
        let mut seen: Vec<_> = self.deleted_records(partition, Offset::ZERO..start).collect();
        let leader = self
            .latest_image
            .partition(partition)
            .and_then(|state| state.leader);
        let process = leader.and_then(|leader| self.brokers.get(&leader.0)?.process.as_ref());
        let hosted = process.and_then(|process| process.partitions().find(|(id, ..)| *id == partition));
        let Some((_, _, log)) = hosted else { return seen };
        for batch in self.served_batches(partition, log) {
            seen.extend(client::decode_records(partition, start, batch.bytes).0);
        }
        seen
    }
}

/// The number of each partition, and its history: live (0), deleted (1) or compacted (2).
#[derive(Default)]
struct PartitionNumbers(BTreeMap<PartitionId, (usize, Partition)>);

impl PartitionNumbers {
    fn assign(&mut self, partition: PartitionId, history_index: usize) -> (usize, Partition) {
        let next = Partition(u32::try_from(self.0.len()).expect("few"));
        *self.0.entry(partition).or_insert((history_index, next))
    }

    fn number_for(&mut self, partition: PartitionId) -> (usize, Partition) {
        self.assign(partition, 1)
    }
}
