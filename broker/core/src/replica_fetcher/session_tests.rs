//! Tests of the requests that a fetcher sends within fetch sessions.

use ids::Offset;
use proptest::prelude::*;

use super::*;
use crate::fetch_session::SessionEpoch;
use crate::testing::{at, partition};

const SESSION: SessionId = SessionId(77);
const EPOCH: LeaderEpoch = LeaderEpoch(7);
const RECORDS: PartitionResponse = PartitionResponse::Records {
    high_watermark: HighWatermark(Offset(0)),
    last_stable: Offset(0),
    log_start: LogStart(Offset(0)),
};

fn local(end: i64) -> LocalLog {
    LocalLog {
        start: LogStart(Offset(0)),
        end: LogEnd(Offset(end)),
        last_epoch: Some(EPOCH),
    }
}

fn add(fetcher: &mut ReplicaFetcher, index: i32, end: i64) {
    let _ = fetcher.add_partition(partition(index), EPOCH, local(end), HighWatermark(Offset(end)));
}

fn next_plan(
    fetcher: &mut ReplicaFetcher,
    throttling: impl FnMut(PartitionId, LogEnd) -> Throttling,
) -> FetchPlan {
    match fetcher.next_throttled_action(at(1_000), throttling) {
        FetchAction::Send(plan) => plan,
        other => panic!("{other:?}"),
    }
}

fn exempt(_: PartitionId, _: LogEnd) -> Throttling {
    Throttling::Exempt
}

fn with_session(partitions: i32) -> ReplicaFetcher {
    let mut fetcher = ReplicaFetcher::new(BrokerId(1), Duration::from_secs(1));
    (0..partitions).for_each(|index| add(&mut fetcher, index, 0));
    let full = next_plan(&mut fetcher, exempt);
    assert_eq!(
        fetcher.on_response(full.request, Some(SESSION), &BTreeMap::new(), at(0)),
        []
    );
    fetcher
}

#[test]
fn a_request_examines_and_lists_only_the_partitions_that_changed() {
    let mut fetcher = with_session(10_000);
    let idle = next_plan(&mut fetcher, |_, _| panic!("nothing has changed"));
    assert_eq!(
        (idle.session, idle.fetches.len()),
        (Some((SESSION, SessionEpoch::FIRST)), 0)
    );
    let _ = fetcher.on_response(
        idle.request,
        Some(SESSION),
        &[(partition(5), RECORDS)].into(),
        at(0),
    );
    fetcher.on_appended(partition(5), EPOCH, LogWriteOutcome::Done(local(3)), at(0));
    fetcher.remove_partition(partition(6));

    let mut examined = Vec::new();
    let plan = next_plan(&mut fetcher, |id, end| {
        examined.push(id);
        exempt(id, end)
    });

    assert_eq!(examined, [partition(5)]);
    assert_eq!((plan.fetches.len(), plan.fetches[0].1.offset), (1, Offset(3)));
    assert_eq!(plan.forgotten, [partition(6)]);
}

#[test]
fn a_full_request_follows_the_end_of_a_session() {
    let outcomes: [fn(&mut ReplicaFetcher, FetchRequestId); 3] = [
        |fetcher, request| fetcher.unreachable(request, at(0)),
        |fetcher, request| drop(fetcher.on_response(request, None, &BTreeMap::new(), at(0))),
        |fetcher, request| drop(fetcher.on_response(request, Some(SessionId(78)), &BTreeMap::new(), at(0))),
    ];
    for end_session in outcomes {
        let mut fetcher = with_session(3);
        let incremental = next_plan(&mut fetcher, exempt);
        end_session(&mut fetcher, incremental.request);

        let plan = next_plan(&mut fetcher, exempt);

        assert_eq!((plan.session, plan.fetches.len()), (None, 3));
    }
}

#[test]
fn a_throttled_partition_leaves_the_session_even_if_it_got_no_records() {
    let only_first = |throttling| {
        move |id, _| {
            if id == partition(0) {
                throttling
            } else {
                Throttling::Exempt
            }
        }
    };
    let mut fetcher = with_session(2);
    fetcher.recheck_throttles();
    let mut changes = |throttling| {
        let plan = next_plan(&mut fetcher, only_first(throttling));
        let _ = fetcher.on_response(plan.request, Some(SESSION), &BTreeMap::new(), at(0));
        (plan.fetches.len(), plan.forgotten.len())
    };

    assert_eq!(changes(Throttling::WithinQuota), (0, 0));
    assert_eq!(changes(Throttling::OverQuota), (0, 1));
    assert_eq!(changes(Throttling::WithinQuota), (1, 0));
}

/// The sessions as a leader builds them from the requests.
#[derive(Default)]
struct Leader {
    sessions: BTreeMap<SessionId, BTreeMap<PartitionId, PartitionFetch>>,
    in_flight: Vec<(FetchRequestId, SessionId)>,
}

impl Leader {
    fn receive(&mut self, plan: FetchPlan) -> &BTreeMap<PartitionId, PartitionFetch> {
        let id = plan
            .session
            .map_or(SessionId(self.sessions.len() as i32 + 1), |(id, _)| id);
        self.in_flight.push((plan.request, id));
        let session = self.sessions.entry(id).or_default();
        session.extend(plan.fetches);
        session.retain(|partition, _| !plan.forgotten.contains(partition));
        session
    }

    fn is_fetching(&self, partition: PartitionId) -> bool {
        self.in_flight
            .iter()
            .any(|(_, id)| self.sessions[id].contains_key(&partition))
    }
}

proptest! {
    /// The reference examines every partition for every request.
    #[test]
    fn a_session_holds_exactly_the_ready_partitions(steps in prop::collection::vec((0..7_u8, 0..5_i32), 1..200)) {
        let (mut fetcher, mut leader) = (ReplicaFetcher::new(BrokerId(1), Duration::from_secs(1)), Leader::default());
        for (time, (kind, index)) in (0..).zip(steps) {
            let now = at(7 * time);
            match kind {
                0 => add(&mut fetcher, index, time as i64),
                1 => fetcher.remove_partition(partition(index)),
                2 => fetcher.on_appended(partition(index), EPOCH, LogWriteOutcome::Done(local(time as i64)), now),
                _ if leader.in_flight.is_empty() => {}
                _ => {
                    let (request, session) = leader.in_flight.remove(index as usize % leader.in_flight.len());
                    let responses = match kind {
                        3 => BTreeMap::from([(partition(index), RECORDS)]),
                        4 => BTreeMap::from([(partition(index), PartitionResponse::Error(PartitionError::Retriable))]),
                        _ => BTreeMap::new(),
                    };
                    let _ = fetcher.on_response(request, (kind != 6).then_some(session), &responses, now);
                }
            }
            let ready = fetcher.partitions.iter().filter(|(id, state)| state.is_ready(now) && !leader.is_fetching(**id));
            let ready: BTreeMap<_, _> = ready.map(|(id, state)| (*id, state.fetch_params())).collect();
            let is_appending = fetcher.partitions.values().any(|partition| partition.stage == FetchStage::Appending);
            match fetcher.next_action(now) {
                FetchAction::Send(plan) => prop_assert_eq!((leader.receive(plan), is_appending), (&ready, false)),
                _ => prop_assert!(ready.is_empty() || is_appending || leader.in_flight.len() == MAX_IN_FLIGHT_REQUESTS),
            }
        }
    }
}
