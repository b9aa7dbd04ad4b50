//! Feature levels, upgrades from older releases, and rollbacks.

mod all_features;
mod drill;
mod feature_levels;
mod mixed_quorum;
mod private_apis;
mod smoke;
pub mod suite;
