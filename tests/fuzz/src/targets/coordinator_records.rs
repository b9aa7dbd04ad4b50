//! The log of a coordinator: its records are decoded and replayed, and then the coordinator starts and runs its timers.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use coordinator_core::{CoordinatorContext, CoordinatorType, Record, Settings, Shard};
use coordinator_shard::Now;
use ids::{LeaderEpoch, Moment};

use crate::rng::Rng;
use crate::{input, samples, schema};

const MINUTE: Duration = Duration::from_secs(60);

const SETTINGS: Settings = Settings {
    groups: groups_core::Settings {
        initial_rebalance_delay: Duration::ZERO,
        session_timeout_ms_min: 1,
        session_timeout_ms_max: 60_000,
        members_max: 100,
        offset_metadata_units_max: 4_096,
        offsets_retention: MINUTE,
        expiry_interval: MINUTE,
        consumer: groups_core::ConsumerSettings::DEFAULT,
        share: groups_core::ShareSettings::DEFAULT,
        streams: groups_core::StreamsSettings::DEFAULT,
    },
    share: share_groups_core::Settings::DEFAULT,
    transactions: transactions_core::Settings {
        timeout_ms_max: 60_000,
        abort_interval: MINUTE,
        id_expiration_ms: 60_000,
        expiry_interval: MINUTE,
        defer_timeout: MINUTE,
    },
};

/// An input is a list of keys, each followed by its value. An empty value is a tombstone.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut rng = Rng::new(1);
    let mut records = Vec::new();
    for text in input::read_files("proto/kafka/wire/records", "schema") {
        let kind = schema::parse_record(&text).expect("a valid schema");
        // All records are about one owner, so that they interact.
        let owner = samples::body_with_value(&kind.key, 0, &[&kind.key.fields[0]], b"\0\x01g");
        let key = [&kind.kind.to_be_bytes()[..], &owner].concat();
        for version in kind.value.versions.first..=kind.value.versions.last {
            for _ in 0..4 {
                let value = [
                    &version.to_be_bytes()[..],
                    &samples::body(&kind.value, version, &mut rng),
                ]
                .concat();
                records.push(input::join(&[&key, &value]));
            }
        }
        records.push(input::join(&[&key[..], b""]));
    }
    let mut seeds = records.clone();
    for _ in 0..200 {
        let log: Vec<_> = (0..6).map(|_| &records[rng.below(records.len())]).collect();
        seeds.push(input::join(&log));
    }
    seeds
}

pub(super) fn parse(input: &[u8]) -> bool {
    let parts = input::split(input);
    let mut is_accepted = false;
    for kind in [
        CoordinatorType::Groups,
        CoordinatorType::Transactions,
        CoordinatorType::Share,
    ] {
        let mut shard = Shard::new(kind, SETTINGS);
        for &[key, value] in parts.as_chunks().0 {
            if let Some(record) = round_trip(kind, key, value) {
                shard.replay(record, None);
                is_accepted = true;
            }
        }
        start(shard);
    }
    is_accepted
}

fn round_trip(kind: CoordinatorType, key: &[u8], value: &[u8]) -> Option<Record> {
    let value = (!value.is_empty()).then(|| Bytes::copy_from_slice(value));
    let record = coordinator_core::encoding::decode(kind, &Bytes::copy_from_slice(key), value).ok()??;
    let (key, value) = coordinator_core::encoding::encode(&record).expect("what was read must be written");
    let read = coordinator_core::encoding::decode(kind, &key, value).expect("what was written must be read");
    assert!(read.is_some());
    Some(record)
}

fn start(shard: Shard) {
    let at = |elapsed: Duration| Now {
        now: Moment::from_start(elapsed),
        wall_ms: 1_700_000_000_000 + elapsed.as_millis() as i64,
    };
    let mut context = CoordinatorContext::new(LeaderEpoch(1), Arc::default());
    drop(context.on_loaded(Some(shard), at(Duration::ZERO)));
    for minutes in [1, 10, 100_000] {
        drop(context.tick(at(MINUTE * minutes)));
    }
}
