//! CLI usability: real-world files and arguments, tool output, and commands against an unhealthy cluster.

mod diagnosis;
mod dry_runs;
mod files;
mod managing;
mod reading;
mod reassignments;
mod records;
mod transactions;
mod unresponsive;
mod writing;
