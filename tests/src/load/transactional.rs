//! A transactional producer that is moved step by step, so that a test can break things between any two requests.
//!
//! Like a stock client it asks again after what Kafka calls retriable, and after nothing else.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use wire::ErrorCode;

use crate::cluster::NodeId;
use crate::raw::Connection;
use crate::raw::transactions::{End, Identity, Isolation, Place};
use crate::{ask, wait};

const LIMIT: Duration = Duration::from_secs(90);

/// A timeout that no test reaches.
pub const PATIENT_MS: i32 = 600_000;

/// The version of transactions, which the versions of the requests decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The client adds partitions, and keeps its epoch.
    First,
    /// Leaders add them, and each transaction has an epoch of its own.
    Second,
}

impl Protocol {
    /// Both.
    pub const BOTH: [Protocol; 2] = [Protocol::First, Protocol::Second];

    /// Of Produce.
    pub fn produce_version(self) -> i16 {
        self.either(11, 12)
    }

    /// Of TxnOffsetCommit and EndTxn.
    pub fn end_version(self) -> i16 {
        self.either(4, 5)
    }

    fn either(self, first: i16, second: i16) -> i16 {
        match self {
            Protocol::First => first,
            Protocol::Second => second,
        }
    }
}

/// The first answer that is not retriable.
pub fn settled<T>(what: &str, mut request: impl FnMut() -> Result<(ErrorCode, T)>) -> Result<(ErrorCode, T)> {
    wait::until(what, LIMIT, || {
        let (code, told) = request()?;
        ensure!(!code.is_retriable(), "{code}");
        Ok((code, told))
    })
}

/// The same, which must be no error.
pub fn granted<T>(what: &str, request: impl FnMut() -> Result<(ErrorCode, T)>) -> Result<T> {
    let (code, told) = settled(what, request)?;
    ensure!(code == ErrorCode::NONE, "{what}: {code}");
    Ok(told)
}

/// The coordinator of a transactional id, as the first broker that answers says.
pub fn coordinator(bootstrap: &str, name: &str) -> Result<(NodeId, Connection)> {
    granted("a coordinator", || {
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
    Connection::open(&ask::coordinator(bootstrap, group)?.1)
}

/// What a group has committed, once no transaction has a say in it any more.
pub fn stable_offset(bootstrap: &str, group: &str, place: Place<'_>) -> Result<i64> {
    granted("a stable offset", || {
        group_coordinator(bootstrap, group)?.offset_of(group, place, Isolation::Committed)
    })
}

/// One producer.
#[derive(Clone, Debug)]
pub struct Producer {
    /// Who it is now.
    pub who: Identity,
    bootstrap: String,
    protocol: Protocol,
    sequences: BTreeMap<(String, i32), i32>,
}

impl Producer {
    /// The next one with this transactional id.
    pub fn start(bootstrap: &str, name: &str, protocol: Protocol) -> Result<Producer> {
        Producer::with_timeout(bootstrap, name, protocol, PATIENT_MS)
    }

    /// The same with this `transaction.timeout.ms`.
    pub fn with_timeout(
        bootstrap: &str,
        name: &str,
        protocol: Protocol,
        timeout_ms: i32,
    ) -> Result<Producer> {
        let who = granted("InitProducerId", || {
            coordinator(bootstrap, name)?
                .1
                .init(&Identity::named(name), timeout_ms)
        })?;
        Ok(Producer::resume(bootstrap, who, protocol))
    }

    /// One that knows nothing but who it is.
    pub fn resume(bootstrap: &str, who: Identity, protocol: Protocol) -> Producer {
        Producer {
            who,
            bootstrap: bootstrap.to_owned(),
            protocol,
            sequences: BTreeMap::new(),
        }
    }

    /// A new connection to its coordinator.
    pub fn coordinator(&self) -> Result<Connection> {
        Ok(coordinator(&self.bootstrap, &self.who.name)?.1)
    }

    /// Adds a partition to the transaction.
    pub fn add(&self, place: Place<'_>) -> Result<()> {
        granted("AddPartitionsToTxn", || {
            Ok((self.coordinator()?.add_partition(&self.who, place)?, ()))
        })
    }

    /// Adds a group to the transaction.
    pub fn add_group(&self, group: &str) -> Result<()> {
        granted("AddOffsetsToTxn", || {
            Ok((self.coordinator()?.add_group(&self.who, group)?, ()))
        })
    }

    /// Writes one batch in the transaction.
    pub fn write(&mut self, place: Place<'_>, values: &[&str]) -> Result<()> {
        if self.protocol == Protocol::First {
            self.add(place)?;
        }
        let code = self.send(place, values)?;
        ensure!(
            code == ErrorCode::NONE,
            "Produce of {:?} to {place:?}: {code}",
            self.who
        );
        Ok(())
    }

    /// Sends one batch, and tells the coordinator nothing.
    pub fn send(&mut self, place: Place<'_>, values: &[&str]) -> Result<ErrorCode> {
        let sequence = self.sequences.entry((place.0.to_owned(), place.1)).or_default();
        let (code, ()) = settled("Produce", || {
            let mut leader = Connection::open(&ask::leader_address(&self.bootstrap, place.0, place.1)?)?;
            let version = self.protocol.produce_version();
            Ok((
                leader.produce_as(version, &self.who, place, (*sequence, values))?,
                (),
            ))
        })?;
        if code == ErrorCode::NONE {
            *sequence += i32::try_from(values.len())?;
        }
        Ok(code)
    }

    /// Commits an offset in the transaction.
    pub fn stage(&self, group: &str, place: Place<'_>, offset: i64) -> Result<()> {
        if self.protocol == Protocol::First {
            // The partition of the offsets topic must be there before it can be added.
            wait::until("the group's coordinator", LIMIT, || {
                group_coordinator(&self.bootstrap, group)
            })?;
            self.add_group(group)?;
        }
        self.send_offset(group, place, offset)
    }

    /// Sends an offset, and tells the coordinator of the transaction nothing.
    pub fn send_offset(&self, group: &str, place: Place<'_>, offset: i64) -> Result<()> {
        granted("TxnOffsetCommit", || {
            let mut coordinator = group_coordinator(&self.bootstrap, group)?;
            Ok((
                coordinator.stage(self.protocol.end_version(), &self.who, group, (place, offset))?,
                (),
            ))
        })
    }

    /// Ends the transaction. Its markers may still be on their way.
    pub fn end(&mut self, end: End) -> Result<()> {
        let next = granted("EndTxn", || {
            self.coordinator()?
                .end(self.protocol.end_version(), &self.who, end)
        })?;
        if next != self.who {
            self.sequences.clear();
        }
        self.who = next;
        Ok(())
    }

    /// Ends it, and waits until its markers are written.
    pub fn complete(&mut self, end: End) -> Result<()> {
        self.end(end)?;
        self.until_it_is(&format!("Complete{end:?}"))
    }

    /// Fails unless its commit is refused because there is a successor or its time was up.
    pub fn expect_fenced(&self) -> Result<()> {
        let (code, _) = settled("EndTxn", || self.coordinator()?.end(4, &self.who, End::Commit))?;
        ensure!(
            code == ErrorCode::PRODUCER_FENCED,
            "the commit of {:?}: {code}",
            self.who
        );
        Ok(())
    }

    /// The state of its transaction, as Kafka calls it.
    pub fn state(&self) -> Result<String> {
        granted("DescribeTransactions", || {
            let told = self.coordinator()?.transaction(&self.who.name)?;
            Ok((told.error_code, told.transaction_state))
        })
    }

    /// Waits for that state.
    pub fn until_it_is(&self, state: &str) -> Result<()> {
        wait::until_equal(&self.who.name, LIMIT, state.to_owned(), || self.state())
    }
}
