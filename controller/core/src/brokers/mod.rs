//! The life of a broker's process: its registration, its heartbeats, its end, and what it is given for itself (R1).
//!
//! What its coming and going does to partitions is decided in [`crate::leaders`].

pub mod assignment;
mod cordon;
pub mod fencing;
pub mod heartbeat;
pub mod producer_ids;
pub mod registration;
pub mod unregistration;
