//! Who leads when those in sync are gone: BC-014, BC-018, BC-022, and the best log.

use anyhow::{Result, ensure};

use super::{Operator, WITHIN, metric, write};
use crate::cases::expect;
use crate::cluster::{Cluster, NodeId, broker, controller};
use crate::raw::Connection;
use crate::raw::batch::Batch;
use crate::raw::requests::{NewTopic, code};
use crate::{ask, wait};

const TOPIC: &str = "orders";
const EXPLAIN: &str = "explain partition orders-0";
const UNCLEAN: &str = "kafka_controller_controllerstats_uncleanleaderelections_total";

fn led_by_3(minimum: &str) -> Result<(Cluster, Operator)> {
    let cluster = Cluster::builder().brokers(3).start()?;
    let topic = NewTopic::new(TOPIC, 1, 3).on(&[(0, &[3, 1, 2])]);
    ask::create(&cluster.bootstrap(), topic.with("min.insync.replicas", minimum))?;
    let operator = Operator::of(&cluster)?;
    Ok((cluster, operator))
}

fn until_it_ends_at(cluster: &Cluster, leader: NodeId, end: i64) -> Result<()> {
    wait::until_equal("the end", WITHIN, (code::NONE, end), || {
        let (error, _, offset) = Connection::open(&cluster.address(leader)?)?.list_offset(TOPIC, 0, -1)?;
        Ok((error, offset))
    })
}

/// BC-014, BC-018: the first to come back does not lead with its short log; the eligible one does, and that is no unclean election.
pub fn last_replica_standing() -> Result<String> {
    let (mut cluster, operator) = led_by_3("2")?;
    write(&cluster, TOPIC, -1, 50)?;
    cluster.kill(broker(1))?;
    write(&cluster, TOPIC, -1, 20)?;
    cluster.term(broker(2))?;
    wait::until_equal("broker 3 alone", WITHIN, vec![3], || {
        Ok(ask::partitions(&cluster.address(broker(3))?, TOPIC)?
            .remove(0)
            .in_sync)
    })?;
    let refused =
        Connection::open(&cluster.address(broker(3))?)?.produce(TOPIC, 0, -1, &Batch::of(&[b"x"]).bytes())?;
    expect("under the minimum", refused.error, &[code::NOT_ENOUGH_REPLICAS])?;
    cluster.kill(broker(3))?;
    cluster.start(broker(1))?;
    cluster.wait_until_serving()?;
    // A preview waits for all that an election would.
    operator.awaits("partition recover orders-0", "which ends at 50")?;
    operator.hears(EXPLAIN, 0, &["has no leader; ISR none, ELR 3,2"])?;
    cluster.start(broker(2))?;
    operator.awaits(EXPLAIN, "leader 2")?;
    until_it_ends_at(&cluster, broker(2), 70)?;
    ensure!(
        metric(&cluster, controller(1), UNCLEAN)? < 1.0,
        "it was counted as unclean"
    );
    Ok("nobody led until broker 2 was back with all 70 records; no unclean election".to_owned())
}

/// The second replica has more than the first. It is shown, elected and counted (BC-018), and the old leader cuts off what was given up.
pub fn best_log() -> Result<String> {
    let (mut cluster, operator) = led_by_3("1")?;
    for (count, leaves) in [(10, 1), (20, 2)] {
        write(&cluster, TOPIC, -1, count)?;
        cluster.term(broker(leaves))?;
    }
    write(&cluster, TOPIC, -1, 7)?;
    cluster.term(broker(3))?;
    cluster.start(broker(1))?;
    cluster.start(broker(2))?;
    cluster.wait_until_serving()?;
    let verdict = "the log of broker 2, which ends at 30: at least 7 committed records are given up";
    let shown = operator.awaits("partition recover orders-0 --preview", verdict)?;
    operator.hears(EXPLAIN, 0, &["has no leader"])?;
    operator.hears("partition recover orders-0 --execute", 0, &[verdict])?;
    until_it_ends_at(&cluster, broker(2), 30)?;
    operator.hears("partition recover orders-0", 1, &["orders-0"])?;
    cluster.start(broker(3))?;
    ask::everything_in_sync(&cluster.bootstrap(), TOPIC, WITHIN)?;
    let counts = [
        (controller(1), UNCLEAN, 1.0),
        (
            controller(1),
            "millrace_controller_unclean_records_given_up_total",
            7.0,
        ),
        (broker(3), "millrace_broker_committed_records_cut_total", 7.0),
    ];
    for (id, series, count) in counts {
        wait::until_equal(series, WITHIN, count, || metric(&cluster, id, series))?;
    }
    ensure!(
        cluster.log(controller(1))?.contains(verdict),
        "it is not in the log"
    );
    operator.hears(EXPLAIN, 0, &["it had an unclean election", verdict])?;
    Ok(shown)
}

/// BC-022: two brokers die in the same moment, pair after pair.
pub fn two_at_once(rounds: u32) -> Result<String> {
    let mut cluster = Cluster::builder().brokers(5).start()?;
    ask::create(
        &cluster.bootstrap(),
        NewTopic::new(TOPIC, 60, 3).with("min.insync.replicas", "2"),
    )?;
    for round in 0..rounds {
        let nth = |step: u32| broker(1 + (round + step) % 5);
        let (pair, asked) = ([nth(0), nth(1 + round / 5 % 2)], cluster.address(nth(3))?);
        ask::everything_in_sync(&cluster.bootstrap(), TOPIC, WITHIN)?;
        cluster.kill_all(&pair)?;
        wait::until("leaders and in-sync replicas that live", WITHIN, || {
            let lives = |id: &i32| 0 < *id && !pair.contains(&broker(id.cast_unsigned()));
            let partitions = ask::partitions(&asked, TOPIC)?;
            let wrong = partitions
                .iter()
                .find(|it| !lives(&it.leader) || !it.in_sync.iter().all(lives));
            ensure!(wrong.is_none(), "{wrong:?}");
            Ok(())
        })?;
        cluster.start_all()?;
    }
    Ok(format!(
        "{rounds} pairs, each time 60 partitions led by the living"
    ))
}
