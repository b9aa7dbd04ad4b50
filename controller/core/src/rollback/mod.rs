//! Recovery from a metadata rollback: the controllers continue from an older state than the brokers have seen.
//!
//! ```text
//!  admission   rejects a broker that followed a lost history, until an operator accepts the loss
//!  reset       raises every counter past the lost history, and discards the ISRs that are from before it
//!  accept      records the operator's decision; `adoption` adds the topics that only the brokers know
//!  rejoin      registers a broker with a report of its logs
//!  deferred    elects the best reported log once enough brokers have rejoined
//!  retention   resumes the retention that the rollback has paused
//! ```

pub mod accept;
pub mod admission;
pub mod adoption;
pub mod deferred;
mod draft;
pub mod rejoin;
pub mod reset;
pub mod retention;
