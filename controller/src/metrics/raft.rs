//! The equivalents of Kafka's `raft-metrics` and `raft-channel-metrics`. Offsets are metadata offsets.

use ids::{ControllerId, MetadataOffset};
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use observe::{Collected, Metrics};

use super::counters::ControllerMetrics;
use crate::apis::ServiceContext;
use crate::quorum::{RaftNode, RaftRole};

const PREFIX: &str = "kafka_server_raftmetrics";
const LEGACY_PREFIX: &str = "kafka_server_raft_metrics";

/// Registers aliases for the metrics that an earlier release exported with another prefix.
pub fn register_legacy_names(metrics: &Metrics) {
    for name in [
        "current_leader",
        "current_epoch",
        "log_end_offset",
        "high_watermark",
        "number_of_voters",
    ] {
        metrics.add_alias(&format!("{PREFIX}_{name}"), &format!("{LEGACY_PREFIX}_{name}"));
    }
}

/// Collects this controller's view of the quorum. `image` is the committed image.
pub fn collect(
    metrics: &ControllerMetrics,
    context: &ServiceContext,
    image: &Image,
    collected: &mut Collected,
) {
    let quorum = &context.quorum;
    let now = context.clock.now();
    let status = quorum.status();
    let id = |id: Option<ControllerId>| f64::from(id.map_or(-1, |id| id.0));
    let log_end = log_end_offset(context, image);
    let voters = quorum
        .member_statuses()
        .iter()
        .filter(|member| member.is_voter)
        .count();
    let commits = metrics.commit_ms.summary(now);
    let mut gauge =
        |name: &str, help: &str, value: f64| collected.gauge(&format!("{PREFIX}_{name}"), help, value);
    gauge(
        "current_leader",
        "ID of the quorum leader, or -1 if unknown.",
        id(status.leader.map(|(leader, _)| leader)),
    );
    gauge(
        "current_vote",
        "ID of the controller that this controller voted for, or -1 if it has not voted.",
        id(quorum.voted_for()),
    );
    gauge("current_epoch", "The current Raft term.", status.term.0 as f64);
    gauge(
        "log_end_offset",
        "End offset of this controller's metadata log.",
        log_end.0 as f64,
    );
    gauge(
        "high_watermark",
        "End offset of the committed metadata.",
        image.next_offset.0 as f64,
    );
    gauge(
        "number_of_voters",
        "Number of voters in the quorum.",
        voters as f64,
    );
    gauge(
        "append_records_rate",
        "Records per second that this controller committed as leader.",
        metrics.appended.summary(now).per_second,
    );
    gauge(
        "fetch_records_rate",
        "Records per second that this controller replicated from the leader.",
        metrics.fetched.summary(now).per_second,
    );
    gauge(
        "commit_latency_avg",
        "Average time from a proposal to its commit, in milliseconds.",
        commits.mean,
    );
    gauge(
        "commit_latency_max",
        "Maximum time from a proposal to its commit, in milliseconds.",
        commits.max,
    );
    collect_state(status.role, collected);
    collect_traffic(quorum, collected);
}

fn log_end_offset(context: &ServiceContext, image: &Image) -> MetadataOffset {
    let last = context
        .quorum
        .last_batch()
        .and_then(|bytes| MetadataBatch::decode(&bytes).ok());
    last.map_or(image.next_offset, |last| last.end_offset().max(image.next_offset))
}

fn collect_state(role: RaftRole, collected: &mut Collected) {
    let help = "1 for the label that matches this controller's current role in the quorum.";
    let kafka_state = match role {
        RaftRole::Learner => "observer",
        other => other.as_str(),
    };
    collected.gauge_with_labels(
        &format!("{PREFIX}_current_state"),
        help,
        &[("current_state", kafka_state)],
        1.0,
    );
    for each in [
        RaftRole::Leader,
        RaftRole::Follower,
        RaftRole::Candidate,
        RaftRole::Learner,
    ] {
        let name = format!("{LEGACY_PREFIX}_current_state");
        collected.gauge_with_labels(
            &name,
            help,
            &[("state", each.as_str())],
            f64::from(u8::from(each == role)),
        );
    }
}

fn collect_traffic(quorum: &RaftNode, collected: &mut Collected) {
    let (requests, outgoing) = quorum.traffic.requests.totals();
    let (responses, incoming) = quorum.traffic.responses.totals();
    for (name, help, count) in [
        ("request", "Requests to other controllers.", requests),
        (
            "outgoing_byte",
            "Bytes in requests to other controllers.",
            outgoing,
        ),
        ("response", "Responses from other controllers.", responses),
        (
            "incoming_byte",
            "Bytes in responses from other controllers.",
            incoming,
        ),
    ] {
        collected.counter_with_labels(
            &format!("kafka_server_raftchannelmetrics_{name}_total"),
            help,
            &[],
            count,
        );
    }
}
