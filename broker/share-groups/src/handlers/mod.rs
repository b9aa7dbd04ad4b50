//! Share groups: their members, the delivery of their records, their offsets, and the share coordinator's APIs.

mod access;
mod acknowledgements;
mod alter_share_group_offsets;
mod delete_share_group_offsets;
mod describe_share_group_offsets;
mod in_flight;
mod local;
mod session;
mod share_acknowledge;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
mod share_state;

use std::sync::Arc;

use broker_requests::dispatch::HandlerTable;
use wire::ApiKey;
use wire::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, WriteShareGroupStateRequest,
};

use crate::registry::ShareRegistry;

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<Arc<ShareRegistry>> = &[
    (ApiKey::ShareGroupHeartbeat, |raw, share| raw.run_async_with(share, share_group_heartbeat::handle)),
    (ApiKey::ShareGroupDescribe, |raw, share| raw.run_async_with(share, share_group_describe::handle)),
    (ApiKey::ShareFetch, |raw, share| raw.dispatch(|ctx, header, request| share_fetch::start(ctx, Arc::clone(share), header, request))),
    (ApiKey::ShareAcknowledge, |raw, share| raw.run_async_with(share, share_acknowledge::handle)),
    (ApiKey::InitializeShareGroupState, |raw, _| raw.run_async(share_state::handle::<InitializeShareGroupStateRequest>)),
    (ApiKey::ReadShareGroupState, |raw, _| raw.run_async(share_state::handle::<ReadShareGroupStateRequest>)),
    (ApiKey::WriteShareGroupState, |raw, _| raw.run_async(share_state::handle::<WriteShareGroupStateRequest>)),
    (ApiKey::DeleteShareGroupState, |raw, _| raw.run_async(share_state::handle::<DeleteShareGroupStateRequest>)),
    (ApiKey::ReadShareGroupStateSummary, |raw, _| raw.run_async(share_state::handle::<ReadShareGroupStateSummaryRequest>)),
    (ApiKey::DescribeShareGroupOffsets, |raw, share| raw.run_async_with(share, describe_share_group_offsets::handle)),
    (ApiKey::AlterShareGroupOffsets, |raw, share| raw.run_async_with(share, alter_share_group_offsets::handle)),
    (ApiKey::DeleteShareGroupOffsets, |raw, share| raw.run_async_with(share, delete_share_group_offsets::handle)),
];
