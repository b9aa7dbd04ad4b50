//! Fault injection and healing.

use std::sync::Arc;
use std::time::Duration;

use controller_core::command::{Command, DeleteTopics, TopicRef};
use host::SimDisk;
use ids::BrokerId;
use metadata::image::{Image, Partition};
use metadata::snapshot::snapshot_records;

use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeRequest, OPERATOR};
use crate::node::Input;
use crate::observation::Observation;
use crate::plan::{Fault, FaultKind};
use crate::segment_files::SegmentFiles;
use crate::setup;
use crate::streams::Address;
use crate::timeline::Fact;

use super::{World, WorldEvent};

impl World {
    pub(super) fn inject_fault(&mut self, index: usize) {
        if self.healed {
            return;
        }
        let fault = self.plan.faults[index];
        if let Some(description) = self.apply_fault(fault) {
            self.stats.faults += 1;
            self.note(fault.kind.into(), None, None);
            self.log_trace(format!("fault {index}: {description}"));
            self.queue
                .schedule(self.now + fault.duration, WorldEvent::FaultEnd(index));
        }
    }

    /// Injects a fault. Returns a description if it had any effect.
    fn apply_fault(&mut self, fault: Fault) -> Option<String> {
        let broker = self.pick_broker(fault.entropy);
        let node = self.pick_node(fault.entropy);
        match fault.kind {
            FaultKind::Crash => self
                .kill(node, fault.duration)
                .then(|| format!("{node:?} is killed")),
            FaultKind::PowerLoss => self.lose_power(broker, fault),
            FaultKind::Wipe => self.wipe(broker, fault),
            FaultKind::CleanShutdown => self
                .stop(broker)
                .then(|| format!("broker {broker} starts a graceful shutdown")),
            FaultKind::Pause => Some(self.pause_for(node, fault.duration)),
            FaultKind::ClockJump => self.jump_clock_at_random(node, fault),
            FaultKind::PartitionOneWay
            | FaultKind::Isolate
            | FaultKind::PartitionControllers
            | FaultKind::PartitionBrokers
            | FaultKind::PartitionHosts
            | FaultKind::ExpireLease => self.block_links(fault),
            FaultKind::TransferLeadership => self.transfer_leadership(),
            FaultKind::RestartInPlace => self.restart_in_place(),
            FaultKind::RefuseProposals => {
                self.refuse_until = self.now + fault.duration.min(Duration::from_secs(2));
                Some("proposals are rejected".to_owned())
            }
            FaultKind::SlowDisk => self.slow_down_disk(broker, fault),
            FaultKind::FullDisk => self.fill_disk(broker, fault),
            FaultKind::RollingRestart => Some(self.rolling_restart(fault)),
            FaultKind::DeleteTopic => self.delete_topic(fault),
            FaultKind::BitRot => self.inject_bit_rot(broker, fault),
            FaultKind::RotReplicas => self.rot_replicas(fault),
            FaultKind::RepairCrash => self.plan_repair_crash(broker, fault),
            FaultKind::AlterConfigs => self.alter_configs(fault),
            FaultKind::FailedSync => self.fail_sync(broker, fault),
            FaultKind::NearlyFullDisk => self.limit_disk_space(broker, fault),
            FaultKind::BrokenDisk => self.break_disk(broker, fault),
            FaultKind::StopAll => Some(self.stop_all(fault)),
            FaultKind::PowerLossAll => self.cut_all_power(fault),
            FaultKind::CancelStuckMove => self.start_stuck_move(fault),
            FaultKind::ExcessPowerLoss => self.cut_excess_power(fault),
            FaultKind::DamageFile => self.plan_file_damage(broker, fault),
            FaultKind::LossyRecovery => self.start_lossy_recovery(fault),
            FaultKind::CrashAll => self.crash_all(broker, fault),
            FaultKind::Reassign => self.reassign(fault.entropy, |_| true),
            FaultKind::CleanerCrash => self.pause_cleaner(broker),
            FaultKind::Upgrade => Some(self.upgrade(fault)),
            FaultKind::LoseIsr => self.lose_isr(fault),
            FaultKind::BusyController => self.keep_controller_busy(fault),
            FaultKind::RestartHalf => self.restart_half(fault),
            FaultKind::Rollback => self.roll_back(fault),
            FaultKind::MoveLogs => self.move_logs(broker),
            FaultKind::MemberCrash => self.crash_member(fault),
            FaultKind::WorkerCrash => self.crash_worker(fault),
            FaultKind::ThreadCrash => self.crash_stream_thread(fault),
            FaultKind::StoreOutage | FaultKind::FlakyStore => Some(self.disturb_store(fault)),
            FaultKind::DamageObjects => self.damage_objects(fault),
            FaultKind::AlterTiering => self.disable_tiering(fault),
            FaultKind::WipeAll => self.wipe_all(fault),
            FaultKind::PauseLeader => self.pause_leader(fault),
            FaultKind::Restore => self.restore_from_store(fault),
            FaultKind::RestoreTiered => self.restore_tiered_topics(fault),
            FaultKind::NoSpaceAtSync => self.fail_sync_without_space(broker, fault),
            FaultKind::DeleteRecords => self.delete_records(fault),
            FaultKind::WriteToMirror => self.write_to_mirror(fault),
            FaultKind::LongOutage => unreachable!("the plan replaces this kind"),
            FaultKind::LoseCheckpoints => self.lose_checkpoints(broker, fault),
        }
    }

    fn pause_for(&mut self, node: NodeId, duration: Duration) -> String {
        self.pause(node, self.now + duration);
        format!("{node:?} is paused for {duration:?}")
    }

    fn jump_clock_at_random(&mut self, node: NodeId, fault: Fault) -> Option<String> {
        let jump = i64::try_from(fault.entropy % 2_400_000).ok()? - 1_200_000;
        self.jump_clock(node, jump);
        Some(format!("the wall clock of {node:?} jumps by {jump} ms"))
    }

    fn block_links(&mut self, fault: Fault) -> Option<String> {
        let links = self.affected_links(fault);
        links.iter().for_each(|(from, to)| self.network.block(*from, *to));
        (!links.is_empty()).then(|| format!("{} for {:?}: {links:?}", fault.kind.name(), fault.duration))
    }

    fn slow_down_disk(&mut self, broker: i32, fault: Fault) -> Option<String> {
        let penalty = Duration::from_millis(5 + fault.entropy % 100);
        self.brokers.get_mut(&broker)?.process.as_mut()?.disk_delay = penalty;
        Some(format!("the disk of broker {broker} is slow by {penalty:?}"))
    }

    fn fill_disk(&mut self, broker: i32, fault: Fault) -> Option<String> {
        // A broker that cannot write may exit, which a controller sees as a kill.
        if !self.may_kill(broker) {
            return None;
        }
        self.may_exit.insert((broker, Some(fault.entropy)));
        self.pick_disk(broker, fault).set_capacity(Some(0));
        Some(format!("the disk of broker {broker} is full"))
    }

    fn restart_in_place(&mut self) -> Option<String> {
        let leader = self.quorum.leader()?;
        let events = self.quorum.restart_in_place(leader, self.now);
        self.notify_controllers(events);
        Some(format!(
            "the quorum core of controller {leader} is rebuilt in place"
        ))
    }

    fn transfer_leadership(&mut self) -> Option<String> {
        let network = &self.network;
        let reach = |from, to| network.can_reach(NodeId::Controller(from), NodeId::Controller(to));
        let events = self.quorum.transfer_leadership(self.now, &reach);
        let moved = !events.is_empty();
        self.notify_controllers(events);
        moved.then(|| "the quorum's leader transfers leadership".to_owned())
    }

    pub(super) fn end_fault(&mut self, index: usize) {
        let fault = self.plan.faults[index];
        let broker = self.pick_broker(fault.entropy);
        match fault.kind {
            FaultKind::PartitionOneWay
            | FaultKind::Isolate
            | FaultKind::PartitionControllers
            | FaultKind::PartitionBrokers
            | FaultKind::PartitionHosts
            | FaultKind::ExpireLease => {
                for (from, to) in self.affected_links(fault) {
                    self.network.unblock(from, to);
                }
                let deliveries = self.streams.resume(self.now, &mut self.network);
                self.schedule_deliveries(deliveries);
            }
            FaultKind::SlowDisk => {
                if let Some(process) = self
                    .brokers
                    .get_mut(&broker)
                    .and_then(|slot| slot.process.as_mut())
                {
                    process.disk_delay = Duration::ZERO;
                }
            }
            FaultKind::FullDisk => {
                self.may_exit.remove(&(broker, Some(fault.entropy)));
                self.pick_disk(broker, fault).set_capacity(None);
                self.note_broker(Fact::SpaceFreed, broker);
            }
            FaultKind::NearlyFullDisk | FaultKind::BrokenDisk => self.repair_disk(broker, fault),
            FaultKind::Reassign if !self.healed => {
                if let Some(description) = self.reassign(!fault.entropy, Partition::is_reassigning) {
                    self.log_trace(description);
                }
            }
            FaultKind::CleanerCrash => {
                if let Some(description) = self.crash_while_cleaning(broker, fault) {
                    self.log_trace(description);
                }
            }
            FaultKind::MoveLogs => {
                if let Some(description) = self.crash_while_moving(broker, fault) {
                    self.log_trace(description);
                }
            }
            FaultKind::DamageObjects => self.tiering.store.damaged.clear(),
            FaultKind::AlterTiering => self.enable_tiering(fault),
            _ => return,
        }
        self.log_trace(format!("fault {index} is over"));
    }

    pub(super) fn pick_broker(&self, entropy: u64) -> i32 {
        let ids: Vec<i32> = self.brokers.keys().copied().collect();
        ids[usize::try_from((entropy >> 8) % ids.len() as u64).expect("few")]
    }

    /// A controller in one of three cases, else a broker.
    fn pick_node(&self, entropy: u64) -> NodeId {
        if !entropy.is_multiple_of(3) {
            return NodeId::Broker(self.pick_broker(entropy));
        }
        let ids: Vec<i32> = self.controllers.keys().copied().collect();
        NodeId::Controller(ids[usize::try_from((entropy >> 8) % ids.len() as u64).expect("few")])
    }

    fn nodes(&self) -> Vec<NodeId> {
        let controllers = self.controllers.keys().map(|id| NodeId::Controller(*id));
        controllers
            .chain(self.brokers.keys().map(|id| NodeId::Broker(*id)))
            .collect()
    }

    /// Returns the directed links that a fault blocks.
    pub(super) fn affected_links(&self, fault: Fault) -> Vec<(NodeId, NodeId)> {
        let nodes = self.nodes();
        let node = self.pick_node(fault.entropy);
        let broker = NodeId::Broker(self.pick_broker(fault.entropy));
        let both = |one: NodeId, others: Vec<NodeId>| -> Vec<(NodeId, NodeId)> {
            let others = others.into_iter().filter(|other| *other != one);
            others.flat_map(|other| [(one, other), (other, one)]).collect()
        };
        let pick = |of: &[NodeId]| of[usize::try_from((fault.entropy >> 24) % of.len() as u64).expect("few")];
        let controllers = || {
            self.controllers
                .keys()
                .map(|id| NodeId::Controller(*id))
                .collect::<Vec<_>>()
        };
        match fault.kind {
            FaultKind::PartitionOneWay => {
                let other = pick(&nodes);
                if other == node {
                    Vec::new()
                } else {
                    vec![(node, other)]
                }
            }
            FaultKind::Isolate => both(node, nodes),
            FaultKind::PartitionControllers => both(broker, controllers()),
            FaultKind::PartitionBrokers => {
                let brokers: Vec<NodeId> = self.brokers.keys().map(|id| NodeId::Broker(*id)).collect();
                both(broker, vec![pick(&brokers)])
            }
            FaultKind::PartitionHosts => self.links_between_hosts(fault.entropy),
            // Pick any controller, because the leader may change before the fault ends.
            FaultKind::ExpireLease => both(pick(&controllers()), controllers()),
            _ => Vec::new(),
        }
    }

    /// Kills a process; it comes back after a while.
    pub(super) fn crash(&mut self, node: NodeId, duration: Duration) -> bool {
        let boot = match node {
            NodeId::Controller(id) => {
                let Some(slot) = self.controllers.get_mut(&id) else {
                    return false;
                };
                let Some(process) = slot.process.take() else {
                    return false;
                };
                let image = process.image();
                let dumped = Image::from_snapshot(image.snapshot_header(), snapshot_records(image));
                if self.rng.per_mille(700)
                    && let Ok(dumped) = dumped
                {
                    self.snapshots.insert(id, (dumped, process.applied()));
                }
                self.quorum.stop(id);
                self.controllers[&id].boot
            }
            NodeId::Broker(id) => {
                let Some(slot) = self.brokers.get_mut(&id) else {
                    return false;
                };
                let Some(process) = slot.process.take() else {
                    return false;
                };
                if process.has_waiting_fetch() {
                    self.note_broker(Fact::KilledDuringFetch, id);
                }
                self.brokers[&id].boot
            }
            NodeId::Client(_) => return false,
        };
        let detection_delay = self.rng.duration(Duration::ZERO, Duration::from_millis(5));
        let deliveries = self
            .streams
            .on_process_exit(Address { node, boot }, self.now, detection_delay);
        self.schedule_deliveries(deliveries);
        self.queue
            .schedule(self.now + duration, WorldEvent::Restart(node));
        true
    }

    pub(super) fn kill(&mut self, node: NodeId, duration: Duration) -> bool {
        let NodeId::Broker(id) = node else {
            return self.crash(node, duration);
        };
        if !self.may_kill(id) || !self.crash(node, duration) {
            return false;
        }
        self.killed.insert(id, self.brokers[&id].boot);
        true
    }

    pub(super) fn lose_power(&mut self, broker: i32, fault: Fault) -> Option<String> {
        // If every batch is synced before its response, a power loss is equivalent to a kill.
        let acts_as_kill = self.plan.flush_every_batch;
        if !acts_as_kill && self.may_lose_power(broker) && self.crash(NodeId::Broker(broker), fault.duration)
        {
            self.lost_data.insert(broker, self.brokers[&broker].boot);
        } else if !self.kill(NodeId::Broker(broker), fault.duration) {
            return None;
        } else if !acts_as_kill {
            return Some(format!("broker {broker} is killed"));
        }
        self.lose_unsynced(broker, fault.entropy);
        Some(format!("broker {broker} loses power"))
    }

    fn wipe(&mut self, broker: i32, fault: Fault) -> Option<String> {
        self.note_broker(Fact::WipeAttempted, broker);
        if !self.may_lose_disk(broker) || !self.crash(NodeId::Broker(broker), fault.duration) {
            return None;
        }
        self.empty_disk(broker);
        Some(format!("broker {broker} gets an empty disk"))
    }

    /// Replaces the disks of a stopped broker with empty ones.
    pub(super) fn empty_disk(&mut self, broker: i32) {
        self.lost_data.insert(broker, self.brokers[&broker].boot);
        let disks = self.disks.get_mut(&broker).expect("each broker has some");
        disks.iter_mut().for_each(|disk| *disk = SimDisk::new());
        self.segment_files.insert(broker, SegmentFiles::new(disks));
        self.lineages.insert(broker, Default::default());
        self.timeline.brokers_without_inodes.remove(&broker);
        self.coverage.hit(Mark::DiskWiped);
        if self.corrupted.remove(&broker) {
            let broker = BrokerId(broker);
            self.observe(&Observation::DiskReplaced { broker });
        }
    }

    pub(super) fn stop(&mut self, broker: i32) -> bool {
        let up = self
            .brokers
            .get(&broker)
            .is_some_and(|slot| slot.process.is_some());
        if up && self.stopping.insert(broker) {
            self.deliver_to_node(NodeId::Broker(broker), Input::Stop);
            return true;
        }
        false
    }

    pub(super) fn pause(&mut self, node: NodeId, until: Duration) {
        match node {
            NodeId::Controller(id) => {
                if let Some(slot) = self.controllers.get_mut(&id) {
                    slot.paused_until = slot.paused_until.max(until);
                }
            }
            NodeId::Broker(id) => {
                if let Some(slot) = self.brokers.get_mut(&id) {
                    slot.paused_until = slot.paused_until.max(until);
                }
            }
            NodeId::Client(_) => {}
        }
    }

    fn jump_clock(&mut self, node: NodeId, by_ms: i64) {
        if let NodeId::Broker(id) = node
            && by_ms < 0
        {
            self.note_broker(Fact::ClockJumpedBack, id);
        }
        match node {
            NodeId::Controller(id) => {
                if let Some(slot) = self.controllers.get_mut(&id) {
                    slot.wall_offset_ms += by_ms;
                }
            }
            NodeId::Broker(id) => {
                if let Some(slot) = self.brokers.get_mut(&id) {
                    slot.wall_offset_ms += by_ms;
                }
            }
            NodeId::Client(_) => {}
        }
    }

    /// Creates a topic, retrying until it exists.
    pub(super) fn create_topic(&mut self, index: usize) {
        let name = setup::topic_name(&self.plan, index);
        let active = self.active();
        let image = active
            .and_then(|id| self.controllers[&id].process.as_ref())
            .map(|p| Arc::clone(p.image()));
        let Some((active, image)) = active.zip(image) else {
            return self.queue.schedule(
                self.now + Duration::from_millis(300),
                WorldEvent::CreateTopic(index),
            );
        };
        if image.topic_by_name(&name).is_some() {
            self.topics_created.insert(index);
            return;
        }
        let usable = image.brokers.values().filter(|broker| broker.is_active()).count();
        if self.plan.replication <= usable {
            let request = setup::create_topic_request(&self.plan, index, self.rng.next_u128());
            self.send_command(active, Command::CreateTopics(request));
        }
        self.queue.schedule(
            self.now + Duration::from_millis(300),
            WorldEvent::CreateTopic(index),
        );
    }

    /// Sends an operator command to a controller without waiting for the reply.
    pub(super) fn send_command(&mut self, controller: i32, command: Command) {
        let request = NodeRequest::Command(Box::new(command), None);
        self.send_request(NodeId::Controller(controller), request);
    }

    pub(super) fn send_request(&mut self, to: NodeId, request: NodeRequest) {
        let call = CallKey {
            caller: OPERATOR,
            number: self.stats.events,
        };
        self.deliver_to_node(to, Input::Request(call, request));
    }

    /// Deletes a topic, without retries, and recreates it after a while.
    pub(super) fn delete_topic(&mut self, fault: Fault) -> Option<String> {
        let count = self.plan.topics.len() as u64;
        let index = usize::try_from((fault.entropy >> 8) % count).expect("few");
        let active = self.active()?;
        // The acceptance would adopt the topic again, without the records of the replicas that have deleted it.
        if self.unaccepted_rollback.is_some() || !self.topics_created.remove(&index) {
            return None;
        }
        let name = format!("topic-{index}");
        let command = Command::DeleteTopics(DeleteTopics {
            topics: vec![TopicRef::Name(name.clone())],
            timeout_ms: 5000,
            strict_quota: false,
        });
        self.send_command(active, command);
        self.queue
            .schedule(self.now + fault.duration, WorldEvent::CreateTopic(index));
        Some(format!("{name} is deleted"))
    }

    /// The active controller of the highest term.
    pub(super) fn active(&self) -> Option<i32> {
        let active = self.controllers.iter().filter_map(|(id, slot)| {
            let term = slot.process.as_ref()?.active_in()?;
            Some((term, *id))
        });
        active.max().map(|(_, id)| id)
    }

    /// Updates the world's own state from an observation.
    pub(super) fn track(&mut self, observation: &Observation) {
        self.track_loss_witnesses(observation);
        match observation {
            Observation::Committed { image, .. } => self.track_image(image),
            Observation::BrokerFenced(expired) => self.track_fenced(expired),
            Observation::UncleanElection(election) => self.track_election(election),
            Observation::Tiering(event) => self.track_tiering(event),
            Observation::Appended { .. } => self.appended_at = self.now,
            Observation::CommittedBatches {
                partition, batches, ..
            } => self.track_committed(*partition, batches),
            Observation::CommittedKeyed { partition, .. } => {
                self.compacted.insert(*partition);
            }
            Observation::OffsetAppended { by, commit, .. } => {
                self.offset_writers.insert(commit.clone(), by.broker);
            }
            Observation::OffsetFetched {
                by,
                commit: Some(commit),
                ..
            } if self
                .offset_writers
                .get(commit)
                .is_some_and(|other| *other != by.broker) =>
            {
                self.coverage.hit(Mark::OffsetReadBackElsewhere);
            }
            _ => {}
        }
    }

    fn track_image(&mut self, image: &Arc<Image>) {
        if image.next_offset <= self.latest_image.next_offset {
            return;
        }
        let before = std::mem::replace(&mut self.latest_image, Arc::clone(image));
        self.clear_recovered(image);
        self.note_image(&before, image);
        self.track_levels(&before, image);
        self.track_adoption(&before, image);
        self.track_unclean(&before, image);
        self.track_removed_replicas(&before, image);
        self.track_recopies(&before, image);
        self.track_pointers(&before, image);
        self.track_diskless(&before, image);
        self.end_run_if_uncopied_batch_is_lost(image);
        if before
            .topics
            .keys()
            .any(|topic| !image.topics.contains_key(topic))
        {
            self.coverage.hit(Mark::TopicDeleted);
        }
        if setup::min_isr_altered(&before, image) {
            self.coverage.hit(Mark::MinIsrAltered);
        }
        for topic in image.topics.values() {
            for (index, state) in &topic.partitions {
                if state.leader.is_none() {
                    self.coverage.hit(Mark::Leaderless);
                }
                let was = before
                    .topics
                    .get(&topic.id)
                    .and_then(|topic| topic.partitions.get(index));
                if let Some(new) = was.and_then(|was| was.adding_replicas.first())
                    && !state.is_reassigning()
                {
                    self.coverage.hit(if state.replicas.contains(new) {
                        Mark::Reassigned
                    } else {
                        Mark::ReassignmentCancelled
                    });
                }
                if let (Some(was), Some(leader)) = (was, state.leader)
                    && was.elr.contains(&leader)
                {
                    self.coverage.hit(Mark::ElectedFromElr);
                }
                if state.leader.is_some()
                    && was.is_some_and(|was| was.leader.is_none() && was.last_known_elr.len() > 1)
                {
                    self.coverage.hit(Mark::ElectedAfterCrashes);
                }
            }
        }
    }

    /// Treats a broker that lost data as recovered once its new process is in every ISR.
    fn clear_recovered(&mut self, image: &Image) {
        let mut lost_data = std::mem::take(&mut self.lost_data);
        let mut killed = std::mem::take(&mut self.killed);
        let is_missing =
            |id: &i32, boot: &mut u32| self.brokers[id].boot <= *boot || !self.is_in_every_isr(*id, image);
        lost_data.retain(|id, boot| self.corrupted.contains(id) || is_missing(id, boot));
        killed.retain(is_missing);
        self.lost_data = lost_data;
        self.killed = killed;
    }

    /// Returns true if the running process of a broker is unfenced, and in the ISR of all its partitions.
    pub(super) fn is_in_every_isr(&self, id: i32, image: &Image) -> bool {
        let broker = BrokerId(id);
        let Some(process) = &self.brokers[&id].process else {
            return false;
        };
        let registered = image.brokers.get(&broker);
        let mut states = image.topics.values().flat_map(|topic| topic.partitions.values());
        registered.is_some_and(|existing| Some(existing.epoch) == process.epoch() && !existing.fenced)
            && states.all(|state| !state.replicas.contains(&broker) || state.isr.contains(&broker))
    }
}
