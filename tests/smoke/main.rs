//! Smoke tests: every main feature once, on real processes. They need no outside program and pass with unoptimised builds.
//!
//! The tests in `replicated` share one cluster, and those in `secured` another. A test that stops a node starts its own.
//! The details of a feature belong in `tests/e2e`.

mod failovers;
mod recovery;
mod replicated;
mod secured;
mod shared;
mod up;
mod upgrades;
