//! Tests of client quotas.

use proptest::prelude::*;

use super::*;

const KAFKA_WINDOWS: QuotaWindows = QuotaWindows {
    count: 11,
    size: Duration::from_secs(1),
};

fn at(millis: u64) -> Moment {
    Moment::from_start(Duration::from_secs(3600) + Duration::from_millis(millis))
}

fn bytes_per_second(bytes: u64) -> QuotaRate {
    QuotaRate::from_millionths(bytes * 1_000_000)
}

/// Returns the amount that a client gets in `time` if it sends again as soon as its throttle time ends.
fn throughput_in(time: Duration, size: u64, limit: QuotaRate, bucket: &mut QuotaBucket) -> u64 {
    let (mut now, mut taken) = (at(0), 0);
    while now < at(0).after(time) {
        bucket.record(size, limit, 1, now);
        taken += size;
        now = now.after(bucket.throttle_time(now));
    }
    taken
}

#[test]
fn throughput_over_30_seconds_matches_the_quota_for_any_request_size() {
    let limit = bytes_per_second(10_000);
    for size in [100, 1_000, 7_000, 16_384, 60_000, 140_000, 540_000] {
        let mut bucket = QuotaBucket::new(KAFKA_WINDOWS, at(0));
        let taken = throughput_in(Duration::from_secs(30), size, limit, &mut bucket);
        assert!(
            (300_000..=300_000 + 10_000 + size).contains(&taken),
            "{taken} bytes in pieces of {size}"
        );
    }
}

/// In Kafka, a consumer whose next batch exceeds the quota of all windows gets empty responses forever (BC-155).
#[test]
fn a_request_larger_than_all_windows_passes_and_is_charged_in_full() {
    let limit = bytes_per_second(1_000);
    let mut bucket = QuotaBucket::full(KAFKA_WINDOWS, at(0));
    bucket.record(10_000, limit, 1, at(0));
    for round in 0..5 {
        let now = at(round * 50_000);
        assert_eq!(bucket.throttle_time(now), Duration::ZERO, "round {round}");
        bucket.record(50_000, limit, 1, now);
        assert_eq!(bucket.throttle_time(now), Duration::from_secs(50));
    }
}

#[test]
fn a_raised_quota_shortens_the_throttle_time_and_a_lowered_one_does_not_extend_it() {
    let mut bucket = QuotaBucket::full(KAFKA_WINDOWS, at(0));
    bucket.record(110_000, bytes_per_second(1_000), 1, at(0));

    bucket.set_rate(bytes_per_second(20_000), at(20_000));
    assert_eq!(bucket.throttle_time(at(20_000)), Duration::from_secs(4));
    bucket.set_rate(bytes_per_second(1), at(21_000));
    assert_eq!(bucket.throttle_time(at(21_000)), Duration::from_secs(3));
}

#[test]
fn connections_that_share_a_quota_wait_for_each_other() {
    let limit = bytes_per_second(1_000);
    let mut bucket = QuotaBucket::new(KAFKA_WINDOWS, at(0));
    let waits: Vec<u64> = (0..4)
        .map(|_| {
            bucket.record(5_000, limit, 4, at(0));
            bucket.throttle_time(at(0)).as_secs()
        })
        .collect();
    assert_eq!(waits, [4, 9, 14, 19], "the first second is free");
}

#[test]
fn the_usage_of_closed_connections_does_not_pile_up() {
    let limit = bytes_per_second(1_000);
    let mut bucket = QuotaBucket::new(KAFKA_WINDOWS, at(0));
    for _ in 0..1_000 {
        bucket.record(5_000, limit, 1, at(0));
    }
    assert_eq!(bucket.throttle_time(at(0)), Duration::from_secs(11));
}

#[test]
fn an_idle_client_can_burst_all_windows_but_one() {
    let limit = bytes_per_second(1_000);
    for (count, size_s, free) in [(11, 1, 10_000), (3, 1, 2_000), (1, 1, 1_000), (11, 2, 20_000)] {
        let windows = QuotaWindows {
            count,
            size: Duration::from_secs(size_s),
        };
        let mut bucket = QuotaBucket::new(windows, at(0));
        bucket.record(1_000, limit, 1, at(0));
        bucket.record(free, limit, 1, at(60_000));
        assert_eq!(bucket.throttle_time(at(60_000)), Duration::ZERO, "{windows:?}");
        bucket.record(500, limit, 1, at(60_000));
        assert_eq!(
            bucket.throttle_time(at(60_000)),
            Duration::from_millis(500),
            "{windows:?}"
        );
    }
}

#[test]
fn a_rejected_amount_is_not_recorded() {
    let limit = bytes_per_second(2);
    let mut bucket = QuotaBucket::full(KAFKA_WINDOWS, at(0));
    let admitted = (0..100).filter(|_| bucket.try_record(1, limit, at(0)).is_ok());
    assert_eq!(admitted.count(), 20);
    assert_eq!(
        bucket.try_record(1, limit, at(0)),
        Err(Duration::from_millis(500))
    );
    assert_eq!(bucket.try_record(1, limit, at(500)), Ok(()));
}

#[test]
fn rates_can_be_fractional_and_are_never_zero() {
    assert_eq!(
        QuotaRate::from_millionths(500_000).amount_in(Duration::from_secs(10)),
        5
    );
    assert_eq!(
        QuotaRate::from_millionths(u64::MAX).amount_in(Duration::MAX),
        u64::MAX
    );
    let mut bucket = QuotaBucket::full(KAFKA_WINDOWS, at(0));
    bucket.record(u64::MAX, QuotaRate::from_millionths(0), 1, at(0));
    assert!(bucket.throttle_time(at(0)) > KAFKA_WINDOWS.total());
}

#[test]
fn out_of_order_timestamps_do_not_refill_twice() {
    let limit = bytes_per_second(1_000);
    let mut bucket = QuotaBucket::full(KAFKA_WINDOWS, at(0));
    bucket.record(12_000, limit, 1, at(5_000));
    bucket.record(1_000, limit, 1, at(4_000));
    assert_eq!(bucket.throttle_time(at(5_000)), Duration::from_secs(3));
}

/// A model client: its request size, and its idle time between requests.
#[derive(Clone, Copy, Debug)]
struct ModelClient {
    size: u64,
    idles_ms: u64,
}

fn model_client() -> impl Strategy<Value = ModelClient> {
    (1_u64..30_000, 0_u64..5_000).prop_map(|(size, idles_ms)| ModelClient { size, idles_ms })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(100) })]

    /// Every client that honours its throttle time makes progress. Together the clients never exceed the quota plus the
    /// burst plus one request each.
    #[test]
    fn clients_that_share_a_quota_stay_within_it(clients in prop::collection::vec(model_client(), 1..8), rate in 500_u64..50_000) {
        let limit = bytes_per_second(rate);
        let connections = u32::try_from(clients.len()).expect("a few");
        let mut bucket = QuotaBucket::new(KAFKA_WINDOWS, at(0));
        let mut next: Vec<Moment> = vec![at(0); clients.len()];
        let mut taken = vec![0_u64; clients.len()];
        let end = at(900_000);
        while let Some((who, now)) = next.iter().copied().enumerate().min_by_key(|(_, at)| *at)
            && now < end
        {
            let ModelClient { size, idles_ms } = clients[who];
            bucket.record(size, limit, connections, now);
            taken[who] += 1;
            let idle = Duration::from_millis(idles_ms.max(1));
            next[who] = now.after(bucket.throttle_time(now)).after(idle);
        }

        let all: u64 = clients.iter().zip(&taken).map(|(client, times)| client.size * times).sum();
        let pieces: u64 = clients.iter().map(|client| client.size).sum();
        prop_assert!(all <= limit.amount_in(Duration::from_secs(900 + 10)) + pieces);
        prop_assert!(taken.iter().all(|times| *times > 1), "{taken:?}");
    }
}
