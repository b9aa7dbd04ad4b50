//! `cargo acceptance console`: how fast the console reports a failure, and what it costs with 10,000 partitions and 1,000
//! groups.
#![cfg(feature = "nightly")]

use crate::report::at_most;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::console::{Console, HttpSession};
use harness::raw::Connection;
use harness::raw::batch::Batch;
use harness::raw::requests::NewTopic;
use harness::tools::browser::Browser;
use harness::{http_probe, queries, wait};

use super::browser_watch::kill_broker_under_overview;
use crate::measurement::Measurement;
use crate::report::{Report, at_least};

const TOPICS: usize = 1_000;
const PARTITIONS: i32 = 10;
const TIMEOUT: Duration = Duration::from_secs(300);
/// A multiple of the console's default interval.
const LOAD_WINDOW: Duration = Duration::from_secs(30);
/// The pause of a page's script between two updates.
const REFRESH_INTERVAL: Duration = Duration::from_millis(500);

/// The pages that update themselves, one for each browser tab.
const LIVE_PAGES: [&str; 10] = [
    "/",
    "/topics",
    "/topics?sort=lag",
    "/topic?name=topic-7",
    "/groups",
    "/groups?sort=time",
    "/group?name=group-7",
    "/transactions",
    "/security",
    "/history",
];
const OTHER_PAGES: [&str; 7] = [
    "/history?path=/topics/topic-999",
    "/history/diff?from=20",
    "/records?topic=topic-7",
    "/records?topic=topic-7&from=beginning&value=absent",
    "/config?target=topic:topic-7",
    "/security/explain?principal=User:a&operation=read&type=topic&name=topic-7",
    "/change/topic",
];

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.measure("kill", || Measurement::median_of(5, time_to_cause));
    report.measure("records", search_and_export);
    report.measure("large", pages_and_memory);
}

fn time_to_cause() -> Result<Measurement> {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start()?;
    let console = Console::start(&cluster.bootstrap(), &["--interval", "5"])?;
    let time = kill_broker_under_overview(&mut cluster, &Browser::open(&console.url)?)?;
    Ok(Measurement::new("").with("s until the open overview names the cause", time.as_secs_f64()))
}

/// Also checks that the load on the brokers does not grow with the number of open pages.
fn pages_and_memory() -> Result<Measurement> {
    let (mut large, created) = LargeCluster::create()?;
    let healthy = large.page_times()?;
    let load = large.broker_load()?;
    let degraded = large.page_times_after_failover()?;
    let cpu = large.console.process.stats()?.cpu.as_secs_f64();
    let summary = format!(
        "{created}\n{load}\n{cpu:.0} s of CPU in {:.0} s\n{}\nafter a failover:\n{}",
        large.console.process.started().elapsed().as_secs_f64(),
        healthy.rows,
        degraded.rows
    );
    Ok(Measurement::new(summary)
        .with("median ms of the slowest page", healthy.slowest_median_ms)
        .with("p99 ms of all pages", healthy.p99_ms)
        .with(
            "median ms of the slowest page after a failover",
            degraded.slowest_median_ms,
        )
        .with("p99 ms of all pages after a failover", degraded.p99_ms)
        .with("peak resident MiB", peak_mib(&large.console)?))
}

fn peak_mib(console: &Console) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", console.process.id()))?;
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB"));
    Ok(peak.context("no VmHWM")?.parse::<f64>()? / 1024.0)
}

/// Searches five partitions of 1 GiB for a record that has 2,560 newer ones, and exports one partition.
fn search_and_export() -> Result<Measurement> {
    let cluster = Cluster::builder().controllers(1).brokers(1).start()?;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("large", 5, 1))?;
    let mut leader = queries::leader(&cluster.bootstrap(), "large", 0)?;
    let value = format!(r#"{{"id":1,"text":"{}"}}"#, "x".repeat(1006));
    let batch = Batch::new(&[value.as_bytes(); 512]).bytes();
    for round in 0..2048 {
        if round == 2047 {
            leader.produce("large", 4, 1, &Batch::new(&[br#"{"id":4711}"#]).bytes())?;
        }
        for partition in 0..5 {
            ensure!(leader.produce("large", partition, 1, &batch)?.error == 0);
        }
    }
    let console = Console::start(&cluster.bootstrap(), &["--interval", "5"])?;
    let session = console.session()?;
    session.wait_for("/topics", "large")?;
    let mut measured = Measurement::new("each export has 1,048,576 records");
    for filter in ["value=4711", "field=id=4711"] {
        let started = Instant::now();
        session.wait_for(&format!("/records?topic=large&{filter}"), "id=\"record-4-")?;
        measured = measured.with(
            &format!("s until the first result of {filter}"),
            started.elapsed().as_secs_f64(),
        );
    }
    for (format, heading_lines) in [("json", 0), ("csv", 1)] {
        let started = Instant::now();
        let url = format!(
            "http://127.0.0.1:{}/records/export?topic=large&partition=0&format={format}",
            console.port
        );
        let script = r#"curl -sSf --noproxy '*' -b "$0" "$1" | wc -l"#;
        let output = Command::new("sh")
            .args(["-c", script, &session.cookie, &url])
            .output()?;
        let lines: u64 = str::from_utf8(&output.stdout)?.trim().parse()?;
        ensure!(
            lines == (1 << 20) + heading_lines && output.stderr.is_empty(),
            "{output:?}"
        );
        measured = measured.with(&format!("s to export {format}"), started.elapsed().as_secs_f64());
    }
    // An export that the console kept in memory would take twice this.
    let peak = at_most("peak resident MiB", peak_mib(&console)?, &512.0)?;
    Ok(measured.with("peak resident MiB", peak))
}

struct PageTimes {
    slowest_median_ms: f64,
    p99_ms: f64,
    rows: String,
}

struct LargeCluster {
    cluster: Cluster,
    console: Console,
    session: HttpSession,
}

impl LargeCluster {
    /// Each group reads one topic, and lags in all of its partitions.
    fn create() -> Result<(Self, String)> {
        let cluster = Cluster::builder().controllers(1).brokers(3).start()?;
        let (bootstrap, batch) = (cluster.bootstrap(), Batch::new(&[b"one", b"two"]).bytes());
        let topics: Vec<String> = (0..TOPICS).map(|index| format!("topic-{index}")).collect();
        let mut connection = Connection::open(&cluster.address(broker(1))?)?;
        for name in &topics {
            let created = connection.create_topics(&[NewTopic::new(name, PARTITIONS, 3)])?;
            ensure!(created[0].1 == 0, "{created:?}");
        }
        for (index, name) in topics.iter().enumerate() {
            for partition in 0..PARTITIONS {
                wait::until("a write succeeds", TIMEOUT, || {
                    let result =
                        queries::leader(&bootstrap, name, partition)?.produce(name, partition, 1, &batch)?;
                    ensure!(result.error == 0, "{result:?}");
                    Ok(())
                })?;
            }
            let (group, offsets) = (
                format!("group-{index}"),
                Vec::from_iter((0..PARTITIONS).map(|partition| (partition, 1))),
            );
            let codes = queries::loaded_coordinator(&bootstrap, &group)?.commit(&group, name, &offsets)?;
            ensure!(codes.iter().all(|code| *code == 0), "{codes:?}");
        }
        let console = Console::start(&bootstrap, &["--interval", "5"])?;
        let (session, started) = (console.session()?, Instant::now());
        session.wait_for("/groups", "1000 groups")?;
        session.wait_for("/history", "__consumer_offsets")?;
        session.wait_for("/", "<h2>Healthy</h2>")?;
        let summary = format!(
            "10,000 partitions with 3 replicas, 1,000 groups; the console shows them after {:.1} s",
            started.elapsed().as_secs_f64()
        );
        Ok((
            Self {
                cluster,
                console,
                session,
            },
            summary,
        ))
    }

    /// Requests each page for longer than a sample interval, so that some requests meet a sample.
    fn page_times(&self) -> Result<PageTimes> {
        let pages: Vec<&str> = LIVE_PAGES.into_iter().chain(OTHER_PAGES).collect();
        let mut times = vec![Vec::new(); pages.len()];
        let started = Instant::now();
        while started.elapsed() < Duration::from_secs(20) {
            for (path, times) in pages.iter().zip(&mut times) {
                let sent = Instant::now();
                let status = self.session.get(path)?.status();
                ensure!(status == 200, "{path}: {status}");
                times.push(sent.elapsed());
            }
        }
        times.iter_mut().for_each(|times| times.sort_unstable());
        let median = |sorted: &Vec<Duration>| sorted[sorted.len() / 2];
        let rows = pages.iter().zip(&times).map(|(path, sorted)| {
            format!(
                "{path}: median {:.1?}, worst {:.1?}",
                median(sorted),
                sorted[sorted.len() - 1]
            )
        });
        let mut all = times.concat();
        all.sort_unstable();
        Ok(PageTimes {
            slowest_median_ms: times.iter().map(median).max().unwrap_or_default().as_secs_f64() * 1e3,
            p99_ms: all[all.len() * 99 / 100].as_secs_f64() * 1e3,
            rows: Vec::from_iter(rows).join("\n"),
        })
    }

    fn page_times_after_failover(&mut self) -> Result<PageTimes> {
        self.cluster.kill(broker(3))?;
        self.session.wait_for("/", "broker 3 is fenced")?;
        self.session.wait_for("/records?topic=topic-7", "20 records")?;
        self.page_times()
    }

    fn broker_load(&self) -> Result<String> {
        let tail = "/records?topic=topic-7&mode=tail";
        let cases: [&[&str]; 4] = [&LIVE_PAGES[..1], &LIVE_PAGES, &[tail], &[tail; 10]];
        let [one, ten, one_tail, ten_tails] = cases.map(|pages| self.requests_with_open_pages(pages));
        let (one, ten, one_tail, ten_tails) = (at_least("requests", one?, 100)?, ten?, one_tail?, ten_tails?);
        let summary = format!(
            "requests in 30 s: {one} with one page, {ten} with ten; {one_tail} with one tail, {ten_tails} with ten"
        );
        // The window may cut a sample in two.
        ensure!(
            ten <= one + one / 10 && ten_tails <= one_tail + one_tail / 10,
            "{summary}"
        );
        Ok(summary)
    }

    fn requests_with_open_pages(&self, pages: &[&str]) -> Result<u64> {
        let (before, started) = (self.client_requests()?, Instant::now());
        let keep_open = |path: &str| {
            while started.elapsed() < LOAD_WINDOW {
                ensure!(self.session.refresh(path)?.status() == 200, "{path}");
                wait::sleep(REFRESH_INTERVAL);
            }
            Ok(())
        };
        std::thread::scope(|scope| {
            let tabs: Vec<_> = pages.iter().map(|path| scope.spawn(|| keep_open(path))).collect();
            tabs.into_iter()
                .try_for_each(|tab| tab.join().expect("a tab does not panic"))
        })?;
        Ok(self.client_requests()? - before)
    }

    /// Counts the requests that the console can send. Brokers replicate with Fetch, and probe each other with ApiVersions.
    /// Their metrics are not scraped otherwise, but each scrape makes them send a few ListOffsets.
    fn client_requests(&self) -> Result<u64> {
        let mut total = 0.0;
        for id in self.cluster.brokers() {
            let scrape = http_probe::scrape(&self.cluster.metrics_address(id)?)?.body;
            let counts = scrape.lines().filter_map(|line| {
                line.strip_prefix("kafka_network_requestmetrics_totaltimems_count{request=\"")
            });
            for (api, count) in counts.filter_map(|line| line.split_once("\"} ")) {
                total += if ["Fetch", "FetchFollower", "ApiVersions"].contains(&api) {
                    0.0
                } else {
                    count.parse()?
                };
            }
        }
        Ok(total as u64)
    }
}
