//! Outbound requests: follower fetches, ISR changes and producer ID blocks.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_core::offsets::EpochEndOffset;
use broker_core::producer_ids::ProducerIdsBlock;
use broker_core::replica::{AlterPartitionResult, IsrProposal, IsrRefusal, LeaderAndIsr};
use broker_core::replica_fetcher::{Effect, FetchAction, FetchRequestId, PartitionError, PartitionResponse};
use bytes::Bytes;
use controller_core::command::{
    AlterPartition, AlterPartitionEntry, Command, IsrMember, PartitionOutcome, Reply,
};
use controller_core::refusal::Refusal;
use ids::{BrokerId, LeaderEpoch, Moment, PartitionId};
use metadata::record::LeaderRecovery;

use super::Broker;
use super::pending::InFlight;
use crate::controller;
use crate::coverage::Mark;
use crate::message::{CallKey, FollowerResponse, NodeId, NodeRequest, NodeResponse};
use crate::node::{Output, SimTime};

/// Timeout for a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

impl Broker {
    /// Sends whatever is due.
    pub(super) fn send_due(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let now = self.now(at);
        let leaders: Vec<BrokerId> = self.fetchers.keys().copied().collect();
        for leader in leaders {
            while let Some(fetcher) = self.fetchers.get_mut(&leader)
                && let FetchAction::Send(plan) = fetcher.next_action(now)
            {
                let request = NodeRequest::Fetch {
                    follower: self.config.me,
                    epoch: self.lifecycle.epoch(),
                    fetches: plan.fetches,
                };
                self.send_request(
                    NodeId::Broker(leader.0),
                    request,
                    InFlight::Fetch(leader, plan.request),
                    out,
                );
            }
        }
        self.fetchers.retain(|_, fetcher| !fetcher.is_idle());
        self.send_alter_partition(at, out);
    }

    /// Returns when [`Self::send_due`] may have more to send.
    pub(super) fn next_send_at(&self) -> Option<Moment> {
        let fetchers = self.fetchers.values().filter_map(|fetcher| {
            // Probe a clone, so that the fetcher's state does not change.
            match fetcher.clone().next_action(Moment::START) {
                FetchAction::WaitUntil(moment) => Some(moment),
                FetchAction::Send(_) | FetchAction::Wait => None,
            }
        });
        fetchers
            .chain(self.alter_partition.next_send())
            .chain(self.producer_ids.next_retry())
            .min()
    }

    pub(super) fn send_request(
        &mut self,
        to: NodeId,
        request: NodeRequest,
        pending: InFlight,
        out: &mut Vec<Output>,
    ) {
        let call = self.new_call_key();
        self.in_flight.insert(call, pending);
        out.push(Output::Request(call, to, request, REQUEST_TIMEOUT));
    }

    fn send_alter_partition(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let now = self.now(at);
        let Some(request) = self.alter_partition.next_request(now) else {
            return;
        };
        let (Some(active), Some(epoch)) = (self.active, self.lifecycle.epoch()) else {
            return self.alter_partition.on_request_failed(now);
        };
        let proposed = |proposal: &IsrProposal| AlterPartitionEntry {
            partition: proposal.partition,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            isr: proposal
                .isr
                .iter()
                .map(|member| IsrMember {
                    broker: member.broker,
                    epoch: member.epoch,
                })
                .collect(),
            recovery: LeaderRecovery::Recovered,
        };
        let command = Command::AlterPartition(AlterPartition {
            broker: self.config.me,
            epoch,
            partitions: request.iter().map(proposed).collect(),
        });
        self.send_request(
            controller::node(active),
            NodeRequest::Command(Box::new(command), Some(Box::new(self.lineage()))),
            InFlight::AlterPartition(request),
            out,
        );
    }

    pub(super) fn request_producer_ids(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let (Some(active), Some(epoch)) = (self.active, self.lifecycle.epoch()) else {
            let now = self.now(at);
            return self.producer_ids.on_request_failed(now);
        };
        let command = Command::AllocateProducerIds {
            broker: self.config.me,
            epoch,
        };
        self.send_request(
            controller::node(active),
            NodeRequest::Command(Box::new(command), Some(Box::new(self.lineage()))),
            InFlight::ProducerIds,
            out,
        );
    }

    pub(super) fn on_response(
        &mut self,
        at: SimTime,
        call: CallKey,
        reply: Option<NodeResponse>,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        match (self.in_flight.remove(&call), reply) {
            // A late or duplicate response.
            (None, _) => {}
            // The report is repeated until the metadata has it.
            (Some(InFlight::AssignDirectories | InFlight::MirrorAction), _) => {}
            (Some(InFlight::Probe(neighbour, sent_at)), reply) => {
                self.on_probe_response(at, (neighbour, sent_at), reply.as_ref(), out);
            }
            (Some(InFlight::Fetch(leader, request)), Some(NodeResponse::Fetch(responses))) => {
                self.on_fetch_response(at, leader, request, responses, out);
            }
            (Some(InFlight::Fetch(leader, request)), _) => {
                if let Some(fetcher) = self.fetchers.get_mut(&leader) {
                    fetcher.unreachable(request, now);
                }
            }
            (Some(InFlight::LeaderEnd(leader, partition, epoch)), reply) => {
                let end = match reply {
                    Some(NodeResponse::LogEnd(Some(end))) => Ok(end),
                    _ => Err(PartitionError::Retriable),
                };
                let effects = self
                    .fetchers
                    .get_mut(&leader)
                    .map(|fetcher| fetcher.on_latest_offset(partition, epoch, end, now));
                self.apply_fetcher_effects(at, leader, effects.unwrap_or_default(), &BTreeMap::new(), out);
            }
            (Some(InFlight::LeaderStart(leader, partition, epoch)), reply) => {
                let start = match reply {
                    Some(NodeResponse::LogStart(Some(start))) => Ok(start),
                    _ => Err(PartitionError::Retriable),
                };
                let effects = self
                    .fetchers
                    .get_mut(&leader)
                    .map(|fetcher| fetcher.on_earliest_offset(partition, epoch, start, now));
                self.apply_fetcher_effects(at, leader, effects.unwrap_or_default(), &BTreeMap::new(), out);
            }
            (Some(InFlight::AlterPartition(request)), Some(NodeResponse::Command(result))) => {
                self.on_alter_partition_response(at, request, *result, out);
            }
            (Some(InFlight::AlterPartition(_)), _) => self.alter_partition.on_request_failed(now),
            (Some(InFlight::ProducerIds), Some(NodeResponse::Command(result))) => match *result {
                Ok(Reply::ProducerIds { first, count }) => {
                    self.producer_ids
                        .on_block_allocated(ProducerIdsBlock { first, count }, now);
                }
                _ => self.producer_ids.on_request_failed(now),
            },
            (Some(InFlight::ProducerIds), _) => self.producer_ids.on_request_failed(now),
            (Some(InFlight::Verify(handle, guard)), reply) => {
                self.on_verify_response(at, handle, guard, reply, out)
            }
            (Some(InFlight::ShareState(call)), Some(NodeResponse::ShareState(reply))) => {
                self.on_share_reply(at, call, reply, out)
            }
            (Some(InFlight::ShareState(call)), _) => self.on_share_reply(at, call, None, out),
            (Some(InFlight::WriteMarker(coordinator, id, partition)), reply) => {
                self.on_marker_response(at, coordinator, (id, partition), reply, out)
            }
        }
    }

    fn on_fetch_response(
        &mut self,
        at: SimTime,
        leader: BrokerId,
        request: FetchRequestId,
        reply: BTreeMap<PartitionId, FollowerResponse>,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        let (mut responses, mut records) = (BTreeMap::new(), BTreeMap::new());
        for (partition, response) in reply {
            let response = match response {
                FollowerResponse::Records {
                    batches,
                    high_watermark,
                    last_stable,
                    log_start,
                } => {
                    records.insert(partition, batches);
                    PartitionResponse::Records {
                        high_watermark,
                        last_stable,
                        log_start,
                    }
                }
                FollowerResponse::Diverging(leader_end) => PartitionResponse::Diverging {
                    leader_end,
                    local_end: self.local_epoch_end(partition, leader_end.epoch),
                },
                FollowerResponse::Failed(failure) => {
                    if failure == PartitionError::FencedLeaderEpoch {
                        out.push(Output::Mark(Mark::EpochRefused));
                    }
                    PartitionResponse::Error(failure)
                }
            };
            responses.insert(partition, response);
        }
        let Some(fetcher) = self.fetchers.get_mut(&leader) else {
            return;
        };
        let effects = fetcher.on_response(request, None, &responses, now);
        self.apply_fetcher_effects(at, leader, effects, &records, out);
    }

    fn local_epoch_end(&self, partition: PartitionId, epoch: LeaderEpoch) -> Option<EpochEndOffset> {
        let view = self.partitions.get(&partition)?.log.view();
        match view.end_offset_for_epoch(epoch) {
            partition_log::EpochEnd::Undefined => None,
            partition_log::EpochEnd::At { epoch, end } => Some(EpochEndOffset { epoch, end }),
        }
    }

    fn apply_fetcher_effects(
        &mut self,
        at: SimTime,
        leader: BrokerId,
        effects: Vec<Effect>,
        records: &BTreeMap<PartitionId, Bytes>,
        out: &mut Vec<Output>,
    ) {
        let to = NodeId::Broker(leader.0);
        for effect in effects {
            match effect {
                Effect::FetchLatestOffset {
                    partition,
                    leader_epoch,
                } => {
                    let request = NodeRequest::LogEnd(partition, leader_epoch);
                    self.send_request(
                        to,
                        request,
                        InFlight::LeaderEnd(leader, partition, leader_epoch),
                        out,
                    );
                }
                Effect::FetchEarliestOffset {
                    partition,
                    leader_epoch,
                } => {
                    let request = NodeRequest::LogStart(partition, leader_epoch);
                    self.send_request(
                        to,
                        request,
                        InFlight::LeaderStart(leader, partition, leader_epoch),
                        out,
                    );
                }
                Effect::RestartFromRemote {
                    partition,
                    leader_epoch,
                } => self.begin_remote_restart(at, leader, (partition, leader_epoch), out),
                Effect::Append { partition, .. } => {
                    let batches = records.get(&partition).cloned().unwrap_or_default();
                    self.schedule_log_writes(at, leader, vec![effect], batches);
                }
                Effect::TruncateTo { .. } | Effect::TruncateFullyAndStartAt { .. } => {
                    self.schedule_log_writes(at, leader, vec![effect], Bytes::new());
                }
            }
        }
    }

    fn on_alter_partition_response(
        &mut self,
        at: SimTime,
        request: Vec<IsrProposal>,
        result: Result<Reply, Refusal>,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        let Ok(Reply::PartitionsAltered(outcomes)) = result else {
            return self.alter_partition.on_request_failed(now);
        };
        self.alter_partition.completed();
        for proposal in request {
            let outcome = outcomes
                .iter()
                .find(|outcome| outcome.partition == proposal.partition);
            let outcome = outcome.map_or(Err(IsrRefusal::Unexpected), alter_partition_result);
            if outcome.is_err() {
                out.push(Output::Mark(Mark::IsrRefused));
            }
            let response = AlterPartitionResult {
                leader_epoch: proposal.leader_epoch,
                partition_epoch: proposal.partition_epoch,
                outcome,
            };
            if let Some(local) = self.partitions.get_mut(&proposal.partition) {
                let effects = local.replica.on_alter_partition_response(response, now);
                self.apply_effects(at, proposal.partition, effects, out);
            }
        }
    }
}

fn alter_partition_result(outcome: &PartitionOutcome) -> Result<LeaderAndIsr, IsrRefusal> {
    match &outcome.result {
        Ok(status) => Ok(LeaderAndIsr {
            leader: status.leader,
            leader_epoch: status.leader_epoch,
            isr: status.isr.clone(),
            epoch: status.epoch,
        }),
        Err(refusal) => Err(match refusal {
            Refusal::IneligibleReplica { .. } => IsrRefusal::Ineligible,
            Refusal::UnknownTopicId(_) | Refusal::UnknownTopic { .. } => IsrRefusal::UnknownTopic,
            Refusal::UnknownPartition(_) => IsrRefusal::UnknownPartition,
            Refusal::FencedLeaderEpoch { .. } => IsrRefusal::FencedLeaderEpoch,
            Refusal::StalePartitionEpoch { .. } | Refusal::InvalidUpdateVersion(_) => {
                IsrRefusal::StalePartitionEpoch
            }
            Refusal::InvalidRequest(_) => IsrRefusal::Invalid,
            Refusal::NewLeaderElected { .. } => IsrRefusal::NewLeaderElected,
            _ => IsrRefusal::Unexpected,
        }),
    }
}
