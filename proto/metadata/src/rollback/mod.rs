//! Metadata rollbacks: the controllers continue from an older state, while brokers and their logs have seen a later one.
//!
//! [`Lineage`] detects a rollback. [`Counters`] are raised past everything that the lost history handed out. The old ISRs
//! are not trusted, so [`RollbackImage`] defers elections until the brokers have reported their logs. This module has the
//! state and the comparisons; the controller makes the decisions.

mod counters;
mod lineage;
mod report;
mod state;

pub use counters::{Counters, is_recovery_term, recovery_term};
pub use lineage::{Lineage, TermHistory, TermStart};
pub use report::{BrokerLineage, StoredLog, StoredLogs};
pub use state::{LogReport, ReplicaLog, ReportedLogs, Rollback, RollbackImage, has_undecided_divergence};
