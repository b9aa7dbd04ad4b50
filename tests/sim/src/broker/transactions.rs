//! What a broker does for transactions beside coordinating them: it has partitions verified, and sends and writes markers. It
//! asks itself as it asks any other broker.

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

use super::posts::{Asked, Asker};
use super::waits::{Errand, Place};
use super::{Broker, Later, post_log};
use crate::marks::Mark;
use crate::message::{
    Ask, CallKey, ClientAnswer, ClientAsk, ClientError, LEDGER, NodeId, Stage, Told, Writer,
};
use crate::node::{At, Output};

/// How long another broker may take.
const PATIENCE: Duration = Duration::from_millis(1500);

impl Broker {
    /// A request is about to write in a transaction.
    pub(super) fn enter(
        &mut self,
        at: At,
        place: Place,
        (partition, sequence): (PartitionId, i32),
        writer: &Writer,
        out: &mut Vec<Output>,
    ) {
        let image = Arc::clone(self.image());
        let entrant = TxnProducer {
            producer: ProducerId(writer.producer.id.0),
            epoch: ProducerEpoch(writer.producer.epoch),
            sequence,
            epoch_policy: post_log::epochs(writer.version),
        };
        let guarded = self.hosted.get_mut(&partition).and_then(|hosted| {
            let under = hosted.replica.validate_append(Acks::Leader, || false).ok()?;
            Some(
                hosted
                    .log
                    .start_verification(entrant, ids::LeaderEpoch(under.0), Self::wall(at)),
            )
        });
        let guard = match guarded.unwrap_or(VerificationStatus::NotRequired(VerificationGuard::NONE)) {
            VerificationStatus::NotRequired(guard) => return self.entered(at, place, guard, out),
            VerificationStatus::Required(guard) => guard,
        };
        let coordinator =
            coordinator::coordinator_partition(&image, CoordinatorType::Transactions, writer.id.as_str());
        let coordinator = coordinator.and_then(|(_, state)| state.leader);
        let (Some(coordinator), Some(topic)) = (coordinator, image.topics.get(&partition.topic)) else {
            return self.verified(at, place, guard, None, out);
        };
        let add = AddPartitions {
            producer: writer.producer,
            partitions: vec![(topic.name.as_str().into(), partition.index.0)],
            mode: match writer.version {
                TransactionVersion::Two => AddMode::Add(TransactionVersion::Two),
                TransactionVersion::Zero | TransactionVersion::One => AddMode::VerifyOnly,
            },
        };
        let (call, ask) = (self.call(), Ask::Verify(writer.id.clone(), add));
        self.errands.insert(call, Errand::Verify(place, guard));
        out.push(Output::Ask(call, NodeId::Broker(coordinator.0), ask, PATIENCE));
    }

    /// The coordinator has answered, or has not.
    pub(super) fn verified(
        &mut self,
        at: At,
        place: Place,
        guard: VerificationGuard,
        told: Option<Told>,
        out: &mut Vec<Output>,
    ) {
        let why = match told {
            Some(Told::Verified(Some(Ok(TxnResponse::MissingPartitions(absent))))) if absent.is_empty() => {
                return self.entered(at, place, guard, out);
            }
            Some(Told::Verified(Some(
                Ok(_) | Err(Refusal::ProducerFenced | Refusal::InvalidProducerIdMapping),
            ))) => {
                out.push(Output::Mark(Mark::NotInTransaction));
                ClientError::Refused("not in the transaction".to_owned())
            }
            _ => ClientError::TryAgain("not verified"),
        };
        self.end(at, place, ClientAnswer::Produced(Err(why)), out);
    }

    fn entered(&mut self, at: At, place: Place, guard: VerificationGuard, out: &mut Vec<Output>) {
        let Some(connection) = self.connections.get(&place.connection) else {
            return;
        };
        match connection.requests[&place.request].0.what.clone() {
            ClientAsk::Stage(stage) => self.stage(at, place, *stage, guard, out),
            _ => {
                let due = self.write_at(at);
                self.later.put(due, Later::Produce(place, Some(guard)));
            }
        }
    }

    /// A producer commits an offset in its transaction.
    pub(super) fn stage_asked(&mut self, at: At, place: Place, stage: &Stage, out: &mut Vec<Output>) {
        match coordinator::local_coordinator_partition(
            self.image(),
            self.config.me,
            CoordinatorType::Groups,
            &stage.group,
        ) {
            Some(partition) => self.enter(at, place, (partition, 0), &stage.writer, out),
            None => self.end(
                at,
                place,
                ClientAnswer::Produced(Err(ClientError::NotLeader)),
                out,
            ),
        }
    }

    fn stage(&mut self, at: At, place: Place, stage: Stage, guard: VerificationGuard, out: &mut Vec<Output>) {
        let offset = CommittedOffset {
            topic: LEDGER.into(),
            topic_id: Some(stage.partition.topic),
            partition: stage.partition.index.0,
            offset: 0,
            leader_epoch: None,
            metadata: stage.commit,
        };
        let commit = OffsetCommit {
            group: stage.group.as_str().into(),
            member: group::MemberId::default(),
            instance: None,
            generation: Generation(-1),
            unknown_group_error: group::Refusal::GroupNotFound,
            retention: None,
            offsets: vec![offset],
        };
        let staging = TxnCommit {
            producer: stage.writer.producer,
            guard: Some(transaction::VerificationToken(guard.0)),
        };
        let post = coordinator::local_coordinator_partition(
            self.image(),
            self.config.me,
            CoordinatorType::Groups,
            &stage.group,
        );
        let request = Request::Group(group::Request::TxnCommit(staging, commit));
        self.ask_post(at, post, Asker::Client(place, Asked::AsItIs), request, out);
    }

    /// Somebody asks the coordinator of a transactional id.
    pub(super) fn transaction_asked(
        &mut self,
        at: At,
        asker: Asker,
        request: transaction::Request,
        out: &mut Vec<Output>,
    ) {
        use transaction::Request::{Add, Describe, End, Init, List};
        let post = match &request {
            Init(id, _) | Add(id, _) | End(id, _) | Describe(id) => coordinator::local_coordinator_partition(
                self.image(),
                self.config.me,
                CoordinatorType::Transactions,
                id.as_str(),
            ),
            List => None,
        };
        self.ask_post(at, post, asker, Request::Transaction(request), out);
    }

    /// A post wants markers written.
    pub(super) fn send_markers(
        &mut self,
        at: At,
        post: (PartitionId, LeaderEpoch),
        marking: MarkerRequest,
        out: &mut Vec<Output>,
    ) {
        let (id, marker) = (marking.id.clone(), marking.marker);
        let routes = transaction::route_markers(self.image(), marking);
        if let Some(marked) = routes.unsent {
            self.soon(at, Later::Marked(post, marked));
        }
        for (leader, partitions) in routes.leaders {
            for partition in partitions {
                let call = self.call();
                self.errands
                    .insert(call, Errand::Mark(post, id.clone(), partition.clone()));
                out.push(Output::Ask(
                    call,
                    NodeId::Broker(leader.0),
                    Ask::Mark(marker, partition),
                    PATIENCE,
                ));
            }
        }
    }

    /// A leader has answered for a marker, or has not.
    pub(super) fn marker_answered(
        &mut self,
        at: At,
        post: (PartitionId, LeaderEpoch),
        (id, partition): (transaction::TransactionalId, TopicPartition),
        told: Option<Told>,
        out: &mut Vec<Output>,
    ) {
        let mut marked = MarkerResult {
            id,
            ..MarkerResult::default()
        };
        match told {
            Some(Told::Marked(Ok(()) | Err(WriteError::ProducerFenced))) => marked.done.push(partition),
            _ => {
                out.push(Output::Mark(Mark::MarkerSentAgain));
                marked.failed.push(partition);
            }
        }
        self.marked(at, post, marked, out);
    }

    /// A coordinator asks for a marker.
    pub(super) fn marker_asked(
        &mut self,
        at: At,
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
                let due = self.write_at(at);
                self.later.put(due, Later::Mark(call, partition, marker));
            }
            post => self.ask_post(
                at,
                post,
                Asker::Coordinator(call),
                Request::Group(group::Request::CompleteTxn(marker)),
                out,
            ),
        }
    }

    /// A marker reaches the log.
    pub(super) fn append_marker(
        &mut self,
        at: At,
        call: CallKey,
        partition: PartitionId,
        marker: TxnMarker,
        out: &mut Vec<Output>,
    ) {
        let (batch, part) = post_log::of_marker(marker, at.wall_ms);
        match self.append_own(at, (partition, None), &batch, Some(part), out) {
            Ok((_, end)) => {
                let waiter = WaiterId(self.next_waiter);
                self.next_waiter += 1;
                self.marking.insert(waiter, call);
                self.await_own(at, partition, waiter, end, out);
            }
            Err(why) => out.push(Output::Answer(call, Told::Marked(Err(why)))),
        }
    }

    /// The wait of a marker for the in-sync replicas is over.
    pub(super) fn marker_completed(call: CallKey, outcome: WaitOutcome, out: &mut Vec<Output>) {
        let result = match outcome {
            WaitOutcome::Replicated => Ok(()),
            _ => Err(WriteError::NotEnoughReplicas),
        };
        out.push(Output::Answer(call, Told::Marked(result)));
    }
}
