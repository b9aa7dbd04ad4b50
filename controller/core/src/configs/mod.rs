//! Dynamic topic and broker configuration (R4.10–R4.17), and the immediate effects of a change.
//!
//! [`crate::election_config`] interprets the keys that affect elections. The `metadata` crate defines all keys.

pub mod alter_configs;
