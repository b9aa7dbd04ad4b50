//! Reads the active partitions of a fetch, waits until there is enough data, and responds (F-11 to F-14).

use std::time::Duration;

use broker_core::fetch::{FetchBudget, FetchClient, ReadOutcome};
use broker_core::fetch_session::{FetchContext, ResponseInclusion};
use broker_metrics::Requester;
use broker_metrics::client_traffic::Role;
use broker_requests::context::RequestContext;
use broker_requests::response::HandlerResult;
use wire::RequestHeader;

use super::fetch_from_follower::RackRole;
use super::fetch_read::{self, AuthorizedTopics, FetchParams, PartitionFetchError, PartitionRead, Resolved};
use super::fetch_response;
use super::fetch_throttle::FollowerThrottle;

type Reads = Vec<Result<PartitionRead, PartitionFetchError>>;

pub(super) async fn complete_fetch(
    ctx: RequestContext,
    header: RequestHeader,
    mut fetch_ctx: FetchContext,
    params: FetchParams,
    max_wait: Duration,
) -> HandlerResult {
    let reads = read_or_wait(&ctx, &mut fetch_ctx, &params, max_wait).await;
    reads
        .iter()
        .for_each(|read| record_traffic(&ctx, params.reader, read));
    for read in reads.iter().flatten().filter(|read| read.is_remote) {
        ctx.storage
            .tiered_log(&read.handle)
            .record_remote_bytes(read.size() as u32);
    }
    if let Some(follower_throttle) = FollowerThrottle::for_reader(&ctx, params.reader) {
        reads
            .iter()
            .flatten()
            .for_each(|read| follower_throttle.record(read));
    }
    if let RackRole::Follower(id) = params.rack_role {
        for read in reads.iter().flatten().filter(|read| read.diverging.is_none()) {
            let mut followers = read.handle.followers.lock();
            followers.record_sent_high_watermark(id, read.leader_epoch, read.high_watermark);
        }
    }
    let summaries: Vec<_> = fetch_ctx
        .partitions()
        .iter()
        .zip(&reads)
        .map(|((key, _), read)| (key.clone(), fetch_response::session_summary(read)))
        .collect();
    let listings = params
        .sessions
        .record_response(&fetch_ctx, &summaries, &ctx.image);
    let mut listed: Vec<_> = fetch_ctx
        .partitions()
        .iter()
        .zip(reads)
        .zip(listings)
        .filter(|(_, listing)| *listing == ResponseInclusion::Included)
        .map(|(((key, _), read), _)| (key, read))
        .collect();
    // Unknown partitions come after those that were read (F-2).
    listed.sort_by_key(|(_, read)| {
        read.as_ref()
            .is_err_and(|failure| failure.resolved == Resolved::No)
    });
    let requester = match params.reader {
        FetchClient::Follower { .. } => Requester::Follower,
        FetchClient::Consumer { .. } => Requester::Client,
    };
    fetch_response::encode_response(&ctx, &header, fetch_ctx.session(), listed.into_iter(), requester)
}

/// Records the traffic metrics of one partition read.
fn record_traffic(
    ctx: &RequestContext,
    reader: FetchClient,
    read: &Result<PartitionRead, PartitionFetchError>,
) {
    match (read, reader) {
        (Ok(read), FetchClient::Follower { .. }) => read.handle.traffic.replicated_out(read.size() as u64),
        (Ok(read), FetchClient::Consumer { .. }) => {
            read.handle.record_consumed(read.size() as u64);
            ctx.count_traffic(read.handle.id.topic, Role::Consumer, 0, read.size() as u64);
        }
        (
            Err(PartitionFetchError {
                failed_log: Some(handle),
                ..
            }),
            _,
        ) => handle.traffic.fetch_failed(),
        (Err(_), _) => {}
    }
}

/// Distinguishes the first read of a request, which alone reports a follower's fetch to the lane.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadPass {
    First,
    Retry,
}

/// Reads all partitions in order. Also returns true if the response should be sent now (F-11, F-12).
async fn read_all(
    ctx: &RequestContext,
    fetch_ctx: &FetchContext,
    params: &FetchParams,
    authorized: &mut AuthorizedTopics,
    max_wait: Duration,
    pass: ReadPass,
) -> (Reads, bool) {
    let mut budget = FetchBudget::new(params.sizes);
    let mut outcome = ReadOutcome::Normal;
    let partitions = fetch_ctx.partitions();
    ctx.node.metrics.partition_reads.inc_by(partitions.len() as u64);
    let mut reads = Vec::with_capacity(partitions.len());
    let mut follower_throttle = FollowerThrottle::for_reader(ctx, params.reader);
    for (key, requested) in partitions {
        let mut read = match params.param_error {
            Some(code) => Err(PartitionFetchError::new(code)),
            None => fetch_read::read(ctx, params, key, requested, &budget, authorized).await,
        };
        match &mut read {
            Ok(read) => {
                if let Some(follower_throttle) = &mut follower_throttle {
                    follower_throttle.maybe_throttle(read, requested.offset);
                }
                budget.consume(read.size() as u64);
                if read.diverging.is_some() || read.preferred_read_replica.is_some() {
                    outcome = ReadOutcome::RespondImmediately;
                } else if let (FetchClient::Follower { id, epoch }, ReadPass::First) = (params.reader, pass) {
                    fetch_read::report_follower_fetch(ctx, params, id, epoch, requested, read);
                }
                if let RackRole::Follower(id) = params.rack_role
                    && read
                        .handle
                        .followers
                        .lock()
                        .needs_high_watermark(id, read.high_watermark)
                {
                    outcome = ReadOutcome::RespondImmediately;
                }
            }
            Err(_) => outcome = ReadOutcome::RespondImmediately,
        }
        reads.push(read);
    }
    // Waiting cannot lengthen a slice of an older segment, but a download can still add to `min_bytes`.
    let mut slices = reads.iter().flatten().filter_map(|read| read.slice.as_ref());
    if slices.any(|slice| slice.is_in_older_segment)
        && !reads.iter().flatten().any(PartitionRead::awaits_store)
    {
        outcome = ReadOutcome::RespondImmediately;
    }
    let max_wait = match pass {
        ReadPass::First => wait_limit(ctx, &reads, max_wait),
        ReadPass::Retry => max_wait,
    };
    let is_complete = fetch_ctx.is_empty() || budget.should_respond_now(max_wait, outcome);
    (reads, is_complete)
}

/// As in Kafka, `remote.fetch.max.wait.ms` replaces the client's limit for a remote read. Local records never wait longer
/// for the store than the client allows.
fn wait_limit(ctx: &RequestContext, reads: &Reads, max_wait: Duration) -> Duration {
    let Some(remote) = &ctx.storage.remote else {
        return max_wait;
    };
    if !reads.iter().flatten().any(PartitionRead::awaits_store) {
        return max_wait;
    }
    let remote_wait = remote.limits.current().fetch_wait;
    if reads.iter().flatten().any(|read| read.slice.is_some()) {
        remote_wait.min(max_wait)
    } else {
        remote_wait
    }
}

/// Reads until there is enough data, a result needs an immediate response, or `max_wait` expires (F-13).
async fn read_or_wait(
    ctx: &RequestContext,
    fetch_ctx: &mut FetchContext,
    params: &FetchParams,
    max_wait: Duration,
) -> Reads {
    let authorized = &mut AuthorizedTopics::default();
    let (reads, is_complete) = read_all(ctx, fetch_ctx, params, authorized, max_wait, ReadPass::First).await;
    if is_complete {
        return reads;
    }
    let max_wait = wait_limit(ctx, &reads, max_wait);
    drop(reads);
    let _gauge = ctx.node.metrics.purgatory.fetch();
    let deadline = task::sleep(max_wait);
    tokio::pin!(deadline);
    loop {
        let remaining = tokio::select! {
            biased;
            () = &mut deadline => Duration::ZERO,
            () = params.watcher.woken() => max_wait,
        };
        params.sessions.add_changed(fetch_ctx, &params.watcher);
        let (reads, is_complete) =
            read_all(ctx, fetch_ctx, params, authorized, remaining, ReadPass::Retry).await;
        if is_complete {
            return reads;
        }
    }
}
