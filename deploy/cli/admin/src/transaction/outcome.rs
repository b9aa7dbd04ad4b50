//! Describes how a transaction will end, with the same wording in every command.

use cli_client::transactions::coordinator_state::{TxnDescription, TxnPhase};
use cli_client::transactions::open::OpenTransaction;
use cli_io::terminal::shell_option;
use cli_io::terminal::times::{format_duration, format_time};
use serde::Serialize;

/// The way in which a transaction will end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "by", rename_all = "snake_case")]
pub enum TransactionOutcome {
    /// The producer ends it, or the coordinator does after the timeout.
    Producer {
        /// The time from which the coordinator may abort it, in ms since 1970.
        timeout_at_ms: i64,
    },
    /// The external coordinator of its two-phase commit ends it.
    ExternalCoordinator,
    /// The outcome is decided, and the markers are being written.
    Markers {
        /// False if it is aborted.
        committed: bool,
    },
    /// The transaction is hanging.
    Nobody {
        /// The command that aborts it.
        command: String,
    },
    /// The outcome cannot be determined.
    Unknown { why: String },
}

impl TransactionOutcome {
    /// Returns the outcome of a transaction that its coordinator tracks, or `None` if it has ended.
    pub fn from_description(description: &TxnDescription) -> Option<Self> {
        Some(match description.phase() {
            TxnPhase::Ongoing if description.is_two_phase() => Self::ExternalCoordinator,
            TxnPhase::Ongoing => Self::Producer {
                timeout_at_ms: description
                    .started_ms?
                    .saturating_add(description.timeout_ms.into()),
            },
            TxnPhase::Committing => Self::Markers { committed: true },
            TxnPhase::Aborting => Self::Markers { committed: false },
            TxnPhase::Committed | TxnPhase::Aborted | TxnPhase::Idle => return None,
        })
    }

    /// Returns the text that follows the word "ends".
    pub fn describe(&self, now_ms: i64) -> String {
        match self {
            Self::Producer { timeout_at_ms } if now_ms > *timeout_at_ms => format!(
                "by its timeout, which expired at {}: the coordinator is about to abort it",
                format_time(*timeout_at_ms)
            ),
            Self::Producer { timeout_at_ms } => format!(
                "by its producer, or by its timeout at {} (in {})",
                format_time(*timeout_at_ms),
                format_duration(timeout_at_ms - now_ms)
            ),
            Self::ExternalCoordinator => {
                "by its external coordinator (two-phase commit); it has no timeout".to_owned()
            }
            Self::Markers { committed } => format!(
                "when its markers are written: it is {}",
                if *committed { "committed" } else { "aborted" }
            ),
            Self::Nobody { .. } => "only when an operator aborts it: the transaction is hanging".to_owned(),
            Self::Unknown { why: reason } => format!("in an unknown way: {reason}"),
        }
    }
}

/// Returns the command that aborts a hanging transaction.
pub fn abort_command(txn: &OpenTransaction) -> String {
    format!(
        "millrace transaction abort {} --partition {} --start-offset {} --execute",
        shell_option("topic", &txn.at.topic),
        txn.at.partition,
        txn.start_offset
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_client::transactions::examples::{billing, open_txn};

    fn describe_outcome(description: &TxnDescription, now_ms: i64) -> Option<String> {
        TransactionOutcome::from_description(description).map(|outcome| outcome.describe(now_ms))
    }

    #[test]
    fn an_open_transaction_ends_by_its_timeout_at_the_latest() {
        let open = billing("Ongoing", &[0]);
        assert_eq!(
            describe_outcome(&open, 11_000).as_deref(),
            Some("by its producer, or by its timeout at 1970-01-01T00:01:01Z (in 50 s)")
        );
        assert_eq!(
            describe_outcome(&open, 62_000).as_deref(),
            Some(
                "by its timeout, which expired at 1970-01-01T00:01:01Z: the coordinator is about to abort it"
            )
        );
    }

    #[test]
    fn two_phase_commit_has_no_timeout_until_it_is_decided() {
        let two_phase = |state| TxnDescription {
            timeout_ms: i32::MAX,
            ..billing(state, &[0])
        };
        assert_eq!(
            TransactionOutcome::from_description(&two_phase("Ongoing")),
            Some(TransactionOutcome::ExternalCoordinator)
        );
        assert_eq!(
            TransactionOutcome::from_description(&two_phase("PrepareCommit")),
            Some(TransactionOutcome::Markers { committed: true })
        );
        assert_eq!(
            TransactionOutcome::from_description(&two_phase("CompleteCommit")),
            None
        );
    }

    #[test]
    fn names_that_look_like_options_can_be_pasted() {
        let mut txn = open_txn(5);
        txn.at.topic = "-x".to_owned();
        assert_eq!(
            abort_command(&txn),
            "millrace transaction abort --topic=-x --partition 0 --start-offset 5 --execute"
        );
    }
}
