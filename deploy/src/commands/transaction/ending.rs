//! How a transaction ends, in the same words wherever it is shown.

use serde::Serialize;

use crate::cluster::transactions::holds::Hold;
use crate::cluster::transactions::known::{Stage, Transaction};
use crate::terminal::quoted;
use crate::terminal::times::{dated, spanned};

/// Who ends a transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "by", rename_all = "snake_case")]
pub enum Ending {
    /// Its producer, or else its coordinator.
    Producer {
        /// When the coordinator may abort it, in ms since 1970.
        timeout_at_ms: i64,
    },
    /// Whoever runs its two-phase commit.
    ExternalCoordinator,
    /// It is decided, and its partitions are being told.
    Markers {
        /// Else it is aborted.
        committed: bool,
    },
    /// It hangs.
    Nobody {
        /// What aborts it.
        command: String,
    },
    /// It cannot be told.
    Unknown {
        /// In words.
        why: String,
    },
}

impl Ending {
    /// Of one that its coordinator knows; none where it has ended.
    pub fn of(known: &Transaction) -> Option<Self> {
        Some(match known.stage() {
            Stage::Open if known.is_two_phase() => Self::ExternalCoordinator,
            Stage::Open => Self::Producer {
                timeout_at_ms: known.started_ms?.saturating_add(known.timeout_ms.into()),
            },
            Stage::Committing => Self::Markers { committed: true },
            Stage::Aborting => Self::Markers { committed: false },
            Stage::Committed | Stage::Aborted | Stage::Idle => return None,
        })
    }

    /// What follows "ends".
    pub fn words(&self, now_ms: i64) -> String {
        match self {
            Self::Producer { timeout_at_ms } if *timeout_at_ms < now_ms => format!(
                "by its timeout, which passed at {}: its coordinator is about to abort it",
                dated(*timeout_at_ms)
            ),
            Self::Producer { timeout_at_ms } => format!(
                "by its producer, or by its timeout at {} (in {})",
                dated(*timeout_at_ms),
                spanned(timeout_at_ms - now_ms)
            ),
            Self::ExternalCoordinator => {
                "by its external coordinator (two-phase commit); it has no timeout".to_owned()
            }
            Self::Markers { committed } => format!(
                "when its markers are written: it is {}",
                if *committed { "committed" } else { "aborted" }
            ),
            Self::Nobody { .. } => "never: it hangs".to_owned(),
            Self::Unknown { why } => format!("nobody can tell how: {why}"),
        }
    }
}

/// The command that aborts a transaction that hangs.
pub fn release_command(hold: &Hold) -> String {
    // After a blank such a name would be taken for an option.
    let gap = if hold.at.topic.starts_with('-') { '=' } else { ' ' };
    format!(
        "millrace transaction abort --topic{gap}{} --partition {} --start-offset {} --execute",
        quoted(&hold.at.topic),
        hold.at.partition,
        hold.start_offset
    )
}

/// A transactional id as the last word of a command.
pub fn as_argument(id: &str) -> String {
    let dashes = if id.starts_with('-') { "-- " } else { "" };
    format!("{dashes}{}", quoted(&crate::terminal::printable(id)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::transactions::verdict::examples::{billing, hold};

    fn words(known: &Transaction, now_ms: i64) -> Option<String> {
        Ending::of(known).map(|ending| ending.words(now_ms))
    }

    #[test]
    fn an_open_transaction_ends_by_its_timeout_at_the_latest() {
        let open = billing("Ongoing", &[0]);
        assert_eq!(
            words(&open, 11_000).as_deref(),
            Some("by its producer, or by its timeout at 1970-01-01T00:01:01Z (in 50 s)")
        );
        assert_eq!(
            words(&open, 62_000).as_deref(),
            Some(
                "by its timeout, which passed at 1970-01-01T00:01:01Z: its coordinator is about to abort it"
            )
        );
    }

    #[test]
    fn two_phase_commit_has_no_timeout_until_it_is_decided() {
        let two_phase = |state| Transaction {
            timeout_ms: i32::MAX,
            ..billing(state, &[0])
        };
        assert_eq!(
            Ending::of(&two_phase("Ongoing")),
            Some(Ending::ExternalCoordinator)
        );
        assert_eq!(
            Ending::of(&two_phase("PrepareCommit")),
            Some(Ending::Markers { committed: true })
        );
        assert_eq!(Ending::of(&two_phase("CompleteCommit")), None);
    }

    #[test]
    fn names_that_look_like_options_can_be_pasted() {
        let mut hold = hold(5);
        hold.at.topic = "-x".to_owned();
        assert_eq!(
            release_command(&hold),
            "millrace transaction abort --topic=-x --partition 0 --start-offset 5 --execute"
        );
        assert_eq!(as_argument("-a b"), "-- '-a b'");
    }
}
