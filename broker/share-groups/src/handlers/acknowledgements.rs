//! Applies the acknowledgements of a ShareFetch or ShareAcknowledge request, and waits until they are stored (H-7 to H-9,
//! H-12).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_groups::handlers::api_error::ApiError;
use broker_requests::context::RequestContext;
use ids::{Offset, PartitionId};
use share_groups_core::error_codes::code_for_acknowledge;
use share_groups_core::{AcknowledgeRefusal, AcknowledgeType, Acknowledgement, SessionKey, ShareConfig};
use task::timeout;
use tokio::sync::oneshot;
use wire::ErrorCode;

use super::access;
use crate::driver;
use crate::registry::ShareRegistry;

/// The acknowledgement types, in the order of their codes.
const TYPES: [AcknowledgeType; 5] = [
    AcknowledgeType::Gap,
    AcknowledgeType::Accept,
    AcknowledgeType::Release,
    AcknowledgeType::Reject,
    AcknowledgeType::Renew,
];

/// The acknowledgements of one partition, or what is wrong with them.
pub type Parsed = Result<Vec<Acknowledgement>, &'static str>;

/// Converts batches, each with its first offset, last offset and type codes (H-8). `may_renew` is `IsRenewAck`.
pub fn parse<'a>(batches: impl Iterator<Item = (i64, i64, &'a [i8])>, may_renew: bool) -> Parsed {
    let mut parsed = Vec::new();
    let mut previous_last = 0;
    for (first, last, codes) in batches {
        if first < previous_last || last < first || last == i64::MAX {
            return Err("the acknowledgement batches are not in offset order");
        }
        previous_last = last;
        let offsets_per_code = match codes.len() {
            1 => last - first + 1,
            count if count as i64 == last - first + 1 => 1,
            _ => return Err("an acknowledgement batch needs one type, or one for each offset"),
        };
        let mut start = first;
        for run in codes.chunk_by(|one, next| one == next) {
            let kind = usize::try_from(run[0]).ok().and_then(|code| TYPES.get(code));
            let kind = kind.filter(|kind| may_renew || **kind != AcknowledgeType::Renew);
            let end = start + offsets_per_code * run.len() as i64;
            parsed.push(Acknowledgement {
                offsets: Offset(start)..Offset(end),
                kind: *kind.ok_or("an acknowledgement type is unknown, or renews without IsRenewAck")?,
            });
            start = end;
        }
    }
    Ok(parsed)
}

/// Returns the result of each partition. A partition that is listed twice gets its first error.
pub async fn apply(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    key: &SessionKey,
    config: &ShareConfig,
    partitions: Vec<(PartitionId, Parsed)>,
) -> BTreeMap<PartitionId, ApiError> {
    let metrics = &ctx.node.metrics.share;
    metrics
        .acknowledge_requests
        .inc_by((!partitions.is_empty()).into());
    let started: Vec<_> = partitions
        .into_iter()
        .map(|(id, parsed)| (id, start(ctx, share, key, config, id, parsed)))
        .collect();
    let deadline = ctx.node.now().after(share.state_timeout);
    let mut results: BTreeMap<PartitionId, ApiError> = BTreeMap::new();
    for (id, started) in started {
        let result = match started {
            Ok(Some(stored)) => wait_until_stored(stored, deadline.since(ctx.node.now())).await,
            other => other.map(drop),
        };
        let known = results.entry(id).or_default();
        if let Err(error) = result
            && !known.code.is_error()
        {
            metrics.failed_acknowledgements.inc();
            *known = error;
        }
    }
    results
}

fn start(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    key: &SessionKey,
    config: &ShareConfig,
    id: PartitionId,
    parsed: Parsed,
) -> Result<Option<oneshot::Receiver<()>>, ApiError> {
    let acknowledgements = parsed.map_err(|message| ApiError::new(ErrorCode::INVALID_REQUEST, message))?;
    access::check_topic(ctx, id.topic)?;
    let (_, leader_epoch) = driver::find_leader(&ctx.node, &ctx.image, id)?;
    if acknowledgements.is_empty() {
        return Ok(None);
    }
    let handle = share
        .get(&key.group, id, leader_epoch)
        .ok_or(AcknowledgeRefusal::NotAcquired);
    let result = handle.and_then(|handle| handle.acknowledge(&key.member, &acknowledgements, config));
    result.map_err(|refusal| ApiError::new(code_for_acknowledge(refusal), refusal))
}

async fn wait_until_stored(stored: oneshot::Receiver<()>, time_left: Duration) -> Result<(), ApiError> {
    match timeout(time_left, stored).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) => Err(ApiError::new(
            ErrorCode::NOT_LEADER_OR_FOLLOWER,
            "the partition's leader or the group's offsets changed; the records may be delivered again",
        )),
        Err(_) => Err(ApiError::new(
            ErrorCode::COORDINATOR_NOT_AVAILABLE,
            "the share coordinator has not stored the acknowledgements in time; the records may be delivered again",
        )),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_offset_gets_the_type_of_its_code(first in 0..1_000i64, codes in prop::collection::vec(0..5i8, 1..40)) {
            let last = first + codes.len() as i64 - 1;
            let parsed = parse([(first, last, &codes[..])].into_iter(), true).unwrap();

            let by_offset = parsed.iter().flat_map(|range| (range.offsets.start.0..range.offsets.end.0).map(|at| (at, range.kind)));
            assert!(by_offset.eq((first..).zip(codes.iter().map(|code| TYPES[*code as usize]))));
        }

        #[test]
        fn accepted_batches_are_ordered_and_not_empty(
            batches in prop::collection::vec((-2..9i64, prop_oneof![-2..9i64, Just(i64::MAX)], prop::collection::vec(-1..6i8, 0..3)), 0..3),
        ) {
            let parsed = parse(batches.iter().map(|(first, last, codes)| (*first, *last, &codes[..])), false);

            let parsed = parsed.unwrap_or_default();
            assert!(parsed.iter().all(|range| !range.offsets.is_empty() && range.kind != AcknowledgeType::Renew));
            assert!(parsed.is_sorted_by_key(|range| range.offsets.start));
        }
    }
}
