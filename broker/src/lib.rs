//! The broker as a program: its startup and shutdown, the admin APIs, and the other work that is rare.
//!
//! The simulator runs the public modules under a seed. It replaces the threads, the sockets and the streams to the
//! controllers.
//!
//! Each folder imports only from those listed before it, and `cargo tidy` checks that.
#![deny(clippy::unwrap_used)]

mod audit_topic;

pub mod balancer;

pub mod admin_apis;

pub mod run;
