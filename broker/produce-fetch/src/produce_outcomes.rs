//! Attributes the results of a Produce request to its client.

use broker_metrics::client_failures::Application;
use broker_metrics::client_traffic::Role;
use broker_requests::context::RequestContext;
use ids::TopicId;
use wire::ErrorCode;
use wire::batch::BatchHeader;
use wire::messages::produce::TopicProduceResponse;

/// Counts a batch that was appended, or its error. `topic` is `None` if it does not exist.
pub fn count(ctx: &RequestContext, topic: Option<TopicId>, batch: Option<&BatchHeader>, code: ErrorCode) {
    let Some(topic) = topic else {
        return;
    };
    if code.is_error() {
        ctx.count_traffic_error(topic, Role::Producer, code);
    } else if let Some(batch) = batch {
        let records = u64::try_from(batch.record_count).unwrap_or(0);
        ctx.count_traffic(topic, Role::Producer, records, batch.size() as u64);
    }
}

/// With `acks=0`, the connection sees no response from which it could record the errors.
pub fn record_unanswered_errors(ctx: &RequestContext, codes: impl Iterator<Item = ErrorCode> + Clone) {
    let failures = ctx.node.metrics.client_failures.listener(&ctx.listener);
    failures.record_response(wire::ApiKey::Produce, codes.clone(), ctx.client_host);
    let application = || {
        Application::new(
            ctx.client_id.as_deref().unwrap_or_default(),
            &ctx.peer.principal.to_string(),
        )
    };
    ctx.session.failed_requests.record_response(
        &failures,
        (wire::ApiKey::Produce, ctx.client_host),
        codes,
        application,
    );
}

/// Notes the topics of the errors, so that a finding can name them.
pub fn note_errors(ctx: &RequestContext, responses: &[TopicProduceResponse]) {
    for topic in responses {
        for partition in topic
            .partition_responses
            .iter()
            .filter(|partition| partition.error_code.is_error())
        {
            ctx.note_topic_error(partition.error_code, &topic.name, topic.topic_id);
        }
    }
}
