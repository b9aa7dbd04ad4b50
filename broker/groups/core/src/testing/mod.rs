//! Fixtures for the tests of this crate and of those that build on it.
#![allow(clippy::unwrap_used)]

pub mod fixture;
pub mod images;
pub mod streams_fixture;
