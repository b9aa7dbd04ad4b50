//! A transactional producer driven step by step, so that a test can inject a fault between any two requests.
//!
//! Like a stock client, it retries only the errors that Kafka calls retriable.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use wire::ErrorCode;

use crate::cluster::NodeId;
use crate::raw::Connection;
use crate::raw::transactions::{IsolationLevel, TopicPartition, TxnIdentity, TxnResult};
use crate::{queries, wait};

const TIMEOUT: Duration = Duration::from_secs(90);

/// A timeout that no test reaches.
pub const LONG_TIMEOUT_MS: i32 = 600_000;

/// The transaction protocol version, which the request versions select.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnVersion {
    /// The client adds partitions, and keeps its epoch.
    First,
    /// Leaders add them, and each transaction has an epoch of its own.
    Second,
}

impl TxnVersion {
    /// Both versions.
    pub const BOTH: [TxnVersion; 2] = [TxnVersion::First, TxnVersion::Second];

    /// Returns the Produce version.
    pub fn produce_version(self) -> i16 {
        self.either(11, 12)
    }

    /// Returns the TxnOffsetCommit and EndTxn version.
    pub fn end_version(self) -> i16 {
        self.either(4, 5)
    }

    fn either(self, first: i16, second: i16) -> i16 {
        match self {
            TxnVersion::First => first,
            TxnVersion::Second => second,
        }
    }
}

/// Retries a request and returns the first response that is not retriable.
pub fn retry_until_final<T>(
    what: &str,
    mut request: impl FnMut() -> Result<(ErrorCode, T)>,
) -> Result<(ErrorCode, T)> {
    wait::until(what, TIMEOUT, || {
        let (code, response) = request()?;
        ensure!(!code.is_retriable(), "{code}");
        Ok((code, response))
    })
}

/// Like `retry_until_final`, but the response must be a success.
pub fn retry_until_ok<T>(what: &str, request: impl FnMut() -> Result<(ErrorCode, T)>) -> Result<T> {
    let (code, response) = retry_until_final(what, request)?;
    ensure!(code == ErrorCode::NONE, "{what}: {code}");
    Ok(response)
}

/// Finds the coordinator of a transactional ID through the first broker that responds.
pub fn coordinator(bootstrap: &str, name: &str) -> Result<(NodeId, Connection)> {
    retry_until_ok("a coordinator", || {
        let mut asked = bootstrap
            .split(',')
            .map(|address| Connection::open(address)?.find_transaction_coordinator(name));
        let (code, node, address) = asked
            .find(Result::is_ok)
            .unwrap_or_else(|| anyhow::bail!("nobody answers"))?;
        ensure!(code == ErrorCode::NONE, "{code}");
        Ok((code, (NodeId(node.cast_unsigned()), Connection::open(&address)?)))
    })
}

/// A connection to the coordinator of a group.
pub fn group_coordinator(bootstrap: &str, group: &str) -> Result<Connection> {
    Connection::open(&queries::coordinator(bootstrap, group)?.1)
}

/// Returns a group's committed offset once no open transaction can change it.
pub fn stable_offset(bootstrap: &str, group: &str, partition: TopicPartition<'_>) -> Result<i64> {
    retry_until_ok("a stable offset", || {
        group_coordinator(bootstrap, group)?.fetch_offset(group, partition, IsolationLevel::Committed)
    })
}

/// A transactional producer.
#[derive(Clone, Debug)]
pub struct TxnProducer {
    /// The current transactional ID, producer ID and epoch.
    pub identity: TxnIdentity,
    bootstrap: String,
    txn_version: TxnVersion,
    sequences: BTreeMap<(String, i32), i32>,
}

impl TxnProducer {
    /// Initializes a new producer for this transactional ID.
    pub fn start(bootstrap: &str, name: &str, txn_version: TxnVersion) -> Result<TxnProducer> {
        TxnProducer::with_timeout(bootstrap, name, txn_version, LONG_TIMEOUT_MS)
    }

    /// Like `start`, with this `transaction.timeout.ms`.
    pub fn with_timeout(
        bootstrap: &str,
        name: &str,
        txn_version: TxnVersion,
        timeout_ms: i32,
    ) -> Result<TxnProducer> {
        let identity = retry_until_ok("InitProducerId", || {
            coordinator(bootstrap, name)?
                .1
                .init_txn_producer(&TxnIdentity::named(name), timeout_ms)
        })?;
        Ok(TxnProducer::resume(bootstrap, identity, txn_version))
    }

    /// Creates a producer from an existing identity, with no other state.
    pub fn resume(bootstrap: &str, identity: TxnIdentity, txn_version: TxnVersion) -> TxnProducer {
        TxnProducer {
            identity,
            bootstrap: bootstrap.to_owned(),
            txn_version,
            sequences: BTreeMap::new(),
        }
    }

    /// A new connection to its coordinator.
    pub fn coordinator(&self) -> Result<Connection> {
        Ok(coordinator(&self.bootstrap, &self.identity.transactional_id)?.1)
    }

    /// Adds a partition to the transaction.
    pub fn add_partition(&self, partition: TopicPartition<'_>) -> Result<()> {
        retry_until_ok("AddPartitionsToTxn", || {
            Ok((self.coordinator()?.add_partition(&self.identity, partition)?, ()))
        })
    }

    /// Adds a group to the transaction.
    pub fn add_offsets(&self, group: &str) -> Result<()> {
        retry_until_ok("AddOffsetsToTxn", || {
            Ok((self.coordinator()?.add_offsets(&self.identity, group)?, ()))
        })
    }

    /// Writes one batch in the transaction.
    pub fn write(&mut self, partition: TopicPartition<'_>, values: &[&str]) -> Result<()> {
        if self.txn_version == TxnVersion::First {
            self.add_partition(partition)?;
        }
        let code = self.send(partition, values)?;
        ensure!(
            code == ErrorCode::NONE,
            "Produce of {:?} to {partition:?}: {code}",
            self.identity
        );
        Ok(())
    }

    /// Sends one batch without registering the partition with the coordinator.
    pub fn send(&mut self, partition: TopicPartition<'_>, values: &[&str]) -> Result<ErrorCode> {
        let sequence = self
            .sequences
            .entry((partition.0.to_owned(), partition.1))
            .or_default();
        let (code, ()) = retry_until_final("Produce", || {
            let mut leader = Connection::open(&queries::leader_address(
                &self.bootstrap,
                partition.0,
                partition.1,
            )?)?;
            let version = self.txn_version.produce_version();
            Ok((
                leader.produce_txn(version, &self.identity, partition, (*sequence, values))?,
                (),
            ))
        })?;
        if code == ErrorCode::NONE {
            *sequence += i32::try_from(values.len())?;
        }
        Ok(code)
    }

    /// Commits an offset in the transaction.
    pub fn commit_offset(&self, group: &str, partition: TopicPartition<'_>, offset: i64) -> Result<()> {
        if self.txn_version == TxnVersion::First {
            // The partition of the offsets topic must be there before it can be added.
            wait::until("the group's coordinator", TIMEOUT, || {
                group_coordinator(&self.bootstrap, group)
            })?;
            self.add_offsets(group)?;
        }
        self.send_offset(group, partition, offset)
    }

    /// Sends an offset without registering the group with the transaction coordinator.
    pub fn send_offset(&self, group: &str, partition: TopicPartition<'_>, offset: i64) -> Result<()> {
        retry_until_ok("TxnOffsetCommit", || {
            let mut coordinator = group_coordinator(&self.bootstrap, group)?;
            Ok((
                coordinator.txn_offset_commit(
                    self.txn_version.end_version(),
                    &self.identity,
                    group,
                    (partition, offset),
                )?,
                (),
            ))
        })
    }

    /// Ends the transaction. Its markers may still be in flight.
    pub fn end(&mut self, end: TxnResult) -> Result<()> {
        let next = retry_until_ok("EndTxn", || {
            self.coordinator()?
                .end_txn(self.txn_version.end_version(), &self.identity, end)
        })?;
        if next != self.identity {
            self.sequences.clear();
        }
        self.identity = next;
        Ok(())
    }

    /// Ends the transaction and waits until its markers are written.
    pub fn complete(&mut self, end: TxnResult) -> Result<()> {
        self.end(end)?;
        self.wait_for_state(&format!("Complete{end:?}"))
    }

    /// Fails unless a commit is rejected because a successor or a timeout fenced the producer.
    pub fn expect_fenced(&self) -> Result<()> {
        let (code, _) = retry_until_final("EndTxn", || {
            self.coordinator()?.end_txn(4, &self.identity, TxnResult::Commit)
        })?;
        ensure!(
            code == ErrorCode::PRODUCER_FENCED,
            "the commit of {:?}: {code}",
            self.identity
        );
        Ok(())
    }

    /// Returns the transaction's state, by Kafka's name.
    pub fn state(&self) -> Result<String> {
        retry_until_ok("DescribeTransactions", || {
            let response = self
                .coordinator()?
                .describe_transaction(&self.identity.transactional_id)?;
            Ok((response.error_code, response.transaction_state))
        })
    }

    /// Waits until the transaction is in `state`.
    pub fn wait_for_state(&self, state: &str) -> Result<()> {
        wait::until_equal(&self.identity.transactional_id, TIMEOUT, state.to_owned(), || {
            self.state()
        })
    }
}
