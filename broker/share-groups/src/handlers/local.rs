//! A type for Rust's orphan rule.

/// Lets this crate implement [`server::ErrorResponse`] for the requests of `wire`.
pub struct Local;
