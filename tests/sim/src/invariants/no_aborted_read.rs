//! A `read_committed` consumer never sees a record or offset of an open or aborted transaction, that is, one that its
//! producer has not asked to commit.

use std::collections::BTreeSet;

use super::Invariant;
use crate::observation::{Observation, TransactionName};

/// The transactions that may be committed.
#[derive(Default)]
pub struct NoAbortedRead {
    commit_requested: BTreeSet<TransactionName>,
}

impl Invariant for NoAbortedRead {
    fn name(&self) -> &'static str {
        "no aborted read"
    }

    fn source(&self) -> &'static str {
        "F-7, F-8, G-49"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let (reader, name, what) = match observation {
            Observation::CommitRequested { name, .. } => {
                self.commit_requested.insert(*name);
                return Ok(());
            }
            Observation::RecordRead { reader, name, .. } => (reader, name, "a record"),
            Observation::OffsetRead {
                reader,
                name: Some(name),
                ..
            } => (reader, name, "the offset"),
            _ => return Ok(()),
        };
        if self.commit_requested.contains(name) {
            Ok(())
        } else {
            Err(format!(
                "client {reader} has read {what} of transaction {name}, which is not committed"
            ))
        }
    }
}
