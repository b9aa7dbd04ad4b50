//! Renders a drill report in headless Chromium and reads each point off the drawn axes, as a person would.
#![cfg(feature = "nightly")]

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::clients;
use harness::local_cluster::LocalCluster;
use serde_json::Value;

/// The phases, with the names and order of the report.
pub const PHASES: [&str; 7] = [
    "noticed",
    "elected",
    "committed",
    "known",
    "written",
    "gap",
    "gap_on_return",
];

/// A script that replaces the page with the values of each plot's points.
const READER: &str = "<script>
const middle = (it, along) => { const box = it.getBoundingClientRect(); return along == 'x' ? box.x + box.width / 2 : box.y + box.height / 2 };
const plots = [...document.querySelectorAll('svg')].map(plot => {
  const read = (point, along) => {
    const marks = [...plot.querySelectorAll('text.' + along)], [first, last] = [marks[0], marks.at(-1)];
    const share = (middle(point, along) - middle(first, along)) / (middle(last, along) - middle(first, along));
    return +first.textContent + share * (last.textContent - first.textContent);
  };
  const isSeen = point => point.getBoundingClientRect().width > 0 && getComputedStyle(point).fill != 'none';
  return [...plot.querySelectorAll('g')].map(series => [...series.querySelectorAll('circle')].filter(isSeen).map(it => [read(it, 'x'), read(it, 'y')]));
});
document.body.textContent = 'READ' + JSON.stringify(plots) + 'READ';
</script>";

/// Points by plot and series.
type Plots = Vec<Vec<Vec<(f64, f64)>>>;

pub fn plots_match_report() -> Result<String> {
    let up = LocalCluster::start("")?;
    let report = up
        .run("drill node-loss --rounds 3 --json --html page.html")?
        .passed()?;
    let page = up.dir().join("page.html");
    std::fs::write(&page, std::fs::read_to_string(&page)? + READER)?;
    let (drawn, measured) = (
        read_plots(&page)?,
        measured(&report).context("a report with all its figures")?,
    );
    let counts = |plots: &Plots| -> Vec<Vec<usize>> {
        plots
            .iter()
            .map(|plot| plot.iter().map(Vec::len).collect())
            .collect()
    };
    ensure!(
        counts(&drawn) == counts(&measured),
        "{:?} points are drawn, {:?} measured",
        counts(&drawn),
        counts(&measured)
    );
    for (drawn, measured) in drawn
        .iter()
        .map(|plot| plot.concat())
        .zip(measured.iter().map(|plot| plot.concat()))
    {
        let highest = measured.iter().map(|(_, y)| *y).fold(0.0, f64::max);
        for (is, was) in drawn.iter().zip(&measured) {
            ensure!(
                (is.0 - was.0).abs() < 0.02 && (is.1 - was.1).abs() < highest / 50.0,
                "{was:?} is drawn at {is:?}"
            );
        }
    }
    let points: usize = counts(&drawn).concat().iter().sum();
    Ok(format!(
        "{points} points in {} plots stand where the JSON says, within 2 % of their axes",
        drawn.len()
    ))
}

fn measured(report: &Value) -> Option<Plots> {
    let steps = report["steps"].as_array()?;
    let over_steps = |phase: &&str| -> Option<Vec<_>> {
        steps
            .iter()
            .zip(1..)
            .map(|(step, number)| Some((f64::from(number), step["phases_ms"][*phase].as_f64()? / 1000.0)))
            .collect()
    };
    let mut overview: Vec<_> = PHASES.iter().map(over_steps).collect::<Option<_>>()?;
    // The last series is `repaired`, which only the drill `broker-loss` measures.
    overview.push(Vec::new());
    let mut plots = vec![overview];
    for step in steps {
        let point = |sample: &Value| Some((sample["at_ms"].as_f64()? / 1000.0, sample["records"].as_f64()?));
        plots.push(vec![
            step["timeline"]
                .as_array()?
                .iter()
                .map(point)
                .collect::<Option<_>>()?,
        ]);
    }
    Some(plots)
}

fn read_plots(page: &Path) -> Result<Plots> {
    let (mut browser, profile) = (Command::new("chromium"), tempfile::tempdir()?);
    browser.args([
        "--headless",
        "--disable-gpu",
        "--disable-quic",
        "--no-first-run",
        "--dump-dom",
    ]);
    browser.args([
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
    ]);
    // Chromium does not start as root otherwise.
    browser.args(rustix::process::geteuid().is_root().then_some("--no-sandbox"));
    browser
        .arg(format!("--user-data-dir={}", profile.path().display()))
        .arg(page);
    let output = String::from_utf8(clients::run(browser, &[]).context("chromium is needed")?)?;
    Ok(serde_json::from_str(
        output.split("READ").nth(1).context("the page was not read")?,
    )?)
}
