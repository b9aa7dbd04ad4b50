//! Subscriptions by regular expression (G-38).
//!
//! This module must not decide when a regular expression is resolved.

use std::collections::BTreeSet;

use broker_requests::context::RequestContext;
use groups_core::{RegexMatches, TopicName};
use metadata::security::{Operation, ResourceType};
use server::Authorize as _;
use server::full_match::compile;

use super::group;

/// Finds the matching topics that the client may describe, and reports them to the group's coordinator.
pub async fn resolve(ctx: RequestContext, group: String, patterns: Vec<String>) {
    let ctx = ctx.with_latest_image();
    let lookup = {
        let ctx = ctx.clone();
        move || {
            patterns
                .iter()
                .map(|pattern| (pattern.clone(), matching_topics(&ctx, pattern)))
                .collect()
        }
    };
    let result = RegexMatches {
        group: group.as_str().into(),
        version: ctx.image.next_offset.0,
        matches: task::run_blocking(lookup).await,
    };
    // The coordinator repeats its request if it gets no result.
    let _ = group::call_coordinator(&ctx, &group, result).await;
}

fn matching_topics(ctx: &RequestContext, pattern: &str) -> BTreeSet<TopicName> {
    let Some(regex) = compile(pattern) else {
        return BTreeSet::new();
    };
    (ctx.image.topic_names.keys())
        .filter(|name| regex.is_match(name.as_bytes()))
        .filter(|name| ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, name))
        .map(|name| name.as_str().into())
        .collect()
}
