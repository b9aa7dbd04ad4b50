//! `cargo acceptance mutants`: planted bugs, which show that the tests of all kinds can fail.

pub mod application;
pub mod checks;
pub mod data_path;
pub mod host_faults;
mod mutant;
mod runner;
pub mod table;
