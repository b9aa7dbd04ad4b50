//! A broker's calls to share coordinators.

use broker_core::share::Request;

/// A call that waits for a share coordinator.
#[derive(Clone)]
pub(super) struct ShareCall {
    pub request: Request,
    pub origin: CallOrigin,
}

/// What sent a call. Each has a number that is unique in the process.
#[derive(Clone, Copy)]
pub(super) enum CallOrigin {
    /// A share partition, which retries until the coordinator decides.
    Partition(u64),
    /// A job of a group coordinator.
    Job(u64),
}
