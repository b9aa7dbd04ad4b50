//! APIs for topics, partitions and leaders.

mod describe_topic_partitions;
mod local;
mod metadata;

use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_requests::dispatch::HandlerTable;
use wire::ApiKey;

use crate::auto_create::TopicCreator;

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<Arc<TopicCreator>> = &[
    (ApiKey::Metadata, |raw, creator| raw.run_sync_or_close(RequestContext::has_no_live_brokers, |ctx, request| metadata::handle(ctx, creator, request))),
    (ApiKey::DescribeTopicPartitions, |raw, _| raw.run_sync_or_close(RequestContext::has_no_live_brokers, describe_topic_partitions::handle)),
];
