//! The balancer in the driver, with brokers that report a given load.

mod cluster;
mod full_mode;
mod repair;
mod restarts;
mod stalls;
mod tiered;
