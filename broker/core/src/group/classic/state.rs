//! Where a classic group stands.
//!
//! ```text
//!            join                 all joined, or time over
//!   Empty ─────────► Preparing ──────────────────────────► Completing
//!     ▲                ▲  │                                    │ the leader's assignment is written
//!     │ nobody is left │  │  join, leave, silence              ▼
//!     └────────────────┼──┘◄──────────────────────────────── Stable
//!                      └──────────────────────────────────────┘
//! ```
//! A group that is gone is no state: it is not in the shard.

/// Where a group stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "ClassicGroupState")]
pub enum GroupState {
    /// No members; offsets at most.
    Empty,
    /// Members are joining the next generation.
    PreparingRebalance,
    /// All have joined; the leader's assignment is awaited.
    CompletingRebalance,
    /// All have their part, or can have it.
    Stable,
}

impl GroupState {
    /// Kafka's name (G-5).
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
