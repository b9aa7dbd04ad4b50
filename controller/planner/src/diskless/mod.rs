//! Places the leaders of diskless partitions. This needs only the metadata, so an election never waits for a load report.

mod moves;
mod placement;

pub use moves::plan;
pub use placement::{LeaderPlacer, can_lead, ready_brokers};
