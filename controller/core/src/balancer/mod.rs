//! The balancer: it replaces the replicas of lost brokers, and evens out disks, traffic and bytes.
//!
//! ```text
//!  driver ── RoundInput ──► another thread:  pauses ─► model ─► planner ─► admission
//!     ▲                                                                        │
//!     └── commit, which checks each step again ◄──────── FinishedRound ────────┘
//! ```
//!
//! Each round also finds the moves that are stalled, including the moves of operators.
//!
//! Only the moves in progress are in the metadata. Everything else is soft state, which a failover resets.

mod admission;
pub(crate) mod commit;
mod copies;
mod input;
mod memory;
mod model;
mod obstacles;
mod pauses;
mod progress;
mod round;
mod running;
mod stalls;
mod status;

pub(crate) use input::{ReceivedReport, RoundInput};
pub(crate) use memory::Memory;
pub use round::{FinishedRound, Round};
pub use status::{BalancerStatus, MoveStatus, Stall, UnmetGoal, Wait};
