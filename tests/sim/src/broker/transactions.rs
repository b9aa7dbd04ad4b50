//! A broker's non-coordinator work for transactions: verifying partitions, and sending and writing markers. It calls
//! itself as it calls any other broker.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{self, CoordinatorType, GROUP_METADATA_TOPIC, Request};
use broker_core::group::{self, CommittedOffset, Generation, OffsetCommit, TxnCommit};
use broker_core::produce::{Acks, WaitOutcome, WaiterId};
use broker_core::shard::WriteError;
use broker_core::transaction::{
    self, AddMode, AddPartitions, MarkerRequest, MarkerResult, Refusal, TopicPartition, TransactionVersion,
    TxnMarker, TxnResponse,
};
use ids::{LeaderEpoch, PartitionId, PartitionIndex, ProducerId};
use partition_log::{ProducerEpoch, TxnProducer, VerificationGuard, VerificationStatus};

use super::coordinator_state::{Caller, ReplyAudit};
use super::pending::{InFlight, RequestKey};
use super::{Broker, Task, coordinator_log};
use crate::coverage::Mark;
use crate::message::{
    CallKey, ClientError, LEDGER, NodeId, NodeRequest, NodeResponse, RequestBody, ResponseBody, TxnIdentity,
    TxnOffsetCommit,
};
use crate::node::{Output, SimTime};
use crate::observation::Observation;

/// Timeout for a request to another broker.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(1500);

impl Broker {
    /// Verifies with the coordinator that a partition is in the transaction, before a write.
    pub(super) fn verify_txn(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        (partition, sequence): (PartitionId, i32),
        writer: &TxnIdentity,
        out: &mut Vec<Output>,
    ) {
        let image = Arc::clone(self.image());
        let txn_producer = TxnProducer {
            producer: ProducerId(writer.producer.id.0),
            epoch: ProducerEpoch(writer.producer.epoch),
            sequence,
            epoch_policy: coordinator_log::epoch_policy(writer.version),
        };
        let verification = self.partitions.get_mut(&partition).and_then(|local| {
            let leader_epoch = local.replica.validate_append(Acks::Leader, || false).ok()?;
            Some(
                local
                    .log
                    .start_verification(txn_producer, ids::LeaderEpoch(leader_epoch.0), Self::wall(at)),
            )
        });
        let guard = match verification.unwrap_or(VerificationStatus::NotRequired(VerificationGuard::NONE)) {
            VerificationStatus::NotRequired(guard) => return self.on_verified(at, handle, guard, out),
            VerificationStatus::Required(guard) => guard,
        };
        let coordinator =
            coordinator::coordinator_partition(&image, CoordinatorType::Transactions, writer.id.as_str());
        let coordinator = coordinator.and_then(|(_, state)| state.leader);
        let (Some(coordinator), Some(topic)) = (coordinator, image.topics.get(&partition.topic)) else {
            return self.on_verify_response(at, handle, guard, None, out);
        };
        let add = AddPartitions {
            producer: writer.producer,
            partitions: vec![(topic.name.as_str().into(), partition.index.0)],
            mode: match writer.version {
                TransactionVersion::Two => AddMode::Add(TransactionVersion::Two),
                TransactionVersion::Zero | TransactionVersion::One => AddMode::VerifyOnly,
            },
        };
        let (call, node_request) = (self.new_call_key(), NodeRequest::Verify(writer.id.clone(), add));
        self.in_flight.insert(call, InFlight::Verify(handle, guard));
        out.push(Output::Request(
            call,
            NodeId::Broker(coordinator.0),
            node_request,
            REQUEST_TIMEOUT,
        ));
    }

    /// Handles the coordinator's response to a verification, or its timeout.
    pub(super) fn on_verify_response(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        guard: VerificationGuard,
        response: Option<NodeResponse>,
        out: &mut Vec<Output>,
    ) {
        let reason = match response {
            Some(NodeResponse::Verify(Some(Ok(TxnResponse::MissingPartitions(absent)))))
                if absent.is_empty() =>
            {
                return self.on_verified(at, handle, guard, out);
            }
            Some(NodeResponse::Verify(Some(
                Ok(_) | Err(Refusal::ProducerFenced | Refusal::InvalidProducerIdMapping),
            ))) => {
                out.push(Output::Mark(Mark::NotInTransaction));
                ClientError::Refused("not in the transaction".to_owned())
            }
            _ => ClientError::Retriable("not verified"),
        };
        self.respond(at, handle, ResponseBody::Produce(Err(reason)), out);
    }

    fn on_verified(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        guard: VerificationGuard,
        out: &mut Vec<Output>,
    ) {
        let Some(connection) = self.connections.get(&handle.connection) else {
            return;
        };
        match connection.requests[&handle.request].0.body.clone() {
            RequestBody::TxnOffsetCommit(txn_offset) => {
                self.commit_txn_offset(at, handle, *txn_offset, Some(guard), out)
            }
            _ => {
                let due = self.next_write_at(at);
                self.tasks.schedule(due, Task::Produce(handle, Some(guard)));
            }
        }
    }

    /// A producer commits an offset in its transaction.
    pub(super) fn on_txn_offset_commit(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        txn_offset: &TxnOffsetCommit,
        out: &mut Vec<Output>,
    ) {
        match coordinator::local_coordinator_partition(
            self.image(),
            self.config.me,
            CoordinatorType::Groups,
            &txn_offset.group,
        ) {
            Some(partition) if self.skips_verification(partition, &txn_offset.writer) => {
                self.commit_txn_offset(at, handle, txn_offset.clone(), None, out)
            }
            Some(partition) => self.verify_txn(at, handle, (partition, 0), &txn_offset.writer, out),
            None => self.respond(
                at,
                handle,
                ResponseBody::Produce(Err(ClientError::NotLeader)),
                out,
            ),
        }
    }

    /// Returns true to act as if `transaction.partition.verification.enable` were false. That is safe only if the log knows a
    /// newer epoch of the producer. Any other late commit would open a hanging transaction, as it does in Kafka.
    fn skips_verification(&self, partition: PartitionId, writer: &TxnIdentity) -> bool {
        let mut known = self
            .partitions
            .get(&partition)
            .into_iter()
            .flat_map(|local| local.log.active_producers());
        self.config
            .coordinators
            .as_ref()
            .is_some_and(|it| it.skips_verification)
            && known.any(|it| it.id.0 == writer.producer.id.0 && writer.producer.epoch < it.epoch.0)
    }

    fn commit_txn_offset(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        txn_offset: TxnOffsetCommit,
        guard: Option<VerificationGuard>,
        out: &mut Vec<Output>,
    ) {
        let offset = CommittedOffset {
            topic: LEDGER.into(),
            topic_id: Some(txn_offset.partition.topic),
            partition: txn_offset.partition.index.0,
            offset: 0,
            leader_epoch: None,
            metadata: txn_offset.commit,
            is_mirrored: false,
        };
        let commit = OffsetCommit {
            group: txn_offset.group.as_str().into(),
            member: group::MemberId::default(),
            instance: None,
            generation: Generation(-1),
            supports_member_epoch: true,
            retention: None,
            offsets: vec![offset],
        };
        let txn_commit = TxnCommit {
            producer: txn_offset.writer.producer,
            guard: guard.map(|guard| transaction::VerificationToken(guard.0)),
        };
        let owner = coordinator::local_coordinator_partition(
            self.image(),
            self.config.me,
            CoordinatorType::Groups,
            &txn_offset.group,
        );
        let request = Request::Group(group::Request::TxnCommit(txn_commit, commit));
        self.submit_to_coordinator(at, owner, Caller::Client(handle, ReplyAudit::Skip), request, out);
    }

    /// Routes a request to the coordinator of a transactional ID.
    pub(super) fn on_txn_request(
        &mut self,
        at: SimTime,
        caller: Caller,
        request: transaction::Request,
        out: &mut Vec<Output>,
    ) {
        use transaction::Request::{Add, Describe, End, Init, List};
        let owner = match &request {
            Init(id, _) | Add(id, _) | End(id, _) | Describe(id) => coordinator::local_coordinator_partition(
                self.image(),
                self.config.me,
                CoordinatorType::Transactions,
                id.as_str(),
            ),
            List => None,
        };
        self.submit_to_coordinator(at, owner, caller, Request::Transaction(request), out);
    }

    /// Sends a coordinator's markers to the partition leaders.
    pub(super) fn send_markers(
        &mut self,
        at: SimTime,
        owner: (PartitionId, LeaderEpoch),
        marker_request: MarkerRequest,
        out: &mut Vec<Output>,
    ) {
        let (id, marker) = (marker_request.id.clone(), marker_request.marker);
        let routes = transaction::route_markers(self.image(), marker_request);
        if let Some(marker_result) = routes.unsent {
            self.schedule_soon(at, Task::MarkerResult(owner, marker_result));
        }
        for (leader, partitions) in routes.leaders {
            for partition in partitions {
                let call = self.new_call_key();
                self.in_flight
                    .insert(call, InFlight::WriteMarker(owner, id.clone(), partition.clone()));
                out.push(Output::Request(
                    call,
                    NodeId::Broker(leader.0),
                    NodeRequest::WriteMarker(marker, partition),
                    REQUEST_TIMEOUT,
                ));
            }
        }
    }

    /// Handles a leader's response to a marker, or its timeout.
    pub(super) fn on_marker_response(
        &mut self,
        at: SimTime,
        owner: (PartitionId, LeaderEpoch),
        (id, partition): (transaction::TransactionalId, TopicPartition),
        response: Option<NodeResponse>,
        out: &mut Vec<Output>,
    ) {
        let mut marker_result = MarkerResult {
            id,
            ..MarkerResult::default()
        };
        match response {
            Some(NodeResponse::WriteMarker(Ok(()) | Err(WriteError::ProducerFenced))) => {
                marker_result.done.push(partition)
            }
            _ => {
                out.push(Output::Mark(Mark::MarkerRetried));
                marker_result.failed.push(partition);
            }
        }
        self.on_marker_result(at, owner, marker_result, out);
    }

    /// Handles a coordinator's request to write a marker.
    pub(super) fn on_marker_request(
        &mut self,
        at: SimTime,
        call: CallKey,
        marker: TxnMarker,
        (topic, index): &TopicPartition,
        out: &mut Vec<Output>,
    ) {
        let partition = self
            .image()
            .topic_by_name(topic.as_str())
            .map(|topic| PartitionId {
                topic: topic.id,
                index: PartitionIndex(*index),
            });
        match partition {
            Some(partition) if topic.as_str() != GROUP_METADATA_TOPIC => {
                let due = self.next_write_at(at);
                self.tasks
                    .schedule(due, Task::AppendMarker(call, partition, marker));
            }
            owner => self.submit_to_coordinator(
                at,
                owner,
                Caller::Coordinator(call),
                Request::Group(group::Request::CompleteTxn(marker)),
                out,
            ),
        }
    }

    /// Appends a marker to the log.
    pub(super) fn append_marker(
        &mut self,
        at: SimTime,
        call: CallKey,
        partition: PartitionId,
        marker: TxnMarker,
        out: &mut Vec<Output>,
    ) {
        let (batch, part) = coordinator_log::marker_batch(marker, at.wall_ms);
        match self.append_as_coordinator(at, (partition, None), &batch, Some(part), out) {
            Ok((_, end)) => {
                let waiter = WaiterId(self.next_waiter);
                self.next_waiter += 1;
                self.pending_markers.insert(waiter, call);
                self.await_coordinator_append(at, partition, waiter, end, out);
            }
            Err(reason) => out.push(Output::Response(call, NodeResponse::WriteMarker(Err(reason)))),
        }
    }

    /// Reports the open transaction that holds back a log's last stable offset. Replicas outside the ISR serve no consumer,
    /// and repair a missed marker before they join it.
    pub(super) fn report_oldest_transaction(&self, partition: PartitionId, out: &mut Vec<Output>) {
        let open = self.partitions.get(&partition).and_then(|local| {
            let assignment = local.replica.assignment();
            let is_in_isr = assignment.state.isr.contains(&assignment.me);
            let oldest = local.log.open_transactions().next().filter(|_| is_in_isr)?;
            Some(Observation::TransactionOpen {
                by: self.incarnation,
                partition,
                producer: oldest.id,
                first_offset: oldest.txn_first_offset?,
                high_watermark: local.log.bounds().high_watermark,
            })
        });
        out.extend(open.map(Output::Observe));
    }

    /// Handles the end of a marker's wait for the ISR.
    pub(super) fn on_marker_replicated(call: CallKey, outcome: WaitOutcome, out: &mut Vec<Output>) {
        let result = match outcome {
            WaitOutcome::Replicated => Ok(()),
            _ => Err(WriteError::NotEnoughReplicas),
        };
        out.push(Output::Response(call, NodeResponse::WriteMarker(result)));
    }
}
