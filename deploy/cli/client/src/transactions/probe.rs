//! Queries coordinators for producers' transactions in such a way that an empty result proves there are none.
//!
//! ListTransactions silently omits the transactions of a coordinator that is moving, and ids that the caller may not
//! describe. DescribeTransactions fails in both cases. So the probe describes unused ids: one for each partition of
//! `__transaction_state`, and one for each ACL.

use std::collections::{BTreeMap, BTreeSet};

use cli_io::error::CliError;
use metadata::security::{Acl, AclFilter, PatternType, ResourceType};
use wire::ErrorCode;
use wire::messages::ListTransactionsRequest;

use super::coordinator_state::{self, TxnDescription};
use crate::acls;
use crate::client::Client;
use crate::coordinator::{TXN_STATE_TOPIC, partition_for};
use crate::errors::{check_error, only_entry};
use crate::fan_out::BrokerFanOut;
use crate::retry::{RETRY_BACKOFF, Retry};

/// Prefix of the probe ids. Operators see these ids in the log of denied requests.
const PROBE_ID_PREFIX: &str = "~millrace-probe-";

const HIDDEN_IDS_MESSAGE: &str = "the caller is not authorized to describe every transactional id; an operator can run `millrace acl \
 explain` to find the missing ACL";

/// The result of probing all coordinators.
#[derive(Debug, Default)]
pub struct CoordinatorProbe {
    /// The transactions of the requested producers.
    pub transactions: Vec<TxnDescription>,
    /// Set if the list may be incomplete.
    pub incomplete_reason: Option<String>,
}

/// Returns the transactions that coordinators list for these producers. The list may be incomplete.
pub async fn list_best_effort(brokers: &mut BrokerFanOut, producers: &[i64]) -> Vec<TxnDescription> {
    let send = async |_, client: &mut Client| list_for_producers(client, producers).await;
    let reported = brokers.call_each(brokers.broker_ids(), send).await;
    reported.into_values().flatten().flatten().collect()
}

/// Returns all transactions of these producers, or a reason why the list may be incomplete.
pub async fn probe_coordinators(brokers: &mut BrokerFanOut, producers: &[i64]) -> CoordinatorProbe {
    let count = match txn_partition_count(brokers).await {
        Ok(count) => count,
        Err(error) => {
            let transactions = Vec::new();
            let incomplete_reason = Some(error.to_string());
            return CoordinatorProbe {
                transactions,
                incomplete_reason,
            };
        }
    };
    let probes = probe_ids(count);
    let send = async |_, client: &mut Client| {
        let before = served_partitions(client, &probes, count).await?;
        let transactions = list_for_producers(client, producers).await?;
        Ok((
            transactions,
            &before & &served_partitions(client, &probes, count).await?,
        ))
    };
    let mut probe = CoordinatorProbe::default();
    let mut covered = BTreeSet::new();
    for reported in brokers.call_each(brokers.broker_ids(), send).await.into_values() {
        match reported {
            Ok((transactions, served)) => {
                probe.transactions.extend(transactions);
                covered.extend(served);
            }
            Err(reason) => probe.incomplete_reason = Some(reason),
        }
    }
    if let Some(missing) = (0..count).find(|partition| !covered.contains(partition)) {
        probe.incomplete_reason.get_or_insert(format!(
            "no transaction coordinator responds for {TXN_STATE_TOPIC}-{missing}; run `millrace status` \
             to check that the partition has a leader"
        ));
    }
    if probe.incomplete_reason.is_none() && count > 0 {
        let checked = check_no_hidden_ids(brokers.cluster.any()).await;
        probe.incomplete_reason = checked.err().map(|error| error.to_string());
    }
    probe
}

async fn list_for_producers(client: &mut Client, producers: &[i64]) -> Result<Vec<TxnDescription>, CliError> {
    let request = ListTransactionsRequest {
        producer_id_filters: producers.to_vec(),
        ..Default::default()
    };
    coordinator_state::list_on_broker(client, &request, Retry::every(RETRY_BACKOFF).max_retries(0)).await
}

/// Returns the partition count of `__transaction_state`, which is 0 until the first transactional id is used.
async fn txn_partition_count(brokers: &mut BrokerFanOut) -> Result<i32, CliError> {
    let response = brokers.cluster.metadata(&[TXN_STATE_TOPIC]).await?;
    let topic = only_entry(&response.topics, TXN_STATE_TOPIC)?;
    if topic.error_code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION {
        check_error(topic.error_code, None, TXN_STATE_TOPIC)?;
    }
    Ok(i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))
}

/// Returns the partitions of `__transaction_state` that a broker currently serves.
async fn served_partitions(
    client: &mut Client,
    probes: &[String],
    count: i32,
) -> Result<BTreeSet<i32>, CliError> {
    let mut served = BTreeSet::new();
    for state in coordinator_state::describe_states(client, probes).await? {
        match state.error_code {
            ErrorCode::NONE | ErrorCode::TRANSACTIONAL_ID_NOT_FOUND => {
                served.insert(partition_for(&state.transactional_id, count));
            }
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED => {
                return Err(CliError::Failed(HIDDEN_IDS_MESSAGE.to_owned()));
            }
            _ => {}
        }
    }
    Ok(served)
}

/// Returns one id for each of `count` partitions. Suffixes that count in base 31 have consecutive hashes.
fn probe_ids(count: i32) -> Vec<String> {
    let id = |number: u32| {
        let digit = |index| char::from(b'A' + (number / 31_u32.pow(index) % 31) as u8);
        format!("{PROBE_ID_PREFIX}{}", String::from_iter([3, 2, 1, 0].map(digit)))
    };
    let ids = (0..count.unsigned_abs().saturating_mul(2)).map(id);
    let by_partition: BTreeMap<i32, String> = ids.map(|id| (partition_for(&id, count), id)).collect();
    by_partition.into_values().collect()
}

async fn check_no_hidden_ids(client: &mut Client) -> Result<(), CliError> {
    let filter = AclFilter {
        resource_type: Some(ResourceType::TransactionalId),
        ..Default::default()
    };
    let Some(matched) = acls::describe_if_enabled(client, &filter).await? else {
        return Ok(());
    };
    let ids: BTreeSet<String> = matched.acls.iter().map(id_matching_acl).collect();
    let states = coordinator_state::describe_states(client, &Vec::from_iter(ids)).await?;
    if (states.iter()).any(|state| state.error_code == ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED) {
        Err(CliError::Failed(HIDDEN_IDS_MESSAGE.to_owned()))
    } else {
        Ok(())
    }
}

/// Returns an id that matches this ACL and no narrower one.
fn id_matching_acl(acl: &Acl) -> String {
    match acl.pattern_type {
        PatternType::Prefixed => format!("{}{PROBE_ID_PREFIX}", acl.name),
        PatternType::Literal => acl.name.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_ids_cover_every_coordinator_partition() {
        for count in [0, 1, 31, 50, 961, 1000] {
            let asked: Vec<i32> = probe_ids(count)
                .iter()
                .map(|id| partition_for(id, count))
                .collect();
            assert_eq!(asked, Vec::from_iter(0..count));
        }
    }
}
