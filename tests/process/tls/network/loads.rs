//! Two stock clients that produce continuously and idempotently, with an audit of every record. It must not know what
//! is done to the cluster meanwhile.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::tools::librdkafka;
use harness::tools::load::java::JavaLoad;
use harness::tools::load::{Load, LoadConfig, read_all};
use harness::wait;
use oracle::Reader;

use crate::log_dirs::host_faults::reading::ReadResult;
use crate::log_dirs::host_faults::record_audit::RecordAudit;

/// One for each client, since the oracle must know every record.
pub const TOPICS: [&str; 2] = ["payroll-by-librdkafka", "payroll-by-java"];
const PARTITIONS: i32 = 6;
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(60);
/// Minimum acknowledged records per client for a check to be meaningful.
const RECORDS_MIN: usize = 5_000;

/// The running loads.
pub struct Loads {
    client_config: ConnectionConfig,
    load: Load,
    java: JavaLoad,
    started: Instant,
}

impl Loads {
    /// Creates the topics and starts producing.
    pub fn start(client_config: &ConnectionConfig) -> Result<Loads> {
        for topic in TOPICS {
            librdkafka::create_topic(client_config, topic, PARTITIONS)?;
        }
        let plan = LoadConfig::new(&client_config.bootstrap, TOPICS[0], PARTITIONS).with_defaults();
        let loads = Loads {
            client_config: client_config.clone(),
            load: Load::start(plan.with_connection(client_config))?,
            java: JavaLoad::start(client_config.clone(), TOPICS[1])?,
            started: Instant::now(),
        };
        loads.wait_for_progress()?;
        Ok(loads)
    }

    /// Waits until every partition has acknowledged a new write from both clients.
    pub fn wait_for_progress(&self) -> Result<()> {
        self.wait_for_progress_within(PROGRESS_TIMEOUT)
    }

    /// Like [`Self::wait_for_progress`], with another timeout.
    pub fn wait_for_progress_within(&self, timeout: Duration) -> Result<()> {
        let (since, all) = (Instant::now(), PARTITIONS.unsigned_abs() as usize);
        wait::until_equal("every partition acknowledges", timeout, [all, all], || {
            let (load, java) = (self.load.acknowledgements(), self.java.report().acknowledgements);
            Ok([load.partitions_since(since), java.partitions_since(since)])
        })
    }

    /// Waits until enough was written to prove something.
    pub fn wait_for_min_records(&self) -> Result<()> {
        wait::until("enough records", PROGRESS_TIMEOUT, || {
            let min = self.load.acknowledged().min(self.java.acknowledged());
            ensure!(min >= RECORDS_MIN, "{min} of {RECORDS_MIN} acknowledged");
            Ok(())
        })
    }

    /// The leaders of all partitions.
    pub fn leaders(&self) -> Result<Vec<i32>> {
        let leaders = TOPICS.map(|topic| librdkafka::leaders(&self.client_config, topic, PROGRESS_TIMEOUT));
        Ok(leaders.into_iter().collect::<Result<Vec<_>>>()?.concat())
    }

    /// Stops both loads, reads everything, and fails on a lost, duplicated or failed record.
    pub fn finish(self) -> Result<String> {
        let (written, java_report, ended) = (
            self.load.finish_lenient(),
            self.java.finish_lenient(),
            Instant::now(),
        );
        let mut audits = RecordAudit::of_both_clients(written, java_report, self.started..ended);
        for (topic, audit) in TOPICS.into_iter().zip(&mut audits) {
            let read = read_all(
                self.client_config.clone(),
                topic,
                PARTITIONS,
                Reader(1),
                PROGRESS_TIMEOUT,
            );
            let reading = read.map(|reads| ReadResult {
                reads,
                errors: Vec::new(),
            });
            audit.verify(
                "read back",
                reading.unwrap_or_else(|error| ReadResult {
                    reads: Vec::new(),
                    errors: vec![format!("{error:#}")],
                }),
            );
        }
        let summary = format!("{}\n{}", audits[0], audits[1]);
        ensure!(audits.iter().all(RecordAudit::is_clean), "{summary}");
        Ok(summary)
    }
}
