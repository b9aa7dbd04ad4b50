//! Property: for any writes and compaction passes, a consumer reaches the same final state.

use std::collections::BTreeMap;

use local_log::{Log, LogConfig, OpenOptions, TombstonePolicy};
use proptest::prelude::*;
use wire::batch::{BatchBuilder, ProducerState};
use wire::codec::Codec;

use super::fixture::*;
use crate::support::{append, new_log, publish_all, reopen, sync, unclean_options};

#[derive(Clone, Debug)]
pub enum Step {
    /// Producer 0 has no id, 1 is idempotent, the others are transactional.
    Write(i64, usize, Vec<(u8, bool)>),
    EndTxn(i64, bool),
    Roll,
    Clean {
        later_ms: i64,
        key_bytes: u64,
    },
    Restart,
}

pub fn steps() -> impl Strategy<Value = Vec<Step>> {
    let key = prop_oneof![0..5_u8, 0..200_u8];
    let records = prop::collection::vec((key, prop::bool::weighted(0.25)), 1..25);
    let step = prop_oneof![
        10 => (0..4_i64, 0..Codec::ALL.len(), records).prop_map(|(id, codec, records)| Step::Write(id, codec, records)),
        5 => (2..4_i64, any::<bool>()).prop_map(|(id, commits)| Step::EndTxn(id, commits)),
        3 => Just(Step::Roll),
        4 => (0..2 * RETENTION_MS, prop_oneof![Just(0), Just(1 << 16)])
            .prop_map(|(later_ms, key_bytes)| Step::Clean { later_ms, key_bytes }),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec(step, 1..70)
}

/// Applies the same steps to several logs.
#[derive(Default)]
pub struct Writer {
    sequences: BTreeMap<i64, i32>,
    count: usize,
}

impl Writer {
    pub fn apply(&mut self, step: &Step, logs: &mut [&mut Log]) {
        match step {
            Step::Write(id, codec, records) => {
                let batch = self.batch(*id, Codec::ALL[*codec], records);
                logs.iter_mut().for_each(|log| _ = append(log, &batch));
            }
            Step::EndTxn(id, commits) => logs
                .iter_mut()
                .for_each(|log| end_transaction(log, *id, *commits)),
            Step::Roll => logs.iter_mut().for_each(|log| roll_and_sync(log)),
            Step::Clean { .. } | Step::Restart => {}
        }
    }

    fn batch(&mut self, id: i64, codec: Codec, records: &[(u8, bool)]) -> wire::batch::Batch {
        let sequence = self.sequences.entry(id).or_default();
        let producer = ProducerState {
            id,
            epoch: 0,
            base_sequence: *sequence,
        };
        *sequence += records.len() as i32;
        self.count += 1;
        let builder = match id {
            0 => BatchBuilder::new(codec),
            1 => BatchBuilder::new(codec).producer(producer),
            _ => BatchBuilder::new(codec).producer(producer).transactional(),
        };
        let (keys, value): (Vec<String>, _) = (
            records.iter().map(|item| item.0.to_string()).collect(),
            self.count.to_string(),
        );
        let pairs = keys
            .iter()
            .zip(records)
            .map(|(key, (_, deletes))| (key.as_str(), (!deletes).then_some(value.as_str())));
        build_batch(builder, &pairs.collect::<Vec<_>>())
    }
}

/// Asserts that a consumer gets the same state from `log` as from the uncompacted `reference`.
pub fn assert_same_state(log: &Log, reference: &Log) {
    let (kept, all) = (read_committed(log), read_committed(reference));
    assert_eq!(log.bounds(), reference.bounds());
    assert_eq!(latest_by_key(&kept), latest_by_key(&all));
    let mut rest = all.iter();
    assert!(
        kept.iter().all(|record| rest.any(|written| written == record)),
        "as written, in order"
    );
}

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 1_200,
        ..compacted_config()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn compaction_preserves_state_and_converges_to_one_record_per_key(steps in steps()) {
        let ((disk, mut log), (_, mut reference)) = (new_log(config()), new_log(config()));
        let (mut writer, mut now_ms) = (Writer::default(), 0);
        for step in &steps {
            writer.apply(step, &mut [&mut log, &mut reference]);
            if let Step::Clean { later_ms, key_bytes } = step {
                now_ms += later_ms;
                sync(&mut log);
                if let Some(cleaning) = log.start_cleaning(after(now_ms), TombstonePolicy::Expire, limits(*key_bytes)).unwrap() {
                    finish_cleaning(&mut log, cleaning).unwrap();
                }
                assert_same_state(&log, &reference);
            }
            if let Step::Restart = step {
                // The checkpointed recovery point lags behind the real one.
                let options = OpenOptions { first_dirty_offset: log.first_dirty_offset(), ..unclean_options(log.recovery_point().0 * 2 / 3) };
                drop(log);
                log = reopen(&disk, config(), options).0;
                publish_all(&mut log);
                assert_same_state(&log, &reference);
            }
        }
        for step in [Step::EndTxn(2, true), Step::EndTxn(3, false), Step::Roll] {
            writer.apply(&step, &mut [&mut log, &mut reference]);
        }
        let rounds = (1..10).take_while(|round| clean(&mut log, after(now_ms + round * 2 * RETENTION_MS)).is_some());
        prop_assert!(rounds.count() < 5, "the work ends");
        assert_same_state(&log, &reference);
        prop_assert_eq!(read_committed(&log).len(), latest_by_key(&read_committed(&reference)).len());
    }
}
