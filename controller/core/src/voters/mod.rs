//! Who has a vote in the quorum (R5.12–R5.16). An operator changes what a controller has a claim to, in [`wishes`]; whoever
//! leads makes the votes follow the claims, one step at a time, in [`reconcile`]. Both stand in the log, so the next leader goes on.
//!
//! ```text
//!  it calls ─► Learner ── claims a vote, has caught up, answers ──► Voter
//!               ▲  │  ▲──────── was removed, the rest can go on ────┘ │
//!      it calls │  ▼ was removed and is gone                          │
//!               Vacant ◄───────── another directory has come ─────────┘
//! ```
//!
//! Must not know the consensus library, or how anybody is asked.

pub mod members;
pub mod reconcile;
pub mod requests;
#[cfg(test)]
mod tests;
