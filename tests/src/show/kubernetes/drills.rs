//! What happens to pods and machines while their volumes stay.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::release::{NODES, Pod, Release, pods};
use super::site::{Hook, until};
use super::trial::under_load;
use crate::{chart, wait};

/// How long a machine or the DNS stays away.
const OUTAGE: Duration = Duration::from_secs(30);

/// The pods once they are ready; none may be one of before, nor have needed a second start.
fn replaced(release: &Release, before: &[Pod]) -> Result<Vec<Pod>> {
    let after = release.settled()?;
    for (before, after) in before.iter().zip(&after) {
        ensure!(
            before.uid != after.uid && after.restarts == 0,
            "{before:?} became {after:?}"
        );
    }
    Ok(after)
}

/// Both StatefulSets at once.
pub fn restart(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        release.home.kubectl("rollout restart statefulset")?;
        release.rolled()?;
        Ok(format!("{} pods replaced", replaced(release, before)?.len()))
    })
}

/// For every container.
pub fn new_image(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        let image = &release.site.next_image;
        release
            .home
            .kubectl(&format!("set image statefulset,deployment --all *={image}"))?;
        release.rolled()?;
        ensure!(replaced(release, before)?.iter().all(|pod| pod.image == *image));
        Ok("all run it".into())
    })
}

/// The machine of the active controller.
pub fn drain(release: &Release) -> Result<String> {
    let machine = release.active()?.0.machine;
    under_load(release, &machine, |before| {
        let began = Instant::now();
        let drained = release
            .home
            .kubectl(&format!("drain {machine} --ignore-daemonsets --timeout=240s"));
        let took = began.elapsed().as_secs_f64();
        wait::pass(OUTAGE / 3);
        release.home.kubectl(&format!("uncordon {machine}"))?;
        drained?;
        let gone = before
            .iter()
            .zip(release.settled()?)
            .filter(|(before, after)| before.uid != after.uid);
        Ok(format!("{} nodes left {machine} in {took:.1} s", gone.count()))
    })
}

/// In order, but at one moment.
pub fn all_deleted(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        release.home.kubectl("delete pods --all --wait=false")?;
        Ok(format!("{} nodes replaced", replaced(release, before)?.len()))
    })
}

/// By SIGKILL, five times. That it takes a second at most is a goal, which a busy machine may miss.
pub fn active_killed(release: &Release) -> Result<String> {
    under_load(release, "", |_| {
        let mut times = Vec::new();
        for _ in 0..5 {
            let (active, others) = release.active()?;
            let there = release.client_on(|machine| machine == active.machine)?;
            let line = format!(
                "{there} kill {} {} {}",
                release.home.0, others[0].address, others[1].address
            );
            times.push(release.clients.kubectl(&line)?.parse::<u32>()?);
            release
                .home
                .kubectl(&format!("delete pod {} --wait=false", active.name))?;
        }
        let goal = if times.iter().all(|time| *time <= 1_000) {
            "met"
        } else {
            "MISSED"
        };
        Ok(format!(
            "another is active after {times:?} ms; the goal of 1 s is {goal}"
        ))
    })
}

/// Without the time to say goodbye.
pub fn addresses_changed(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        release
            .home
            .kubectl(&format!("delete {NODES} --grace-period=1 --wait=false"))?;
        let after = replaced(release, before)?;
        let kept = before
            .iter()
            .zip(&after)
            .find(|(before, after)| before.address == after.address);
        ensure!(kept.is_none(), "this cluster gave an address again: {kept:?}");
        Ok(format!("{} new addresses", after.len()))
    })
}

/// Of the machine of the active controller.
pub fn power_cut(release: &Release) -> Result<String> {
    let (power, (active, _)) = (Hook::named("POWER")?, release.active()?);
    under_load(release, &active.machine, |_| {
        power.run(&["off", &active.machine])?;
        wait::pass(OUTAGE);
        let answered = release.ask(&active, "livez");
        power.run(&["on", &active.machine])?;
        ensure!(answered.is_err(), "{} ran on", active.name);
        Ok(format!("{} was off for {} s", active.machine, OUTAGE.as_secs()))
    })
}

/// While all nodes start.
pub fn dns_silent(release: &Release) -> Result<String> {
    let dns = Hook::named("DNS")?;
    under_load(release, "", |before| {
        dns.run(&["off"])?;
        let meanwhile = cold_start(release);
        dns.run(&["on"])?;
        let began = Instant::now();
        ensure!(!meanwhile?.iter().any(|pod| pod.is_ready), "names were resolved");
        replaced(release, before)?;
        Ok(format!(
            "no node ended; ready {:.1} s after the names",
            began.elapsed().as_secs_f64()
        ))
    })
}

/// The pods, when new ones have run for the time of an outage.
fn cold_start(release: &Release) -> Result<Vec<Pod>> {
    release.home.kubectl(&format!("delete {NODES}"))?;
    until("all run", || {
        let all = pods(&release.home, NODES)?;
        ensure!(all.len() == 6);
        all.iter().try_for_each(|pod| release.ask(pod, "livez").map(drop))
    })?;
    wait::pass(OUTAGE);
    pods(&release.home, NODES)
}

/// By the rule that renews them in time: they are to hold so long that less than a third is left.
pub fn certificates_renewed(release: &Release) -> Result<String> {
    let end = |pod: &Pod| {
        let scrape = release.ask(pod, "metrics")?;
        let own = |line: &&str| line.starts_with("millrace_certificate_expiry") && line.contains("keystore");
        let end = scrape.lines().find(own).and_then(|line| line.rsplit(' ').next());
        anyhow::Ok(end.context("no certificate is shown")?.parse::<f64>()?)
    };
    under_load(release, "", |before| {
        let ends = before.iter().map(end).collect::<Result<Vec<_>>>()?;
        release.change("deployment/millrace-secrets", &[("args/2", "--valid=1200d")])?;
        for (pod, old) in before.iter().zip(ends) {
            until(&format!("{} has a new one", pod.name), || {
                (old < end(pod)?).then_some(()).context("not yet")
            })?;
        }
        ensure!(release.settled()? == before, "a node was started again");
        Ok("all six show new ones, and none was started again".into())
    })
}

/// `millrace drill --pods`, as the manual has it.
pub fn by_the_command(release: &Release) -> Result<String> {
    let manifests = String::from_utf8(chart::kustomized(&chart::path("drills"))?)?;
    let manifests = manifests.replace("namespace: millrace", &format!("namespace: {}", release.home.0));
    let image = |line: &str| match line.split_once("image: localhost/") {
        Some((before, _)) => format!("{before}image: {}\n", release.site.image),
        None => format!("{line}\n"),
    };
    let manifests: String = manifests.lines().map(image).collect();
    release.home.give("apply -f -", &manifests)?;
    release
        .home
        .kubectl("rollout status deployment/millrace-drill --timeout=120s")?;
    let play = |drill: &str| {
        let line = format!("exec deployment/millrace-drill -- millrace drill {drill} --pods --json");
        let report: serde_json::Value = release.home.kubectl(&line)?.parse()?;
        let (gap, step) = (&report["summary"]["gap"]["worst_ms"], &report["steps"][0]);
        Ok(format!(
            "{drill}: longest gap {gap} ms; {} {}",
            step["what"], step["phases_ms"]
        ))
    };
    let drills = [
        "silence",
        "broker-kill",
        "controller-kill",
        "node-loss",
        "broker-term",
        "roll",
    ];
    let played = drills.into_iter().map(play).collect::<Result<Vec<_>>>();
    release.home.give("delete -f -", &manifests)?;
    Ok(played?.join("\n"))
}
