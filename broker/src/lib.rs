//! The broker as a program: it connects the features, starts and stops them, and serves the admin APIs.
//!
//! The simulator runs the public modules under a seed. It replaces the threads, the sockets and the streams to the
//! controllers.
//!
//! Each folder imports only from those listed before it, and `cargo tidy` checks that.
#![deny(clippy::unwrap_used)]

pub mod components;

mod audit_topic;

pub mod balancer;

pub mod admin_apis;

pub mod run;
