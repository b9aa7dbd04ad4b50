//! Runs that every change must pass: the bugs that the simulator has found, a few seeds with every feature, and checks of
//! determinism. Each test names what its runs must reach, through [`sim::assertions`].

mod clients;
mod cluster_check;
mod compaction;
mod damage;
mod determinism;
mod diskless;
mod disks;
mod elections;
mod features;
mod groups;
mod mirrors;
mod remote_recovery;
mod rollbacks;
mod seed_search;
mod status;
mod tiering;
mod transactions;
