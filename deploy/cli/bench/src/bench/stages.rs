//! The brokers' produce stage timings during a load: time spent in each stage, and the stage in which slow requests
//! waited.

use cli_client::Cluster;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{BROKER_RESOURCE, configs_request};
use cli_io::address::Address;
use cli_io::terminal::table::table;
use config::split_host_port;
use serde_json::{Value, json};

use super::process::{metric_value, scrape};

const STAGES: [&str; 6] = [
    "received",
    "parsed",
    "queued",
    "appended",
    "replicated",
    "answered",
];
/// The brokers' thresholds for slow requests, in ms.
const SLOW_MS: [u32; 3] = [1, 10, 100];

/// The brokers' counters, by stage.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ProduceStages([StageStats; STAGES.len()]);

#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct StageStats {
    requests: f64,
    sum_ms: f64,
    /// Acknowledgements slower than each of [`SLOW_MS`] for which this stage was the longest.
    slow: [f64; SLOW_MS.len()],
}

/// Returns the brokers' metrics endpoints if all of them report one and are reachable there.
pub async fn metrics_endpoints(conn_config: &ConnectionConfig) -> Vec<Address> {
    let found = async {
        let mut cluster = Cluster::connect(conn_config).await.ok()?;
        cluster.metadata(&[]).await.ok()?;
        let mut endpoints = Vec::new();
        for (id, broker) in cluster.brokers().clone() {
            // The metrics listener may bind all addresses, so use the broker's own host.
            let port = metrics_port(&mut cluster, id).await?;
            endpoints.push(Address { port, ..broker });
        }
        let tried = task::run_blocking(move || ProduceStages::scrape(&endpoints).map(|_| endpoints));
        tried.await
    };
    found.await.unwrap_or_default()
}

async fn metrics_port(cluster: &mut Cluster, broker: i32) -> Option<u16> {
    let keys = ["metrics.listener".to_owned()];
    let request = configs_request(BROKER_RESOURCE, [broker.to_string()], Some(&keys));
    let (_, response) = cluster
        .checkout(broker)
        .await
        .ok()?
        .call(4, &request)
        .await
        .ok()?;
    let listener = response.results.first()?.configs.first()?.value.as_ref()?;
    Some(split_host_port(listener)?.1)
}

impl ProduceStages {
    /// Returns the sum over these brokers, or `None` unless every broker exports stage timings.
    pub fn scrape(endpoints: &[Address]) -> Option<ProduceStages> {
        let each: Option<Vec<ProduceStages>> = endpoints
            .iter()
            .map(|item| ProduceStages::parse(&scrape(item)?))
            .collect();
        each?.into_iter().reduce(|all, item| all.add_scaled(&item, 1.0))
    }

    fn parse(page: &str) -> Option<ProduceStages> {
        let mut stages = ProduceStages::default();
        for (name, stage) in STAGES.into_iter().zip(&mut stages.0) {
            let series_value = |series: &str, more: &str| {
                metric_value(
                    page,
                    &format!("millrace_produce_{series}{{stage=\"{name}\"{more}}}"),
                )
            };
            stage.requests = series_value("stage_ms_count", "")?;
            stage.sum_ms = series_value("stage_ms_sum", "")?;
            for (ms, slow) in SLOW_MS.into_iter().zip(&mut stage.slow) {
                *slow = series_value("slow_total", &format!(",over_ms=\"{ms}\""))?;
            }
        }
        Some(stages)
    }

    /// Returns the increase since `before`.
    pub fn since(self, before: &ProduceStages) -> ProduceStages {
        self.add_scaled(before, -1.0)
    }

    /// Adds the counters in `other` to these, for example to sum them over brokers.
    pub fn merge(self, other: &ProduceStages) -> ProduceStages {
        self.add_scaled(other, 1.0)
    }

    fn add_scaled(mut self, other: &ProduceStages, sign: f64) -> ProduceStages {
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            own.requests += sign * other.requests;
            own.sum_ms += sign * other.sum_ms;
            for (own, other) in own.slow.iter_mut().zip(other.slow) {
                *own += sign * other;
            }
        }
        self
    }

    /// Formats the results as text lines.
    pub fn lines(&self) -> Vec<String> {
        let row = |(name, stage): (&str, &StageStats)| {
            let begin = [name.to_owned(), format!("{:.3}", stage.mean_ms())];
            let slow = stage.slow.iter().map(|count| format!("{count:.0}"));
            begin.into_iter().chain(slow).collect()
        };
        let rows: Vec<Vec<String>> = STAGES.into_iter().zip(&self.0).map(row).collect();
        let mut lines = vec![format!(
            "{:.0} produce requests at the brokers; each slow request is counted in its longest stage:",
            self.0[0].requests
        )];
        lines.extend(table(
            &["stage", "mean ms", "over 1 ms", "over 10 ms", "over 100 ms"],
            &rows,
        ));
        lines
    }

    /// Formats the results as JSON.
    pub fn json(&self) -> Value {
        let item = |(name, stage): (&str, &StageStats)| {
            let [over_1, over_10, over_100] = stage.slow.map(|count| count as u64);
            json!({
                "stage": name,
                "requests": stage.requests as u64,
                "mean_ms": stage.mean_ms(),
                "over_1_ms": over_1,
                "over_10_ms": over_10,
                "over_100_ms": over_100,
            })
        };
        STAGES.into_iter().zip(&self.0).map(item).collect()
    }
}

impl StageStats {
    fn mean_ms(&self) -> f64 {
        self.sum_ms / self.requests.max(1.0)
    }
}
