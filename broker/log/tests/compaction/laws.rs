//! Whatever is written and however it is cleaned, a consumer comes to the same state.

use std::collections::BTreeMap;

use partition_log::{Log, LogConfig, Opening, Tombstones};
use proptest::prelude::*;
use wire::batch::{BatchBuilder, ProducerState};
use wire::codec::Codec;

use crate::support::{append, fresh, publish_all, recovering, reopen, sync};
use crate::table::*;

#[derive(Clone, Debug)]
pub enum Step {
    /// Producer 0 has no id, 1 is idempotent, the others are transactional.
    Write(i64, usize, Vec<(u8, bool)>),
    End(i64, bool),
    Seal,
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
        5 => (2..4_i64, any::<bool>()).prop_map(|(id, commits)| Step::End(id, commits)),
        3 => Just(Step::Seal),
        4 => (0..2 * RETENTION_MS, prop_oneof![Just(0), Just(1 << 16)])
            .prop_map(|(later_ms, key_bytes)| Step::Clean { later_ms, key_bytes }),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec(step, 1..70)
}

/// Writes the same to logs.
#[derive(Default)]
pub struct Writer {
    sequences: BTreeMap<i64, i32>,
    count: usize,
}

impl Writer {
    pub fn take(&mut self, step: &Step, logs: &mut [&mut Log]) {
        match step {
            Step::Write(id, codec, records) => {
                let batch = self.batch(*id, Codec::ALL[*codec], records);
                logs.iter_mut().for_each(|log| _ = append(log, &batch));
            }
            Step::End(id, commits) => logs
                .iter_mut()
                .for_each(|log| end_transaction(log, *id, *commits)),
            Step::Seal => logs.iter_mut().for_each(|log| seal(log)),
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
            records.iter().map(|it| it.0.to_string()).collect(),
            self.count.to_string(),
        );
        let pairs = keys
            .iter()
            .zip(records)
            .map(|(key, (_, deletes))| (key.as_str(), (!deletes).then_some(value.as_str())));
        filled(builder, &pairs.collect::<Vec<_>>())
    }
}

/// `log` tells a consumer what `twin`, which was never cleaned, does.
pub fn assert_says_the_same(log: &Log, twin: &Log) {
    let (kept, all) = (committed(log), committed(twin));
    assert_eq!(log.bounds(), twin.bounds());
    assert_eq!(state(&kept), state(&all));
    let mut rest = all.iter();
    assert!(
        kept.iter().all(|record| rest.any(|written| written == record)),
        "as written, in order"
    );
}

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 1_200,
        ..compacted()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn a_cleaned_log_says_what_it_said_and_in_the_end_says_it_once(steps in steps()) {
        let ((disk, mut log), (_, mut twin)) = (fresh(config()), fresh(config()));
        let (mut writer, mut now_ms) = (Writer::default(), 0);
        for step in &steps {
            writer.take(step, &mut [&mut log, &mut twin]);
            if let Step::Clean { later_ms, key_bytes } = step {
                now_ms += later_ms;
                sync(&mut log);
                if let Some(cleaning) = log.begin_cleaning(after(now_ms), Tombstones::Expire, limits(*key_bytes)).unwrap() {
                    finish(&mut log, cleaning).unwrap();
                }
                assert_says_the_same(&log, &twin);
            }
            if let Step::Restart = step {
                // A checkpoint is never the newest.
                let opening = Opening { cleaned_upto: log.cleaned_upto(), ..recovering(log.recovery_point().0 * 2 / 3) };
                drop(log);
                log = reopen(&disk, config(), opening).0;
                publish_all(&mut log);
                assert_says_the_same(&log, &twin);
            }
        }
        for step in [Step::End(2, true), Step::End(3, false), Step::Seal] {
            writer.take(&step, &mut [&mut log, &mut twin]);
        }
        let rounds = (1..10).take_while(|round| clean(&mut log, after(now_ms + round * 2 * RETENTION_MS)).is_some());
        prop_assert!(rounds.count() < 5, "the work ends");
        assert_says_the_same(&log, &twin);
        prop_assert_eq!(committed(&log).len(), state(&committed(&twin)).len());
    }
}
