//! The controller quorum: elections, voters, and the metadata log.

mod bootstrap_controller;
mod elections;
pub mod faults;
pub mod history;
mod identity;
mod learners;
pub mod overload;
mod private_files;
pub mod scale;
mod smoke;
mod startup;
pub mod store;
pub mod store_crashes;
mod strangers;
pub mod suite;
pub mod voters;
