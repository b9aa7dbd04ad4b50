//! Four applications that promise exactly once, and what each must have written in the end.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::copier;
use crate::cluster::Cluster;
use crate::connect::{Worker, compile_connector};
use crate::process::Process;
use crate::{kafka, wait};

const LIMIT: Duration = Duration::from_secs(180);

/// Which application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Streams,
    Connect,
    Java,
    Librdkafka,
}

impl Kind {
    pub(super) const ALL: [Kind; 4] = [Kind::Streams, Kind::Connect, Kind::Java, Kind::Librdkafka];

    /// The topic that it writes.
    pub(super) fn output(self) -> &'static str {
        match self {
            Kind::Streams => "counts",
            Kind::Connect => "counted",
            Kind::Java => "copied-by-java",
            Kind::Librdkafka => copier::OUTPUT,
        }
    }

    /// What it must write for so many numbers, in any order.
    pub(super) fn wanted(self, numbers: u64) -> Vec<String> {
        let value = |number: u64| match self {
            Kind::Streams => format!("{} {}", number % 10, number / 10 + 1),
            Kind::Connect => (number + 1).to_string(),
            Kind::Java | Kind::Librdkafka => format!("copy of {number}"),
        };
        (0..numbers).map(value).collect()
    }
}

/// A thread that is told when it is over: at the latest when this is dropped.
pub(super) struct Background<T> {
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<T>>,
}

impl<T: Send + 'static> Background<T> {
    pub(super) fn start(work: impl FnOnce(&AtomicBool) -> T + Send + 'static) -> Background<T> {
        let is_over = Arc::new(AtomicBool::new(false));
        let told = Arc::clone(&is_over);
        let thread = Some(std::thread::spawn(move || work(&told)));
        Background { is_over, thread }
    }

    pub(super) fn finish(mut self) -> Result<T> {
        let thread = self.thread.take().context("it finishes once")?;
        drop(self);
        thread.join().ok().context("it panicked")
    }
}

impl<T> Drop for Background<T> {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
    }
}

/// One that runs. Dropping a process kills it.
pub(super) enum Application {
    Java { process: Process, log: PathBuf },
    Connect { worker: Worker, failures: Vec<String> },
    Librdkafka(Background<Vec<String>>),
}

impl Application {
    pub(super) fn start(kind: Kind, cluster: &Cluster) -> Result<Application> {
        let (bootstrap, folder) = (cluster.bootstrap(), cluster.folder());
        let mut command = match kind {
            Kind::Streams => {
                kafka::application("src/show/exactly_once/Count.java", &[kafka::streams_jars()?])?
            }
            Kind::Java => kafka::application("src/show/exactly_once/Copier.java", &[])?,
            Kind::Connect => return source(cluster),
            Kind::Librdkafka => {
                let work = Background::start(move |is_over| copier::run(&bootstrap, is_over));
                return Ok(Application::Librdkafka(work));
            }
        };
        command.arg(bootstrap).arg(folder.join("streams"));
        // As for the tools: the optimising compiler would take more than it gives.
        command.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1");
        let log = folder.join(format!("{kind:?}.log"));
        let process = Process::start(command, &log)?;
        Ok(Application::Java { process, log })
    }

    /// Starts a task of Connect again that has failed, as its operator would. The others do that themselves.
    pub(super) fn look_after(&mut self) -> Result<()> {
        if let Application::Connect { worker, failures } = self {
            let task = &worker.ask("GET", "/counter/status", &Value::Null)?["tasks"][0];
            if task["state"] == "FAILED" {
                failures.extend(
                    task["trace"]
                        .as_str()
                        .and_then(|it| it.lines().next())
                        .map(str::to_owned),
                );
                worker.ask(
                    "POST",
                    "/counter/restart?includeTasks=true&onlyFailed=true",
                    &Value::Null,
                )?;
            }
        }
        Ok(())
    }

    /// How many numbers it was given, of which so many were fed. The source makes its own: it is stopped, and its offset tells.
    pub(super) fn given(&self, fed: u64) -> Result<u64> {
        let Application::Connect { worker, .. } = self else {
            return Ok(fed);
        };
        worker.ask("PUT", "/counter/stop", &Value::Null)?;
        wait::until("the source stops", LIMIT, || {
            let status = worker.ask("GET", "/counter/status", &Value::Null)?;
            ensure!(
                status["connector"]["state"] == "STOPPED" && status["tasks"] == json!([]),
                "{status}"
            );
            Ok(())
        })?;
        worker.offset("counter")?.as_u64().context("it has no offset")
    }

    /// Ends it. Gives the failures after which it began anew.
    pub(super) fn finish(self) -> Result<Vec<String>> {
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

fn source(cluster: &Cluster) -> Result<Application> {
    compile_connector(cluster.folder())?;
    let worker = Worker::start(cluster, "exactly.once.source.support=enabled\n")?;
    let config = json!({ "connector.class": "Counter", "upto": i64::MAX.to_string() });
    worker.ask("PUT", "/counter/config", &config)?;
    Ok(Application::Connect {
        worker,
        failures: Vec::new(),
    })
}
