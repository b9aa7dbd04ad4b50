//! The private APIs of repairs and the scrub.

mod alter_repairs;
mod describe_repairs;
mod read_replica;

use std::sync::Arc;

use broker_requests::dispatch::HandlerTable;
use wire::ApiKey;

use crate::scrub::Scrubber;

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<Arc<Scrubber>> = &[
    (ApiKey::ReadReplica, |raw, _| raw.run_async(read_replica::handle)),
    (ApiKey::DescribeRepairs, |raw, scrubber| raw.run_async_with(scrubber, describe_repairs::handle)),
    (ApiKey::AlterRepairs, |raw, scrubber| raw.run_async_with(scrubber, alter_repairs::handle)),
];
