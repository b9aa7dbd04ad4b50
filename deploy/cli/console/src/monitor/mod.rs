//! Observes the cluster in the background with the console's own credentials. All pages read the same state, so the
//! load on the cluster does not depend on how many are open.
//!
//! `follower`, `status` and `sampler` query the cluster. `state` holds the results, in the types of the other modules.

pub mod check;
pub mod failovers;
mod follower;
pub mod groups;
mod next_record;
pub mod offsets;
pub mod progress;
mod sampler;
pub mod series;
pub mod state;
mod status;
pub mod timeline;
mod traffic;

use state::Monitor;

/// Keeps the monitor's state current, forever.
pub async fn run(monitor: &Monitor) {
    tokio::join!(
        follower::run(monitor),
        status::collect_status(monitor),
        status::collect_sizes(monitor),
        status::collect_cleanup_policy(monitor),
        status::collect_security(monitor),
        status::collect_mirrors(monitor),
        sampler::run(monitor),
    );
}
