//! The handlers of Produce, Fetch and OffsetForLeaderEpoch.

mod fetch;
mod fetch_from_follower;
mod fetch_read;
mod fetch_response;
mod fetch_slice;
mod fetch_throttle;
mod fetch_wait;
mod offset_for_leader_epoch;
mod produce;
mod produce_verification;
mod schema_validation;

use wire::ApiKey;

use crate::request::dispatch::HandlerTable;

/// The APIs of the data path.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable = &[
    (ApiKey::Produce, |raw| raw.dispatch(produce::start)),
    (ApiKey::Fetch, |raw| raw.dispatch(fetch::start)),
    (ApiKey::OffsetForLeaderEpoch, |raw| raw.run_sync(offset_for_leader_epoch::handle)),
];
