//! `millrace log scrub`: has brokers check their logs at once, and waits for the repairs.
//!
//! The command must not succeed unless every selected replica was checked and is intact.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use cli_client::describe::{self, TopicView};
use cli_client::errors::check_failures;
use cli_client::fan_out::BrokerFanOut;
use cli_client::options::BootstrapArgs;
use cli_client::repairs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::quantity::size_in;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::list::{join, join_first};
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::{format_bytes, pluralize};
use cli_io::terminal::{Style, print, print_dry_run, print_result};
use serde::Serialize;
use serde_json::json;
use wire::messages::{AlterRepairsRequest, DescribeRepairsResponse};

/// One request that times out ends the wait for its broker, whose disk is busy.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const NAMED_MAX: usize = 5;

/// Options of `log scrub`.
#[derive(Debug, Args)]
pub struct ScrubArgs {
    /// Check only this topic. Repeatable.
    #[arg(short, long = "topic", value_name = "NAME")]
    topics: Vec<CommaList<String>>,
    /// Check only the replicas on this broker. Repeatable.
    #[arg(long = "broker", value_name = "ID")]
    brokers: Vec<CommaList<i32>>,
    /// The rate at which each broker reads, such as 100MB [default: its log.scrub.io.max.bytes.per.second]
    #[arg(long, value_name = "BYTES_PER_SECOND", value_parser = size_in(1024..=i64::MAX))]
    rate: Option<i64>,
    /// Show the brokers that would be scrubbed.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    at: BootstrapArgs,
}

/// The scrub of one broker, as of its last response, without the topics that others have requested.
#[derive(Default, Serialize)]
struct BrokerScrub {
    broker: i32,
    #[serde(skip)]
    id: i64,
    done: bool,
    total_bytes: u64,
    checked_bytes: u64,
    damage: Vec<Damage>,
    /// The partitions whose repair runs.
    repairing: Vec<String>,
    /// The reasons why replicas are unchecked or stay damaged, each with its next step.
    failures: Vec<String>,
    /// True if the broker has failed, or has nothing more to report.
    #[serde(skip)]
    is_final: bool,
}

#[derive(Serialize)]
struct Damage {
    topic: String,
    partition: i32,
    description: String,
}

/// Runs `log scrub`.
///
/// # Errors
/// A selected replica was not checked, or stays damaged.
pub fn run(args: &ScrubArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(async move {
        let topics = flatten_lists(&args.topics);
        let mut brokers = BrokerFanOut::connect(&args.at.conn_config()?, REQUEST_TIMEOUT).await?;
        let (selected, mut failures) = select(&mut brokers, &topics, &flatten_lists(&args.brokers)).await?;
        let request = AlterRepairsRequest {
            // Without it, the broker only checks the permission.
            start_scrub: !args.dry_run,
            scrub_topics: topics.clone(),
            scrub_bytes_per_second: args.rate.unwrap_or(0),
            ..Default::default()
        };
        let started = brokers.call_each(selected, async |_, client| {
            repairs::alter(client, &request, "cannot start the scrub").await
        });
        let mut scrubs = BTreeMap::new();
        for (broker, result) in started.await {
            match result {
                Ok(id) => drop(scrubs.insert(broker, BrokerScrub::new(broker, id))),
                Err(reason) => failures.push(reason),
            }
        }
        if scrubs.is_empty() {
            return check_failures(&failures);
        }
        if args.dry_run {
            let names = scrubs.keys().map(|id| format!("broker {id}"));
            print_dry_run(&format!("scrub {}", join(names, ", ")), style);
            return check_failures(&failures);
        }
        let mut interrupt = Interrupt::new()?;
        tokio::select! {
            () = wait(&mut brokers, &mut scrubs, &topics, style) => {}
            () = interrupt.recv() => failures.push(
                "interrupted; the brokers continue to scrub and repair, and `millrace status` shows what stays damaged".to_owned(),
            ),
        }
        failures.extend(scrubs.values().flat_map(|scrub| scrub.failures.clone()));
        let json = json!({ "brokers": Vec::from_iter(scrubs.values()), "intact": failures.is_empty() });
        print_result(style, &json, scrubs.values().map(BrokerScrub::summary));
        check_failures(&failures)
    })
}

/// Returns the running brokers to scrub, and the reasons why other selected replicas cannot be checked.
async fn select(
    brokers: &mut BrokerFanOut,
    topics: &[String],
    requested: &[i32],
) -> Result<(BTreeSet<i32>, Vec<String>), CliError> {
    let client = brokers.cluster.any();
    let registered = describe::describe_cluster(client).await?.brokers;
    let mut selected = BTreeSet::from_iter(registered.iter().map(|broker| broker.id));
    if let Some(id) = requested.iter().find(|id| !selected.contains(id)) {
        return Err(CliError::Failed(format!(
            "broker {id} is not registered; `millrace broker list` lists the brokers"
        )));
    }
    let views = if topics.is_empty() {
        describe::describe_all_topics(client).await?
    } else {
        selected.clear();
        describe::describe_topics(client, topics).await?
    };
    let partitions = views.iter().flat_map(|topic| &topic.partitions);
    selected.extend(partitions.flat_map(|partition| &partition.replicas));
    selected.retain(|id| requested.is_empty() || requested.contains(id));
    if selected.is_empty() {
        return Err(CliError::Failed(
            "those brokers have no replica of those topics; `millrace topic describe NAME` shows the replicas".to_owned(),
        ));
    }
    let is_running = |id: &i32| registered.iter().any(|broker| broker.id == *id && !broker.fenced);
    let (running, down): (BTreeSet<i32>, BTreeSet<i32>) = selected.into_iter().partition(is_running);
    let down = down.iter().map(|id| {
        format!("broker {id} is down or fenced, so its logs were not checked; run this command again once it is back")
    });
    let offline = running.iter().filter_map(|id| describe_offline(&views, *id));
    let failures = down.chain(offline).collect();
    Ok((running, failures))
}

/// A broker leaves its offline replicas out of a scrub.
fn describe_offline(topics: &[TopicView], broker: i32) -> Option<String> {
    let mut names = Vec::new();
    for topic in topics {
        let offline = (topic.partitions.iter()).filter(|partition| partition.offline.contains(&broker));
        names.extend(offline.map(|partition| format!("{}-{}", topic.name, partition.partition)));
    }
    (!names.is_empty()).then(|| {
        format!(
            "broker {broker} has not checked its offline replicas of {}; `millrace status` shows the cause",
            join_first(names, NAMED_MAX)
        )
    })
}

/// Polls until no scrub and no repair runs. A blocked repair is polled meanwhile, because another may unblock it.
async fn wait(
    brokers: &mut BrokerFanOut,
    scrubs: &mut BTreeMap<i32, BrokerScrub>,
    topics: &[String],
    style: Style,
) {
    let mut reporter = WaitReporter::start();
    loop {
        let open = scrubs.values().filter(|scrub| !scrub.is_final);
        let open = Vec::from_iter(open.map(|scrub| scrub.broker));
        let responses = brokers.call_each(open, async |_, client| repairs::describe(client).await);
        for (broker, response) in responses.await {
            let scrub = scrubs.get_mut(&broker).expect("only these brokers were called");
            let known = scrub.damage.len();
            scrub.update(response, topics);
            if style == Style::Text {
                for damage in scrub.damage.iter().skip(known) {
                    print(&format!(
                        "broker {broker}: found damage in {}-{}: {}",
                        damage.topic, damage.partition, damage.description
                    ));
                }
            }
        }
        let busy = scrubs.values().filter(|scrub| scrub.is_busy());
        let busy = Vec::from_iter(busy.map(BrokerScrub::summary));
        if busy.is_empty() {
            return;
        }
        reporter.maybe_report(&busy.join("; "));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl BrokerScrub {
    fn new(broker: i32, id: i64) -> Self {
        Self {
            broker,
            id,
            ..Self::default()
        }
    }

    fn is_busy(&self) -> bool {
        !self.is_final && (!self.done || !self.repairing.is_empty())
    }

    fn update(&mut self, response: Result<DescribeRepairsResponse, String>, topics: &[String]) {
        let broker = self.broker;
        let response = match response {
            Ok(response) if response.scrub_id == self.id => response,
            Ok(_) => return self.fail(&format!("broker {broker} has restarted or started another scrub")),
            Err(reason) => return self.fail(&reason),
        };
        let is_selected = |topic: &String| topics.is_empty() || topics.contains(topic);
        *self = Self {
            done: response.is_scrub_done,
            total_bytes: response.scrub_total_bytes.unsigned_abs(),
            checked_bytes: response.scrub_checked_bytes.unsigned_abs(),
            ..Self::new(broker, self.id)
        };
        for result in (response.scrub_results.into_iter()).filter(|result| is_selected(&result.topic)) {
            if result.is_damage {
                self.damage.push(Damage {
                    topic: result.topic,
                    partition: result.partition_index,
                    description: result.description,
                });
            } else {
                self.failures.push(format!(
                    "broker {broker} cannot read {}-{}: {}; check its disk, and run this command again",
                    result.topic, result.partition_index, result.description
                ));
            }
        }
        let mut is_repaired = true;
        for repair in (response.repairs.iter()).filter(|repair| is_selected(&repair.topic)) {
            is_repaired = false;
            let name = format!("{}-{}", repair.topic, repair.partition_index);
            match &repair.obstacle {
                Some(obstacle) => self.failures.push(format!(
                    "broker {broker} cannot repair {name}: {obstacle}; `millrace status` shows the next steps"
                )),
                None => self.repairing.push(name),
            }
        }
        self.is_final = self.done && is_repaired;
    }

    fn fail(&mut self, reason: &str) {
        self.is_final = true;
        self.failures.push(format!(
            "{reason}; the result of its scrub is unknown, so run this command again"
        ));
    }

    fn summary(&self) -> String {
        let mut checked = format_bytes(self.checked_bytes);
        if !self.done {
            checked += &format!(" of {}", format_bytes(self.total_bytes));
        }
        let mut found = pluralize(self.damage.len(), "damaged file");
        if !self.repairing.is_empty() {
            found += &format!(", repairing {}", join_first(&self.repairing, NAMED_MAX));
        } else if self.is_final && self.failures.is_empty() && !self.damage.is_empty() {
            found += ", all repaired";
        }
        format!("broker {}: checked {checked}, {found}", self.broker)
    }
}

#[cfg(test)]
mod tests {
    use wire::messages::describe_repairs::{ReplicaRepair, ScrubResult};

    use super::*;

    fn scrub_of_orders(response: DescribeRepairsResponse) -> BrokerScrub {
        let mut scrub = BrokerScrub::new(1, 7);
        scrub.update(Ok(response), &["orders".to_owned()]);
        scrub
    }

    fn done() -> DescribeRepairsResponse {
        DescribeRepairsResponse {
            scrub_id: 7,
            is_scrub_done: true,
            ..Default::default()
        }
    }

    fn done_while_repairing(topic: &str) -> DescribeRepairsResponse {
        let repair = ReplicaRepair {
            topic: topic.to_owned(),
            ..Default::default()
        };
        DescribeRepairsResponse {
            repairs: vec![repair],
            ..done()
        }
    }

    #[test]
    fn a_restarted_broker_is_a_failure_although_it_reports_no_running_scrub() {
        let scrub = scrub_of_orders(DescribeRepairsResponse {
            scrub_id: 0,
            ..done()
        });
        assert!(!scrub.is_busy());
        assert!(scrub.failures[0].contains("has restarted"));
    }

    #[test]
    fn only_the_repairs_of_selected_topics_are_awaited() {
        assert!(scrub_of_orders(done_while_repairing("orders")).is_busy());
        assert!(!scrub_of_orders(done_while_repairing("other")).is_busy());
    }

    #[test]
    fn an_unreadable_log_is_a_failure() {
        let result = ScrubResult {
            topic: "orders".to_owned(),
            description: "too many open files".to_owned(),
            ..Default::default()
        };
        let scrub = scrub_of_orders(DescribeRepairsResponse {
            scrub_results: vec![result],
            ..done()
        });
        assert!(scrub.failures[0].contains("cannot read orders-0: too many open files"));
    }
}
