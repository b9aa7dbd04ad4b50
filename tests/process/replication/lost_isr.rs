//! Leader election when the ISR is lost: BC-014, BC-018, BC-022, and recovery from the best log.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::error_codes::expect;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};

use super::fixture::write;

const TOPIC: &str = "orders";
const EXPLAIN: &str = "explain partition orders-0";
const UNCLEAN: &str = "kafka_controller_controllerstats_uncleanleaderelections_total";

fn led_by_3(minimum: &str) -> Result<(Cluster, Cli)> {
    let cluster = Cluster::builder().brokers(3).start()?;
    let topic = NewTopic::new(TOPIC, 1, 3).assigned(&[(0, &[3, 1, 2])]);
    queries::create_topic(&cluster.bootstrap(), topic.with("min.insync.replicas", minimum))?;
    let cli = Cli::for_cluster(&cluster)?;
    Ok((cluster, cli))
}

fn wait_for_end_offset(cluster: &Cluster, leader: NodeId, end: i64) -> Result<()> {
    wait::until_equal("the end", TIMEOUT, (code::NONE, end), || {
        let (error, _, offset) = Connection::open(&cluster.address(leader)?)?.list_offset(TOPIC, 0, -1)?;
        Ok((error, offset))
    })
}

/// BC-014, BC-018: the first replica to return is not elected with its short log. The ELR member is, and that is not an
/// unclean election.
pub fn last_replica_standing() -> Result<String> {
    let (mut cluster, cli) = led_by_3("2")?;
    write(&cluster, TOPIC, -1, 50)?;
    cluster.kill(broker(1))?;
    write(&cluster, TOPIC, -1, 20)?;
    cluster.terminate(broker(2))?;
    wait::until_equal("broker 3 alone", TIMEOUT, vec![3], || {
        Ok(queries::partitions(&cluster.address(broker(3))?, TOPIC)?
            .remove(0)
            .isr)
    })?;
    let rejected = Connection::open(&cluster.address(broker(3))?)?.produce(
        TOPIC,
        0,
        -1,
        &Batch::new(&[b"x"]).bytes(),
    )?;
    expect("under the minimum", rejected.error, &[code::NOT_ENOUGH_REPLICAS])?;
    cluster.kill(broker(3))?;
    cluster.start(broker(1))?;
    cluster.wait_until_serving()?;
    // A preview waits for the same information as an election.
    cli.wait_for_output("partition recover orders-0", "with log end offset 50")?;
    cli.expect_exit(EXPLAIN, 0, &["has no leader", "the ISR none and the ELR 3,2"])?;
    cluster.start(broker(2))?;
    cli.wait_for_output(EXPLAIN, "leader 2")?;
    wait_for_end_offset(&cluster, broker(2), 70)?;
    ensure!(
        cluster.metric(controller(1), UNCLEAN)? < 1.0,
        "it was counted as unclean"
    );
    Ok("nobody led until broker 2 was back with all 70 records; no unclean election".to_owned())
}

/// The second replica has a longer log than the first. It is previewed, elected and counted (BC-018), and the old
/// leader truncates the lost records.
pub fn best_log() -> Result<String> {
    let (mut cluster, cli) = led_by_3("1")?;
    for (count, leaves) in [(10, 1), (20, 2)] {
        write(&cluster, TOPIC, -1, count)?;
        cluster.terminate(broker(leaves))?;
    }
    write(&cluster, TOPIC, -1, 7)?;
    cluster.terminate(broker(3))?;
    cluster.start(broker(1))?;
    cluster.start(broker(2))?;
    cluster.wait_until_serving()?;
    let verdict =
        "broker 2 becomes leader of orders-0, with log end offset 30: at least 7 committed records are lost";
    let output = cli.wait_for_output("partition recover orders-0 --preview", verdict)?;
    cli.expect_exit(EXPLAIN, 0, &["has no leader"])?;
    cli.expect_exit("partition recover orders-0 --execute", 0, &[verdict])?;
    wait_for_end_offset(&cluster, broker(2), 30)?;
    cli.expect_exit("partition recover orders-0", 1, &["orders-0"])?;
    cluster.start(broker(3))?;
    queries::wait_for_full_isr(&cluster.bootstrap(), TOPIC, TIMEOUT)?;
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
        wait::until_equal(series, TIMEOUT, count, || cluster.metric(id, series))?;
    }
    ensure!(
        cluster.log(controller(1))?.contains(verdict),
        "it is not in the log"
    );
    cli.expect_exit(
        EXPLAIN,
        0,
        &["the partition had an unclean leader election", verdict],
    )?;
    loss_stays_until_acknowledged(&mut cluster, &cli)?;
    Ok(output)
}

fn loss_stays_until_acknowledged(cluster: &mut Cluster, cli: &Cli) -> Result<()> {
    let loss = "orders-0 has lost at least 7 committed records";
    let unacknowledged =
        |cluster: &Cluster| cluster.metric(controller(1), "millrace_controller_unacknowledged_losses");
    cluster.restart(controller(1))?;
    for command in ["status --check", EXPLAIN, "loss list"] {
        cli.wait_for_output(command, loss)?;
    }
    wait::until_equal("the gauge", TIMEOUT, 1.0, || unacknowledged(cluster))?;
    cli.expect_exit("loss acknowledge orders-0,orders-1", 1, &["nothing was changed"])?;
    cli.expect_exit("loss acknowledge orders-0", 0, &[loss])?;
    wait::until_equal("the gauge", TIMEOUT, 0.0, || unacknowledged(cluster))?;
    wait::until_equal("the loss is shown", TIMEOUT, false, || {
        Ok(cli.run("status")?.contains(loss))
    })
}

/// The leader is killed before it checkpoints its high watermark, and the only other replica is elected without five of
/// its records. The old leader learns of that election only after it is over.
#[test]
fn records_lost_in_an_unclean_election_are_counted_after_a_crash() -> Result<()> {
    let builder = Cluster::builder().brokers(2);
    let mut cluster = builder
        .set("replica.high.watermark.checkpoint.interval.ms", 3_600_000)
        .start()?;
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(TOPIC, 1, 2).assigned(&[(0, &[2, 1])]),
    )?;
    let cli = Cli::for_cluster(&cluster)?;
    write(&cluster, TOPIC, -1, 3)?;
    cluster.terminate(broker(1))?;
    write(&cluster, TOPIC, -1, 5)?;
    cluster.kill(broker(2))?;
    cluster.start(broker(1))?;
    cli.wait_for_output("partition recover orders-0 --execute", "broker 1 becomes leader")?;
    write(&cluster, TOPIC, -1, 9)?;

    cluster.start(broker(2))?;

    let series = "millrace_broker_committed_records_cut_total";
    wait::until_equal(series, TIMEOUT, 5.0, || cluster.metric(broker(2), series))?;
    cluster.wait_for_log(broker(2), "truncated committed records")
}

/// BC-022: kills two brokers simultaneously, with a different pair in each round.
pub fn two_brokers_killed(rounds: u32) -> Result<String> {
    let mut cluster = Cluster::builder().brokers(5).start()?;
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(TOPIC, 60, 3).with("min.insync.replicas", "2"),
    )?;
    for round in 0..rounds {
        let nth = |step: u32| broker(1 + (round + step) % 5);
        let (pair, address) = ([nth(0), nth(1 + round / 5 % 2)], cluster.address(nth(3))?);
        queries::wait_for_full_isr(&cluster.bootstrap(), TOPIC, TIMEOUT)?;
        cluster.kill_all(&pair)?;
        wait::until("leaders and in-sync replicas that live", TIMEOUT, || {
            let is_alive = |id: &i32| *id > 0 && !pair.contains(&broker(id.cast_unsigned()));
            let partitions = queries::partitions(&address, TOPIC)?;
            let wrong = partitions
                .iter()
                .find(|partition| !is_alive(&partition.leader) || !partition.isr.iter().all(is_alive));
            ensure!(wrong.is_none(), "{wrong:?}");
            Ok(())
        })?;
        cluster.start_all()?;
    }
    Ok(format!(
        "{rounds} pairs, each time 60 partitions led by the living"
    ))
}

#[test]
fn bc_014_first_replica_to_return_does_not_lead_with_a_short_log() {
    last_replica_standing().unwrap();
}

#[test]
fn bc_018_unclean_election_picks_the_best_log_and_counts_lost_records() {
    best_log().unwrap();
}

#[test]
fn bc_022_two_brokers_die_at_once() {
    two_brokers_killed(1).unwrap();
}
