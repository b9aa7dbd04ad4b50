//! Describes a resource, and adds the findings that concern it.
//!
//! This module must not judge. What is wrong, and what to do about it, comes from the [rules](crate::rules) alone.

mod balancer;
mod broker;
mod controller;
mod explanation;
mod feature;
mod topic;

pub use self::balancer::balancer;
pub use self::broker::broker;
pub use self::controller::{controller, quorum};
pub use self::explanation::{Explanation, Health};
pub use self::feature::feature;
pub use self::topic::{cluster, count_partitions, group, partition, partition_line, topic};
