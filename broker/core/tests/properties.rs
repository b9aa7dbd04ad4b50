//! Property tests of replication and request ordering over random histories.

mod model;

use broker_core::fetch::diverging_epoch;
use broker_core::replica_fetcher::truncation_offset;
use broker_core::truncation_loss::LogBeforeTruncation;
use ids::{LeaderEpoch, Offset};
use model::log::{Log, Record};
use model::{World, actions, connection};
use proptest::prelude::*;

/// Selects the mutant that `MILLRACE_MUTANT` names, if any.
fn select_mutant() {
    #[cfg(feature = "mutants")]
    if let Ok(name) = std::env::var("MILLRACE_MUTANT") {
        assert!(broker_core::mutants::select(&name), "there is no mutant {name}");
    }
}

/// Returns a log that starts with `common` and continues in its own epochs. Of two diverging logs, one uses even epochs
/// and the other odd ones.
fn diverged_log(common: &[Record], steps: &[u8], own: i32) -> Log {
    let mut log = Log::default();
    common.iter().for_each(|record| log.append(*record));
    let mut epoch = common.last().map_or(0, |(epoch, _)| epoch.0) / 2 * 2 + 2 + own;
    for step in steps {
        epoch += i32::from(*step) * 2;
        let value = log.records.len() as u64 * 2 + own.cast_unsigned() as u64;
        log.append((LeaderEpoch(epoch), value));
    }
    log
}

/// Truncates a follower according to the leader's responses until the logs match. Returns the number of truncations.
fn truncate_to_leader(follower: &mut Log, leader: &Log) -> Result<usize, String> {
    for truncations in 0.. {
        let Some(last) = follower.last_epoch() else {
            return Ok(truncations);
        };
        let requested = follower.end();
        let response = diverging_epoch(
            last,
            requested.0,
            leader.end_offset_for_epoch(last),
            leader.start(),
            leader.end(),
        );
        let Some(leader_end) = response.map_err(|refusal| refusal.to_string())? else {
            return Ok(truncations);
        };
        let to = truncation_offset(
            leader_end,
            follower.end_offset_for_epoch(leader_end.epoch),
            requested,
        );
        if requested <= to {
            return Err(format!(
                "a cut to {leader_end:?} takes nothing off a log that ends at {requested}"
            ));
        }
        follower.truncate(to);
    }
    unreachable!("a log is cut only as long as there is something to cut")
}

/// Runs at least this many cases. `PROPTEST_CASES` can raise the number.
fn config(cases: u32) -> ProptestConfig {
    let configured = ProptestConfig::default();
    ProptestConfig {
        cases: configured.cases.max(cases),
        failure_persistence: None,
        ..configured
    }
}

proptest! {
    #![proptest_config(config(400))]

    /// F-22 to F-35: every in-sync replica has every record that was ever visible, visible records never change, and
    /// after healing all replicas have the same fully committed log.
    #[test]
    fn committed_records_are_never_lost_and_logs_converge(min_isr in 1..3usize, script in actions(80)) {
        let mut world = World::new(min_isr);
        for one in script {
            world.apply(one).map_err(TestCaseError::fail)?;
        }
        world.heal_and_converge().map_err(TestCaseError::fail)?;
    }

    /// F-23: after any sequence of epoch changes, a diverged follower truncates to a prefix of the leader's log, and
    /// never loses records that both have.
    #[test]
    fn a_diverged_follower_truncates_to_a_prefix_of_the_leaders_log(
        common in prop::collection::vec(0..2u8, 0..6),
        follower_steps in prop::collection::vec(0..3u8, 0..6),
        leader_steps in prop::collection::vec(0..3u8, 0..6),
    ) {
        select_mutant();
        let mut epoch = 0;
        let common: Vec<Record> = (1000..).zip(common).map(|(value, step)| {
            epoch += i32::from(step);
            (LeaderEpoch(epoch), value)
        }).collect();
        let (mut follower, mut leader) = (diverged_log(&common, &follower_steps, 0), diverged_log(&common, &leader_steps, 1));
        leader.epoch_started(LeaderEpoch(100), leader.end());

        truncate_to_leader(&mut follower, &leader).map_err(TestCaseError::fail)?;

        let kept_len = follower.records.len();
        prop_assert!(common.len() <= kept_len, "what both have was cut off");
        prop_assert!(
            leader.records.get(..kept_len) == Some(&follower.records[..]),
            "a follower holds what its leader does not have"
        );
    }

    /// responses are sent in order, a barrier runs alone, no batch overtakes another, and every request
    /// completes.
    #[test]
    fn a_connection_keeps_its_order(script in connection::script(120)) {
        connection::check(&script).map_err(TestCaseError::fail)?;
    }
}

#[test]
fn a_truncation_reports_exactly_the_committed_records_that_it_removes() {
    select_mutant();
    let log = LogBeforeTruncation {
        high_watermark: Offset(6),
        log_end: Offset(9),
        last_epoch: Some(LeaderEpoch(1)),
        end_at_startup: None,
        has_crashed: false,
    };
    for new_end in 0..=9 {
        let expected = (new_end < 6).then_some(Offset(new_end)..Offset(6));
        assert_eq!(
            log.lost_offsets(Offset(new_end)),
            expected,
            "the reported offsets"
        );
    }
}
