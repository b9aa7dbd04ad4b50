//! Verifies that the coordinator knows a partition before a transaction first writes to it. Otherwise no marker would
//! arrive, and the last stable offset would be blocked forever (T-20).
//!
//! This module must not append, or know which error codes a client's version supports.

use std::sync::Arc;
use std::time::Duration;

use broker_coordinator::convert;
use broker_core::outage::Activity;
use broker_network::peers::broker_client::BrokerAddress;
use broker_network::peers::{PeerError, PeerQueues};
use broker_partitions::event::Event;
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use config::keys;
use coordinator_core::error_codes::code_for_coordinator;
use coordinator_core::{AddToTransaction, CoordinatorRequest, CoordinatorType};
use ids::ProducerId;
use local_log::{ProducerEpoch, TxnProducer, VerificationGuard, VerificationStatus};
use metadata::image::Image;
use tokio::sync::oneshot;
use transactions_core::error_codes::{UNREACHABLE, code_for_transaction, is_coordinator_failure};
use transactions_core::{
    AddMode, AddPartitions, ProducerIdAndEpoch, Refusal, TopicPartition, TransactionVersion, TransactionalId,
};
use wire::ErrorCode;

use crate::peers::{PartitionErrors, Verification};

/// The timeout for a remote coordinator, in addition to the time for which it may defer a request: twice its own write
/// timeout.
const VERIFICATION_TIMEOUT: Duration = Duration::from_secs(10);

/// A producer writing in a transaction.
#[derive(Clone, Copy, Debug)]
pub struct TxnWriter<'a> {
    /// The transactional ID.
    pub id: &'a str,
    pub producer: ProducerIdAndEpoch,
    /// The transaction version implied by the request version (T-32).
    pub version: TransactionVersion,
}

/// Asks the transaction coordinators on behalf of partition leaders.
pub struct Verifier {
    node: Arc<Node>,
    peers: PeerQueues<Verification>,
}

impl Verifier {
    /// Connections are opened on first use.
    pub fn new(node: &Arc<Node>) -> Verifier {
        Verifier {
            node: Arc::clone(node),
            peers: PeerQueues::new(&node.connector),
        }
    }

    /// Verifies partitions, each given with its first sequence. Returns each one's guard for the append or the
    /// coordinator's error. The guard is `None` if verification is disabled.
    pub async fn verify_partitions(
        &self,
        image: &Image,
        writer: TxnWriter<'_>,
        partitions: &[(Arc<PartitionHandle>, i32)],
    ) -> Vec<Result<Option<VerificationGuard>, ErrorCode>> {
        let node = &self.node;
        let mode = match writer.version {
            TransactionVersion::Two => AddMode::Add(TransactionVersion::Two),
            _ if is_verification_enabled(node, image) => AddMode::VerifyOnly,
            _ => return vec![Ok(None); partitions.len()],
        };
        let pending: Vec<_> = partitions
            .iter()
            .map(|(handle, sequence)| start_verification(handle, writer, *sequence))
            .collect();
        let mut guarded = Vec::with_capacity(pending.len());
        for reply_rx in pending {
            guarded.push(
                reply_rx
                    .await
                    .unwrap_or(VerificationStatus::NotRequired(VerificationGuard::NONE)),
            );
        }
        let name = |handle: &PartitionHandle| -> TopicPartition {
            (handle.name.topic.as_str().into(), handle.name.partition)
        };
        let each = || partitions.iter().map(|(handle, _)| handle).zip(&guarded);
        let unverified =
            || each().filter(|(_, guarded)| !matches!(guarded, VerificationStatus::NotRequired(_)));
        let add = AddPartitions {
            producer: writer.producer,
            partitions: unverified().map(|(handle, _)| name(handle)).collect(),
            mode,
        };
        let began = node.now();
        let codes = match unverified().next() {
            None => PartitionErrors::new(),
            Some((first, _)) => {
                let call = self.call_coordinator(image, writer.id.into(), add);
                let error = "a transactional write waits for its coordinator";
                node.outages().watch(first.id, Activity::Write, error, call).await
            }
        };
        let result = |(handle, status): (&Arc<PartitionHandle>, &VerificationStatus)| {
            let code = || codes.get(&name(handle)).copied().unwrap_or(UNREACHABLE);
            guard_for(*status, code).map(Some).inspect_err(|code| {
                node.metrics.transactions.verification_failures.inc();
                if is_coordinator_failure(*code) {
                    let error = format!("the verification of transactional writes fails with {code}");
                    node.outages()
                        .record_wait(handle.id, Activity::Write, error.into(), began);
                }
            })
        };
        each().map(result).collect()
    }

    /// Sends the request to the transaction coordinator, local or remote.
    async fn call_coordinator(
        &self,
        image: &Image,
        id: TransactionalId,
        add: AddPartitions,
    ) -> PartitionErrors {
        let node = &self.node;
        let partitions = add.partitions.clone();
        let mode = add.mode;
        let all = |code| {
            partitions
                .iter()
                .map(|partition| (partition.clone(), code))
                .collect()
        };
        // If the topic does not exist, no transactional producer has been initialized.
        let Some((_, partition_state)) =
            coordinator_core::coordinator_partition(image, CoordinatorType::Transactions, id.as_str())
        else {
            return all(ErrorCode::COORDINATOR_NOT_AVAILABLE);
        };
        if partition_state.leader == Some(node.id) {
            return partitions
                .iter()
                .cloned()
                .zip(add_partitions_local(node, image, id, add).await)
                .collect();
        }
        let listener = &node.settings.inter_broker_listener;
        let Some(address) = partition_state
            .leader
            .and_then(|leader| BrokerAddress::from_image(image, leader, listener))
        else {
            return all(ErrorCode::COORDINATOR_NOT_AVAILABLE);
        };
        let timeout = VERIFICATION_TIMEOUT
            + node
                .config
                .millis(keys::ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MAX_MS);
        let is_replaced = |image: &Image| {
            let current =
                coordinator_core::coordinator_partition(image, CoordinatorType::Transactions, id.as_str());
            current.is_none_or(|(_, state)| state.leader != partition_state.leader)
        };
        let response = tokio::select! {
            biased;
            response = self.peers.call(address, Verification(id.clone(), add), timeout) => response,
            // The client's retry reaches the new coordinator.
            () = node.wait_for_image(is_replaced) => Err(PeerError::Unreachable),
        };
        match response {
            Ok(codes) => codes,
            // The peer cannot verify, so trust that the producer added the partition (T-21).
            Err(PeerError::UnsupportedVersion) if mode == AddMode::VerifyOnly => all(ErrorCode::NONE),
            Err(PeerError::UnsupportedVersion | PeerError::Unreachable) => all(UNREACHABLE),
        }
    }
}

fn guard_for(
    status: VerificationStatus,
    coordinator_code: impl FnOnce() -> ErrorCode,
) -> Result<VerificationGuard, ErrorCode> {
    match status {
        VerificationStatus::NotRequired(guard) => Ok(guard),
        VerificationStatus::Required(guard) => match coordinator_code() {
            ErrorCode::NONE => Ok(guard),
            code => Err(code),
        },
        VerificationStatus::StaleEpoch(guard) => match coordinator_code() {
            // The append rejects the epoch (T-23).
            ErrorCode::NONE
            | ErrorCode::PRODUCER_FENCED
            | ErrorCode::INVALID_PRODUCER_ID_MAPPING
            | ErrorCode::TRANSACTION_ABORTABLE => Ok(guard),
            code => Err(code),
        },
    }
}

fn is_verification_enabled(node: &Node, image: &Image) -> bool {
    node.dynamic_config(image, keys::TRANSACTION_PARTITION_VERIFICATION_ENABLE)
}

fn start_verification(
    handle: &PartitionHandle,
    writer: TxnWriter<'_>,
    sequence: i32,
) -> oneshot::Receiver<VerificationStatus> {
    let (reply, reply_rx) = oneshot::channel();
    let txn_producer = TxnProducer {
        producer: ProducerId(writer.producer.id.0),
        epoch: ProducerEpoch(writer.producer.epoch),
        sequence,
        epoch_policy: convert::epoch_policy(writer.version),
    };
    handle
        .lane
        .send(Event::StartVerification(handle.id, txn_producer, reply));
    reply_rx
}

/// Adds or verifies partitions at the local coordinator. Returns one code per partition, in order.
pub async fn add_partitions_local(
    node: &Node,
    image: &Image,
    id: TransactionalId,
    add: AddPartitions,
) -> Vec<ErrorCode> {
    let partitions = add.partitions.clone();
    match call_local_coordinator(node, image, id, |id| AddToTransaction(id, add)).await {
        Ok(mut absent) => {
            absent.sort_unstable();
            let code = |partition| match absent.binary_search(partition) {
                Ok(_) => ErrorCode::TRANSACTION_ABORTABLE,
                Err(_) => ErrorCode::NONE,
            };
            partitions.iter().map(code).collect()
        }
        Err(code) => vec![code; partitions.len()],
    }
}

/// Sends a request about a transactional ID to the local coordinator.
///
/// # Errors
/// The coordinator's error code, or the code for a coordinator that is elsewhere or still loading. An empty ID is
/// invalid (T-13).
pub async fn call_local_coordinator<T, R: CoordinatorRequest<Reply = Result<T, Refusal>>>(
    node: &Node,
    image: &Image,
    id: TransactionalId,
    request: impl FnOnce(TransactionalId) -> R,
) -> Result<T, ErrorCode> {
    if id.is_empty() {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let partition_id = coordinator_core::local_coordinator_partition(
        image,
        node.id,
        CoordinatorType::Transactions,
        id.as_str(),
    );
    match node.coordinators.call(partition_id, request(id)).await {
        Ok(reply) => reply.map_err(code_for_transaction),
        Err(reason) => Err(code_for_coordinator(reason)),
    }
}
