//! The `millrace` command: its input and output, `produce`, `consume`, `status` and `explain`. The commands of one feature
//! are tested with that feature.

mod advice;
pub mod bench;
mod client_failures;
mod cluster_check;
mod cluster_file;
mod commands;
mod diagnosis;
pub mod dry_runs;
pub mod explained;
mod files;
pub mod fixture;
mod json_output;
mod outages;
mod reading;
mod records;
mod scrub;
mod search;
mod smoke;
pub mod speed;
mod traffic;
mod unresponsive;
mod writing;
mod wrong_protocol;
