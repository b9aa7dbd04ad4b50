//! The APIs that write and read a partition's records: Produce, Fetch, ListOffsets, OffsetForLeaderEpoch and DeleteRecords.
//!
//! This crate is always fully optimised, so it must not gain code that runs rarely.
#![deny(clippy::unwrap_used)]

mod delete_records;
mod fetch;
mod fetch_from_follower;
mod fetch_read;
mod fetch_response;
pub mod fetch_sessions;
mod fetch_slice;
mod fetch_throttle;
mod fetch_wait;
mod list_offsets;
mod list_remote_offsets;
mod local;
mod offset_for_leader_epoch;
mod produce;
mod produce_outcomes;
mod produce_verification;
mod schema_validation;
pub mod traffic;

use std::sync::Arc;

use broker_requests::dispatch::HandlerTable;
use wire::ApiKey;

use self::fetch_sessions::FetchSessions;
pub use self::produce::ProduceChecks;

/// What Produce and Fetch need beside the node.
#[derive(Clone)]
pub struct DataPath {
    pub fetch_sessions: Arc<FetchSessions>,
    pub checks: Arc<ProduceChecks>,
}

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<DataPath> = &[
    (ApiKey::Produce, |raw, data_path| raw.dispatch(|ctx, header, request| produce::start(ctx, &data_path.checks, header, request))),
    (ApiKey::Fetch, |raw, data_path| raw.dispatch(|ctx, header, request| fetch::start(ctx, &data_path.fetch_sessions, header, request))),
    (ApiKey::ListOffsets, |raw, _| raw.run_async(list_offsets::handle)),
    (ApiKey::DeleteRecords, |raw, _| raw.run_async(delete_records::handle)),
    (ApiKey::OffsetForLeaderEpoch, |raw, _| raw.run_sync(offset_for_leader_epoch::handle)),
    (ApiKey::DescribeTraffic, |raw, _| raw.run_sync(traffic::handle)),
];
