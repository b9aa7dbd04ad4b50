//! Four exactly-once applications, and the output that each must produce.
#![cfg(feature = "nightly")]

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::Cluster;
use harness::process::Process;
use harness::tools::connect::{Worker, compile_connector};
use harness::tools::kafka;
use harness::wait;
use serde_json::{Value, json};

use super::copier;

const TIMEOUT: Duration = Duration::from_secs(180);

/// The kind of application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppKind {
    Streams,
    Connect,
    Java,
    Librdkafka,
}

impl AppKind {
    pub const ALL: [AppKind; 4] = [
        AppKind::Streams,
        AppKind::Connect,
        AppKind::Java,
        AppKind::Librdkafka,
    ];

    /// Returns the output topic.
    pub fn output(self) -> &'static str {
        match self {
            AppKind::Streams => "counts",
            AppKind::Connect => "counted",
            AppKind::Java => "copied-by-java",
            AppKind::Librdkafka => copier::OUTPUT,
        }
    }

    /// Returns the expected output for this many input numbers, in any order.
    pub fn expected_output(self, numbers: u64) -> Vec<String> {
        let value = |number: u64| match self {
            AppKind::Streams => format!("{} {}", number % 10, number / 10 + 1),
            AppKind::Connect => (number + 1).to_string(),
            AppKind::Java | AppKind::Librdkafka => format!("copy of {number}"),
        };
        (0..numbers).map(value).collect()
    }
}

/// A background thread with a stop flag, which is set on drop at the latest.
pub(crate) struct Background<T> {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<T>>,
}

impl<T: Send + 'static> Background<T> {
    pub(crate) fn start(work: impl FnOnce(&AtomicBool) -> T + Send + 'static) -> Background<T> {
        let stop = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&stop);
        let thread = Some(std::thread::spawn(move || work(&flag)));
        Background { stop, thread }
    }

    pub(crate) fn finish(mut self) -> Result<T> {
        let thread = self.thread.take().context("it finishes once")?;
        drop(self);
        thread.join().ok().context("it panicked")
    }
}

impl<T> Drop for Background<T> {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// A running application. Dropping a process kills it.
pub enum Application {
    Java { process: Process, log: PathBuf },
    Connect { worker: Worker, failures: Vec<String> },
    Librdkafka(Background<Vec<String>>),
}

impl Application {
    pub fn start(kind: AppKind, cluster: &Cluster) -> Result<Application> {
        let (bootstrap, dir) = (cluster.bootstrap(), cluster.dir());
        let mut command = match kind {
            AppKind::Streams => {
                kafka::application("process/transactions/Count.java", &[kafka::streams_jars()?])?
            }
            AppKind::Java => kafka::application("process/transactions/Copier.java", &[])?,
            AppKind::Connect => return start_source(cluster),
            AppKind::Librdkafka => {
                let work = Background::start(move |stop| copier::run(&bootstrap, stop));
                return Ok(Application::Librdkafka(work));
            }
        };
        command.arg(bootstrap).arg(dir.join("streams"));
        // As with the tools, the optimizing JIT costs more than it gains.
        command.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1");
        let log = dir.join(format!("{kind:?}.log"));
        let process = Process::start(command, &log)?;
        Ok(Application::Java { process, log })
    }

    /// Restarts a failed Connect task, as an operator would. The other applications restart themselves.
    pub fn restart_failed_task(&mut self) -> Result<()> {
        if let Application::Connect { worker, failures } = self {
            let task = &worker.request("GET", "/counter/status", &Value::Null)?["tasks"][0];
            if task["state"] == "FAILED" {
                failures.extend(
                    task["trace"]
                        .as_str()
                        .and_then(|trace| trace.lines().next())
                        .map(str::to_owned),
                );
                worker.request(
                    "POST",
                    "/counter/restart?includeTasks=true&onlyFailed=true",
                    &Value::Null,
                )?;
            }
        }
        Ok(())
    }

    /// Returns the number of inputs, normally `fed`. The Connect source generates its own, so it is stopped and its
    /// offset is read.
    pub fn input_count(&self, fed: u64) -> Result<u64> {
        let Application::Connect { worker, .. } = self else {
            return Ok(fed);
        };
        worker.request("PUT", "/counter/stop", &Value::Null)?;
        wait::until("the source stops", TIMEOUT, || {
            let status = worker.request("GET", "/counter/status", &Value::Null)?;
            ensure!(
                status["connector"]["state"] == "STOPPED" && status["tasks"] == json!([]),
                "{status}"
            );
            Ok(())
        })?;
        worker.offset("counter")?.as_u64().context("it has no offset")
    }

    /// Stops the application and returns the failures that made it restart.
    pub fn finish(self) -> Result<Vec<String>> {
        match self {
            Application::Java { log, .. } => {
                let log = fs::read_to_string(log)?;
                let failures = log.lines().filter_map(|line| line.strip_prefix("begins anew: "));
                Ok(failures.map(str::to_owned).collect())
            }
            Application::Connect { failures, .. } => Ok(failures),
            Application::Librdkafka(work) => work.finish(),
        }
    }
}

fn start_source(cluster: &Cluster) -> Result<Application> {
    compile_connector(cluster.dir())?;
    let worker = Worker::start(cluster, "exactly.once.source.support=enabled\n")?;
    let config = json!({ "connector.class": "Counter", "upto": i64::MAX.to_string() });
    worker.request("PUT", "/counter/config", &config)?;
    Ok(Application::Connect {
        worker,
        failures: Vec::new(),
    })
}
