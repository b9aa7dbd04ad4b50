//! The broker lifecycle: registration, heartbeats, fencing, unregistration and producer ID allocation (R1).
//!
//! [`crate::leaders`] decides how these events affect partitions.

pub mod assignment;
mod cordon;
pub mod fencing;
pub mod heartbeat;
pub mod producer_ids;
pub mod registration;
pub mod unregistration;
