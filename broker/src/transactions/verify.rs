//! Before a producer's first records of a transaction go into a partition, its coordinator must know of it: else no marker would
//! ever come, and readers would wait there for good (T-20).
//!
//! Must not: append, or know which code a client's version understands.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{self, CoordinatorType};
use broker_core::transaction::{
    AddMode, AddPartitions, ProducerIdAndEpoch, Request, TopicPartition, TransactionVersion, TransactionalId,
    TxnResponse,
};
use ids::ProducerId;
use metadata::config::{Value, broker_value};
use metadata::image::Image;
use metadata::record::ConfigResource;
use partition_log::{ProducerEpoch, TxnProducer, VerificationGuard, VerificationStatus};
use tokio::sync::oneshot;
use wire::ErrorCode;

use super::peers::NoAnswer;
use super::questions::{Codes, Verification};
use crate::convert;
use crate::errors;
use crate::node::Node;
use crate::replication::link::Address;
use crate::storage::event::Event;
use crate::storage::hosted::Hosted;

/// How long another broker may take, beside the time for which it holds a request: twice what its own write may.
const PATIENCE: Duration = Duration::from_secs(10);

/// Who writes in which transaction.
#[derive(Clone, Copy, Debug)]
pub struct Writer<'a> {
    /// Its transactional id.
    pub id: &'a str,
    /// Its id and epoch.
    pub producer: ProducerIdAndEpoch,
    /// What its request stands for (T-32).
    pub version: TransactionVersion,
}

/// For each partition, with the first sequence that is to go there, the guard to append with, or what the coordinator said
/// against it. No guard where nothing is verified.
pub async fn guards(
    node: &Node,
    image: &Image,
    writer: Writer<'_>,
    partitions: &[(Arc<Hosted>, i32)],
) -> Vec<Result<Option<VerificationGuard>, ErrorCode>> {
    let adding = match writer.version {
        TransactionVersion::Two => AddMode::Add(TransactionVersion::Two),
        _ if is_verifying(node, image) => AddMode::VerifyOnly,
        _ => return vec![Ok(None); partitions.len()],
    };
    let asked: Vec<_> = partitions
        .iter()
        .map(|(hosted, sequence)| guard(hosted, writer, *sequence))
        .collect();
    let mut guarded = Vec::with_capacity(asked.len());
    for answered in asked {
        guarded.push(
            answered
                .await
                .unwrap_or(VerificationStatus::NotRequired(VerificationGuard::NONE)),
        );
    }
    let name =
        |hosted: &Hosted| -> TopicPartition { (hosted.name.topic.as_str().into(), hosted.name.partition) };
    let each = || partitions.iter().map(|(hosted, _)| hosted).zip(&guarded);
    let unverified = each().filter(|(_, guarded)| matches!(guarded, VerificationStatus::Required(_)));
    let add = AddPartitions {
        producer: writer.producer,
        partitions: unverified.map(|(hosted, _)| name(hosted)).collect(),
        mode: adding,
    };
    let codes = match add.partitions.is_empty() {
        true => Codes::new(),
        false => ask(node, image, writer.id.into(), add).await,
    };
    let result = |(hosted, guarded): (&Arc<Hosted>, &VerificationStatus)| match *guarded {
        VerificationStatus::NotRequired(guard) => Ok(Some(guard)),
        VerificationStatus::Required(guard) => {
            match codes.get(&name(hosted)).copied().unwrap_or(errors::UNREACHABLE) {
                ErrorCode::NONE => Ok(Some(guard)),
                code => {
                    node.metrics.transactions.unverified.inc();
                    Err(code)
                }
            }
        }
    };
    each().map(result).collect()
}

fn is_verifying(node: &Node, image: &Image) -> bool {
    let given = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
    let (own, cluster) = (
        given(ConfigResource::Broker(node.id)),
        given(ConfigResource::ClusterDefault),
    );
    broker_value(
        "transaction.partition.verification.enable",
        &node.config,
        &own,
        &cluster,
    ) != Value::Boolean(false)
}

fn guard(hosted: &Hosted, writer: Writer<'_>, sequence: i32) -> oneshot::Receiver<VerificationStatus> {
    let (reply, answered) = oneshot::channel();
    let entrant = TxnProducer {
        producer: ProducerId(writer.producer.id.0),
        epoch: ProducerEpoch(writer.producer.epoch),
        sequence,
        epoch_policy: convert::epochs(writer.version),
    };
    hosted.lane.send(Event::Guard(hosted.id, entrant, reply));
    answered
}

/// Asks the coordinator, wherever it is.
async fn ask(node: &Node, image: &Image, id: TransactionalId, add: AddPartitions) -> Codes {
    let (partitions, adding) = (add.partitions.clone(), add.mode);
    let all = |code| {
        partitions
            .iter()
            .map(|partition| (partition.clone(), code))
            .collect()
    };
    // Without the topic there has never been a producer.
    let Some((_, place)) =
        coordinator::coordinator_partition(image, CoordinatorType::Transactions, id.as_str())
    else {
        return all(ErrorCode::COORDINATOR_NOT_AVAILABLE);
    };
    if place.leader == Some(node.id) {
        return partitions
            .iter()
            .cloned()
            .zip(add_here(node, image, id, add).await)
            .collect();
    }
    let listener = &node.settings.inter_broker_listener;
    let Some(address) = place
        .leader
        .and_then(|leader| Address::of(image, leader, listener))
    else {
        return all(ErrorCode::COORDINATOR_NOT_AVAILABLE);
    };
    let patience = PATIENCE + node.config.millis("add.partitions.to.txn.retry.backoff.max.ms");
    match node
        .peers
        .verifications
        .ask(address, Verification(id, add), patience)
        .await
    {
        Ok(codes) => codes,
        // The producer has added it, and is taken at its word (T-21).
        Err(NoAnswer::Unserved) if adding == AddMode::VerifyOnly => all(ErrorCode::NONE),
        Err(NoAnswer::Unserved | NoAnswer::Unreachable) => all(errors::UNREACHABLE),
    }
}

/// Asks the coordinator on this broker. A code for each partition, in their order.
pub async fn add_here(node: &Node, image: &Image, id: TransactionalId, add: AddPartitions) -> Vec<ErrorCode> {
    let partitions = add.partitions.clone();
    match ask_here(node, image, id, |id| Request::Add(id, add)).await {
        Ok(TxnResponse::MissingPartitions(mut absent)) => {
            absent.sort_unstable();
            let code = |partition| match absent.binary_search(partition) {
                Ok(_) => ErrorCode::TRANSACTION_ABORTABLE,
                Err(_) => ErrorCode::NONE,
            };
            partitions.iter().map(code).collect()
        }
        Ok(_) => vec![errors::CRASHED; partitions.len()],
        Err(code) => vec![code; partitions.len()],
    }
}

/// Asks the coordinator on this broker anything about an id.
///
/// # Errors
/// The code of its refusal; or that it is elsewhere, or does not serve yet. The empty id is nobody's (T-13).
pub async fn ask_here(
    node: &Node,
    image: &Image,
    id: TransactionalId,
    request: impl FnOnce(TransactionalId) -> Request,
) -> Result<TxnResponse, ErrorCode> {
    if id.is_empty() {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let place =
        coordinator::local_coordinator_partition(image, node.id, CoordinatorType::Transactions, id.as_str());
    match node
        .coordinators
        .ask(place, coordinator::Request::Transaction(request(id)))
        .await
    {
        Ok(coordinator::Reply::Transaction(reply)) => reply.map_err(errors::of_transaction),
        Ok(coordinator::Reply::Group(_)) => Err(errors::CRASHED),
        Err(why) => Err(errors::of_unanswered(why)),
    }
}
