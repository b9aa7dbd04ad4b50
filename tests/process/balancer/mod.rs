//! The balancer, which moves replicas by itself.

mod disks;
mod fixture;
mod modes;
mod repair;
mod scale;
mod smoke;
pub mod suite;
mod traffic;
