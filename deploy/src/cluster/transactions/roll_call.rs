//! Asks coordinators for the transactions of producers, so that silence means that there are none.
//!
//! A list leaves out without a word what a coordinator that is moving knows, and ids that whoever asks may not describe.
//! A question about one id is refused in both cases. So ids are asked about that nobody has: one for each partition of
//! `__transaction_state`, and one for each rule.

use std::collections::{BTreeMap, BTreeSet};

use metadata::access::{Acl, AclFilter, PatternType, ResourceType};
use wire::ErrorCode;
use wire::messages::ListTransactionsRequest;

use super::Brokers;
use super::known::{self, Transaction};
use crate::cluster::acls;
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::client::Client;
use crate::cluster::coordinator::{TRANSACTIONS, partition_of};
use crate::cluster::refusal::refuse;
use crate::outcome::Failure;

/// How the ids begin that are asked about; operators meet them in the log of refusals.
const PROBE: &str = "~millrace-probe-";

const HIDDEN: &str = "whoever asks may not describe every transactional id; `millrace acl explain` says to an \
    operator which rule is missing";

/// What coordinators said.
#[derive(Debug, Default)]
pub struct Roll {
    /// The transactions of those producers.
    pub known: Vec<Transaction>,
    /// Why there may be more.
    pub doubt: Option<String>,
}

/// What coordinators list of these producers. It may be less than they know.
pub async fn glance(brokers: &mut Brokers, producers: &[i64]) -> Vec<Transaction> {
    let ask = async |_, client: &mut Client| listed(client, producers).await;
    let told = brokers.each(brokers.all(), ask).await;
    told.into_values().flatten().flatten().collect()
}

/// All that coordinators know of these producers, or a doubt.
pub async fn call(brokers: &mut Brokers, producers: &[i64]) -> Roll {
    let count = match coordinators(brokers).await {
        Ok(count) => count,
        Err(failure) => {
            let (known, doubt) = (Vec::new(), Some(failure.to_string()));
            return Roll { known, doubt };
        }
    };
    let probes = probes(count);
    let ask = async |_, client: &mut Client| {
        let before = served(client, &probes, count).await?;
        let known = listed(client, producers).await?;
        Ok((known, &before & &served(client, &probes, count).await?))
    };
    let (mut roll, mut heard) = (Roll::default(), BTreeSet::new());
    for told in brokers.each(brokers.all(), ask).await.into_values() {
        match told {
            Ok((known, served)) => {
                roll.known.extend(known);
                heard.extend(served);
            }
            Err(why) => roll.doubt = Some(why),
        }
    }
    if let Some(missing) = (0..count).find(|partition| !heard.contains(partition)) {
        roll.doubt.get_or_insert(format!(
            "no coordinator answers for {TRANSACTIONS}-{missing}; `millrace status` shows whether it has a leader"
        ));
    }
    if roll.doubt.is_none() && 0 < count {
        let seen = expect_no_hidden_ids(brokers.cluster.any()).await;
        roll.doubt = seen.err().map(|failure| failure.to_string());
    }
    roll
}

async fn listed(client: &mut Client, producers: &[i64]) -> Result<Vec<Transaction>, Failure> {
    let question = ListTransactionsRequest {
        producer_id_filters: producers.to_vec(),
        ..Default::default()
    };
    known::of_broker(client, &question, Again::every(PAUSE).times(0)).await
}

/// How many partitions `__transaction_state` has; none before the first transactional id.
async fn coordinators(brokers: &mut Brokers) -> Result<i32, Failure> {
    let answer = brokers.cluster.metadata(&[TRANSACTIONS]).await?;
    let empty = || Failure::Refused(format!("{TRANSACTIONS}: the answer is empty"));
    let topic = answer.topics.first().ok_or_else(empty)?;
    if topic.error_code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION {
        refuse(topic.error_code, None, TRANSACTIONS)?;
    }
    Ok(i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))
}

/// For which partitions of `__transaction_state` a broker answers now.
async fn served(client: &mut Client, probes: &[String], count: i32) -> Result<BTreeSet<i32>, Failure> {
    let mut served = BTreeSet::new();
    for state in known::states(client, probes).await? {
        match state.error_code {
            ErrorCode::NONE | ErrorCode::TRANSACTIONAL_ID_NOT_FOUND => {
                served.insert(partition_of(&state.transactional_id, count));
            }
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED => {
                return Err(Failure::Refused(HIDDEN.to_owned()));
            }
            _ => {}
        }
    }
    Ok(served)
}

/// An id for each of so many partitions. Endings that count in base 31 have hashes that follow one another.
fn probes(count: i32) -> Vec<String> {
    let id = |number: u32| {
        let digit = |place| char::from(b'A' + (number / 31_u32.pow(place) % 31) as u8);
        format!("{PROBE}{}", String::from_iter([3, 2, 1, 0].map(digit)))
    };
    let ids = (0..count.unsigned_abs().saturating_mul(2)).map(id);
    let by_partition: BTreeMap<i32, String> = ids.map(|id| (partition_of(&id, count), id)).collect();
    by_partition.into_values().collect()
}

async fn expect_no_hidden_ids(client: &mut Client) -> Result<(), Failure> {
    let filter = AclFilter {
        resource_type: Some(ResourceType::TransactionalId),
        ..Default::default()
    };
    let Some(rules) = acls::where_they_count(client, &filter).await? else {
        return Ok(());
    };
    let ids: BTreeSet<String> = rules.acls.iter().map(ruled_by).collect();
    let states = known::states(client, &Vec::from_iter(ids)).await?;
    match (states.iter()).any(|state| state.error_code == ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED) {
        true => Err(Failure::Refused(HIDDEN.to_owned())),
        false => Ok(()),
    }
}

/// An id for which this rule holds, and no narrower one.
fn ruled_by(rule: &Acl) -> String {
    match rule.pattern_type {
        PatternType::Prefixed => format!("{}{PROBE}", rule.name),
        PatternType::Literal => rule.name.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_coordinator_is_asked_however_many_there_are() {
        for count in [0, 1, 31, 50, 961, 1000] {
            let asked: Vec<i32> = probes(count).iter().map(|id| partition_of(id, count)).collect();
            assert_eq!(asked, Vec::from_iter(0..count));
        }
    }
}
