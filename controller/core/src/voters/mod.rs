//! The voters of the quorum (R5.12–R5.16). An operator changes a controller's desired role through [`requests`]. The
//! leader then moves the actual roles toward the desired ones, one step at a time, in [`reconcile`]. Both roles are
//! stored in the log, so the next leader continues the work.
//!
//! ```text
//!  connects ─► Learner ── desired voter, caught up, responsive ──► Voter
//!               ▲  │  ▲──────── removed, and a majority remains ─────┘ │
//!      connects │  ▼ removed and unresponsive                          │
//!               Vacant ◄───────── replaced by another directory ───────┘
//! ```
//!
//! This module must not know openraft, or how controllers are probed.

pub mod members;
pub mod reconcile;
pub mod requests;
#[cfg(test)]
mod tests;
