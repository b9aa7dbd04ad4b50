//! `millrace drill` on real nodes, and what the controller makes of hosts that are lost or only seem so.

mod hooked;
mod ran;
mod up;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

pub use self::hooked::{as_a_host, by_hook, cut_off};
pub use self::ran::Ran;
use self::ran::WITHIN;
pub use self::up::Up;
use super::versions::Operator;
use crate::cluster::{Builder, Cluster, broker};
use crate::{quorum, wait, watch};

/// So long that whoever is fenced in a test is fenced on other evidence.
const SESSION_TIMEOUT: (&str, &str) = ("broker.session.timeout.ms", "600000");
/// Little enough for a machine that runs other tests.
const LIGHT: &str = "--partitions 3 --throughput 150 --limit 60";

fn patient() -> Builder {
    Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set(SESSION_TIMEOUT.0, SESSION_TIMEOUT.1)
}

/// How many brokers the controllers have given up on this evidence.
fn given_up(cluster: &Cluster, evidence: &str) -> Result<f64> {
    let series = format!("millrace_controller_brokers_given_up_total{{evidence=\"{evidence}\"}}");
    let of = |id| watch::value(&watch::scrape(&cluster.watched_at(id)?)?.body, &series);
    cluster.controllers().into_iter().map(of).sum()
}

fn has_every_phase(report: &Value) -> Result<()> {
    for step in report["steps"].as_array().into_iter().flatten() {
        let at = ["noticed", "elected", "committed", "known"].map(|phase| step["phases_ms"][phase].as_u64());
        ensure!(at[0].is_some() && at.is_sorted(), "{step:#}");
    }
    Ok(())
}

/// A host is lost twice, the second time for a baseline that it cannot meet; `up` then ends what the drill has begun.
pub fn node_loss_on_up() -> Result<String> {
    let up = Up::start(&format!(
        "--secure --set {}={}",
        SESSION_TIMEOUT.0, SESSION_TIMEOUT.1
    ))?;
    let mut report = up
        .run(&format!("drill node-loss {LIGHT} --json --html page.html"))?
        .passed()?;
    has_every_phase(&report)?;
    let events = report["steps"][0]["events"].to_string();
    ensure!(
        events.contains("is active") && events.contains("find its port closed"),
        "{events}"
    );
    ensure!(
        std::fs::read_to_string(up.folder().join("page.html"))?.contains("<circle"),
        "a page without points"
    );
    report["summary"]["gap"]["median_ms"] = 100.into();
    std::fs::write(up.folder().join("before.json"), report.to_string())?;
    let again = up.run(&format!("drill node-loss {LIGHT} --baseline before.json"))?;
    again.ended(1, "regression: longest gap")?;
    ensure!(
        again.answer.contains("all are there, once and in order"),
        "{again:#?}"
    );
    up.stop()?;
    Ok(events)
}

/// It does nothing where that would hurt, and brings everybody back when it stops at its limit.
pub fn refusals_and_the_limit() -> Result<String> {
    let mut cluster = patient().start()?;
    let operator = Operator::of(&cluster)?;
    operator.hears(
        "drill broker-kill",
        2,
        &["no process of a `millrace up`", "--hook"],
    )?;
    operator.runs("topic create single --partitions 3 --replication-factor 1")?;
    let untouched = |_: &mut Cluster, action: &str, _| anyhow::bail!("{action} was asked for");
    by_hook(&mut cluster, "broker-kill", untouched)?
        .ended(1, "single cannot be written while a broker is away")?;
    cluster.term(broker(3))?;
    by_hook(&mut cluster, "controller-kill", untouched)?.ended(1, "not healthy")?;
    cluster.start_all()?;
    let stopped = by_hook(
        &mut cluster,
        "silence --only broker --partitions 3 --limit 2 --allow-unavailable",
        as_a_host,
    )?;
    stopped.ended(1, "no acknowledgement for the --limit of 2 s")?;
    ensure!(stopped.answer.contains("all are there"), "{stopped:#?}");
    operator.runs("status --check")?;
    let topics = operator.runs("topic list")?;
    ensure!(!topics.contains("drill"), "{topics}");
    Ok(stopped.told)
}

/// A host that is cut off with the active controller is given up on the word of the others. A lost controller and a roll are
/// timed too.
pub fn cut_off_rolled_and_killed() -> Result<String> {
    let mut cluster = patient().cuttable().start()?;
    has_every_phase(&by_hook(&mut cluster, &format!("silence {LIGHT} --json"), cut_off)?.passed()?)?;
    ensure!(1.0 <= given_up(&cluster, "silence")?, "not counted");
    let logs = cluster
        .controllers()
        .into_iter()
        .map(|id| cluster.log(id))
        .collect::<Result<String>>()?;
    let line = logs
        .lines()
        .find(|line| line.contains("broker given up") && line.contains("no answer to brokers"));
    let line = line.context("no log names the evidence")?.to_owned();
    has_every_phase(
        &by_hook(
            &mut cluster,
            &format!("controller-kill {LIGHT} --json"),
            as_a_host,
        )?
        .passed()?,
    )?;
    let rolled = by_hook(&mut cluster, &format!("roll {LIGHT} --json"), as_a_host)?.passed()?;
    ensure!(rolled["steps"].as_array().map(Vec::len) == Some(6), "{rolled:#}");
    Ok(line)
}

/// The drill must be one that can fail: its hook brings back empty disks.
pub fn lost_records_are_found() -> Result<String> {
    let mut cluster = patient()
        .controllers(1)
        .set("unclean.leader.election.enable", true)
        .start()?;
    let empty_disks = |cluster: &mut Cluster, action: &str, id| {
        if action != "start" {
            return as_a_host(cluster, action, id);
        }
        let others: Vec<_> = cluster.brokers().into_iter().filter(|it| *it != id).collect();
        for other in others {
            cluster.term(other)?;
        }
        cluster
            .brokers()
            .into_iter()
            .try_for_each(|id| cluster.wipe(id))?;
        cluster.start_all()
    };
    let ran = by_hook(&mut cluster, &format!("broker-term {LIGHT}"), empty_disks)?;
    ran.ended(1, "are LOST")?;
    ran.ended(1, "is kept")?;
    Ok(ran.told)
}

/// One witness and the controller miss a broker for much longer than a silence takes, and the other does not.
pub fn one_cut_between_hosts() -> Result<String> {
    let cluster = patient().controllers(1).cuttable().start()?;
    let active = quorum::active(&cluster)?;
    let doubted = || Ok(quorum::status(&cluster.address(active)?)?.doubted.contains(&1));
    // Nothing is said of one that never answered, so the first cut may come too soon.
    wait::until("broker 1 is doubted", WITHIN, || {
        cluster.heal(broker(1), &[broker(2), active]);
        wait::pass(Duration::from_secs(3));
        cluster.isolate(broker(1), &[broker(2), active]);
        wait::until_equal("it is", Duration::from_secs(5), true, doubted)
    })?;
    wait::pass(Duration::from_secs(6));
    let log = cluster.log(active)?;
    ensure!(!log.contains("broker given up"), "{log}");
    cluster.cut(broker(1), broker(3));
    wait::until_equal("it is given up with the last link", WITHIN, 1.0, || {
        given_up(&cluster, "silence")
    })?;
    Ok("kept with one link cut, given up with all".to_owned())
}
