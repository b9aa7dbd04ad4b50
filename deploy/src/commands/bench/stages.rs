//! The brokers' stage clock during a load: how long acknowledgements spent in each stage, and where the slow ones waited.

use metadata::config::split_host_port;
use serde_json::{Value, json};
use wire::messages::DescribeConfigsRequest;
use wire::messages::describe_configs::DescribeConfigsResource;

use super::process::{page, value};
use crate::address::Address;
use crate::cluster::Cluster;
use crate::cluster::access::Access;
use crate::terminal::table::table;

const STAGES: [&str; 6] = [
    "received",
    "parsed",
    "queued",
    "appended",
    "replicated",
    "answered",
];
/// What brokers count as slow, in ms.
const SLOW_MS: [u32; 3] = [1, 10, 100];

/// What brokers have counted, by stage.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Stages([Stage; STAGES.len()]);

#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Stage {
    requests: f64,
    sum_ms: f64,
    /// Acknowledgements slower than each of [`SLOW_MS`] for which this stage was the longest.
    slow: [f64; SLOW_MS.len()],
}

/// Where the brokers serve their metrics, if all of them say so and can be reached there.
pub async fn pages(access: &Access) -> Vec<Address> {
    let found = async {
        let mut cluster = Cluster::connect(access).await.ok()?;
        cluster.metadata(&[]).await.ok()?;
        let mut pages = Vec::new();
        for (id, broker) in cluster.brokers().clone() {
            // It may listen at all of its addresses.
            let port = port_of_metrics(&mut cluster, id).await?;
            pages.push(Address { port, ..broker });
        }
        let tried = tokio::task::spawn_blocking(move || Stages::read(&pages).map(|_| pages));
        tried.await.ok()?
    };
    found.await.unwrap_or_default()
}

async fn port_of_metrics(cluster: &mut Cluster, broker: i32) -> Option<u16> {
    const BROKER: i8 = 4;
    let question = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: BROKER,
            resource_name: broker.to_string(),
            configuration_keys: Some(vec!["metrics.listener".to_owned()]),
        }],
        ..Default::default()
    };
    let (_, answer) = cluster.take(broker).await.ok()?.ask(4, &question).await.ok()?;
    let listener = answer.results.first()?.configs.first()?.value.as_ref()?;
    Some(split_host_port(listener)?.1)
}

impl Stages {
    /// Of all these brokers together; nothing unless each has a stage clock.
    pub fn read(pages: &[Address]) -> Option<Stages> {
        let each: Option<Vec<Stages>> = pages.iter().map(|one| Stages::of_text(&page(one)?)).collect();
        each?.into_iter().reduce(|all, one| all.plus(&one, 1.0))
    }

    fn of_text(page: &str) -> Option<Stages> {
        let mut stages = Stages::default();
        for (name, stage) in STAGES.into_iter().zip(&mut stages.0) {
            let of = |series: &str, more: &str| {
                value(
                    page,
                    &format!("millrace_produce_{series}{{stage=\"{name}\"{more}}}"),
                )
            };
            stage.requests = of("stage_ms_count", "")?;
            stage.sum_ms = of("stage_ms_sum", "")?;
            for (ms, slow) in SLOW_MS.into_iter().zip(&mut stage.slow) {
                *slow = of("slow_total", &format!(",over_ms=\"{ms}\""))?;
            }
        }
        Some(stages)
    }

    /// What was counted since then.
    pub fn since(self, before: &Stages) -> Stages {
        self.plus(before, -1.0)
    }

    /// With what was counted at another time, or elsewhere.
    pub fn and(self, other: &Stages) -> Stages {
        self.plus(other, 1.0)
    }

    fn plus(mut self, other: &Stages, sign: f64) -> Stages {
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            own.requests += sign * other.requests;
            own.sum_ms += sign * other.sum_ms;
            for (own, other) in own.slow.iter_mut().zip(other.slow) {
                *own += sign * other;
            }
        }
        self
    }

    /// As lines.
    pub fn lines(&self) -> Vec<String> {
        let row = |(name, stage): (&str, &Stage)| {
            let begin = [name.to_owned(), format!("{:.3}", stage.mean_ms())];
            let slow = stage.slow.iter().map(|count| format!("{count:.0}"));
            begin.into_iter().chain(slow).collect()
        };
        let rows: Vec<Vec<String>> = STAGES.into_iter().zip(&self.0).map(row).collect();
        let mut lines = vec![format!(
            "{:.0} requests at the brokers; each slow one is counted in the stage that took longest:",
            self.0[0].requests
        )];
        lines.extend(table(
            &["stage", "mean ms", "over 1 ms", "over 10 ms", "over 100 ms"],
            &rows,
        ));
        lines
    }

    /// As JSON.
    pub fn json(&self) -> Value {
        let one = |(name, stage): (&str, &Stage)| {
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
        STAGES.into_iter().zip(&self.0).map(one).collect()
    }
}

impl Stage {
    fn mean_ms(&self) -> f64 {
        self.sum_ms / self.requests.max(1.0)
    }
}
