//! The states of a classic group.
//!
//! ```text
//!            join                 all joined, or timeout
//!   Empty ─────────► Preparing ──────────────────────────► Completing
//!     ▲                ▲  │                                    │ the leader's assignment is written
//!     │ no member left │  │  join, leave, session timeout      ▼
//!     └────────────────┼──┘◄──────────────────────────────── Stable
//!                      └──────────────────────────────────────┘
//! ```
//! There is no `Dead` state: a deleted group is removed from the shard.

/// The state of a classic group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "ClassicGroupState")]
pub enum GroupState {
    /// The group has no members, but may have offsets.
    Empty,
    /// Members are joining the next generation.
    PreparingRebalance,
    /// All members have joined, and the group waits for the leader's assignment.
    CompletingRebalance,
    /// Every member has its assignment or can request it.
    Stable,
}

impl GroupState {
    /// Returns Kafka's name for the state (G-5).
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
        }
    }
}
