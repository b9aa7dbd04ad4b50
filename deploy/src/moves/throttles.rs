//! Kafka's throttles around moves: one rate for all brokers, and in each topic the replicas that are being copied.
//!
//! Must not: touch a rate of a single broker, or a topic that is throttled with `*`. Those are an operator's.

use std::collections::{BTreeMap, BTreeSet};

use metadata::moves::{ALL, FOLLOWER, LEADER};
use wire::messages::describe_configs::DescribeConfigsResource;
use wire::messages::incremental_alter_configs::{AlterConfigsResource, AlterableConfig};
use wire::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use super::picture::Picture;
use super::plan::Targets;
use crate::cluster::ask;
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse_change;
use crate::outcome::Failure;

/// Kafka's number for the configuration of a broker; without a name it is that of all.
pub const BROKER: i8 = 4;
const TOPIC: i8 = 2;
const RATES: [&str; 2] = [LEADER.rate, FOLLOWER.rate];
const LISTS: [&str; 2] = [LEADER.replicas, FOLLOWER.replicas];

/// The throttles of one command.
#[derive(Debug, Default)]
pub struct Throttles {
    /// The rates before it set its own.
    former: Option<[Option<String>; 2]>,
}

impl Throttles {
    /// Throttles moves that begin, beside those that are in progress.
    ///
    /// # Errors
    /// When the broker does not answer or refuses.
    pub async fn set(
        &mut self,
        client: &mut Client,
        rate: u64,
        picture: &Picture,
        wave: &Targets,
    ) -> Result<(), Failure> {
        if self.former.is_none() {
            self.former = Some(rates(client).await?);
        } else if wave.is_empty() {
            return Ok(());
        }
        let wanted = lists(picture, wave);
        let (mut changes, _) = list_changes(client, wanted.keys().cloned().collect(), &wanted).await?;
        changes.push(resource(
            BROKER,
            "",
            RATES.map(|key| (key, Some(rate.to_string()))),
        ));
        alter(client, changes).await
    }

    /// Lifts them from all that does not move, also those of a command that was interrupted.
    ///
    /// # Errors
    /// When the broker does not answer or refuses.
    pub async fn lift(&self, client: &mut Client, picture: &Picture) -> Result<(), Failure> {
        let wanted = lists(picture, &Targets::new());
        let topics: BTreeSet<&String> = picture.partitions.keys().map(|(topic, _)| topic).collect();
        let resting = topics.into_iter().filter(|topic| !wanted.contains_key(*topic));
        let (mut changes, is_standing) = list_changes(client, resting.cloned().collect(), &wanted).await?;
        let rates = match is_standing || !wanted.is_empty() {
            true => self.former.clone(),
            false => Some([None, None]),
        };
        changes.extend(rates.map(|rates| resource(BROKER, "", RATES.into_iter().zip(rates))));
        alter(client, changes).await
    }
}

/// By topic: who may be copied from, and who copies.
type Lists = BTreeMap<String, [Vec<String>; 2]>;

fn lists(picture: &Picture, wave: &Targets) -> Lists {
    let mut lists = Lists::new();
    for (name @ (topic, index), placed) in &picture.partitions {
        let begun = wave
            .get(name)
            .into_iter()
            .flatten()
            .filter(|id| !placed.target.contains(id));
        let entry = |id: &i32| format!("{index}:{id}");
        let new: Vec<String> = placed.adding.iter().chain(begun).map(entry).collect();
        if !new.is_empty() {
            let [leaders, followers] = lists.entry(topic.clone()).or_default();
            leaders.extend(placed.target.iter().chain(&placed.removing).map(entry));
            followers.extend(new);
        }
    }
    lists
}

/// What gives these topics the wanted lists, and whether one of them is throttled for good.
async fn list_changes(
    client: &mut Client,
    topics: Vec<String>,
    wanted: &Lists,
) -> Result<(Vec<AlterConfigsResource>, bool), Failure> {
    let (mut changes, mut is_standing) = (Vec::new(), false);
    for (topic, held) in ask::topic_configs(client, &topics, Some(&LISTS)).await? {
        let mut values = Vec::new();
        for (at, key) in LISTS.into_iter().enumerate() {
            let held = held
                .get(key)
                .filter(|held| held.overridden)
                .and_then(|held| held.value.as_deref());
            let list = wanted.get(&topic).map(|lists| lists[at].join(","));
            if held == Some(ALL) {
                is_standing = true;
            } else if held != list.as_deref() {
                values.push((key, list));
            }
        }
        changes.extend((!values.is_empty()).then(|| resource(TOPIC, &topic, values)));
    }
    Ok((changes, is_standing))
}

async fn rates(client: &mut Client) -> Result<[Option<String>; 2], Failure> {
    let question = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: BROKER,
            resource_name: String::new(),
            configuration_keys: Some(RATES.map(str::to_owned).into()),
        }],
        ..Default::default()
    };
    let (_, answer) = client.ask(4, &question).await?;
    let held = || answer.results.iter().flat_map(|result| &result.configs);
    Ok(RATES.map(|key| held().find(|config| config.name == key)?.value.clone()))
}

/// Sets keys of one resource; those without a value are deleted.
pub fn resource(
    kind: i8,
    name: &str,
    values: impl IntoIterator<Item = (&'static str, Option<String>)>,
) -> AlterConfigsResource {
    const SET: i8 = 0;
    const DELETE: i8 = 1;
    let configs = values.into_iter().map(|(key, value)| AlterableConfig {
        name: key.to_owned(),
        config_operation: if value.is_some() { SET } else { DELETE },
        value,
    });
    AlterConfigsResource {
        resource_type: kind,
        resource_name: name.to_owned(),
        configs: configs.collect(),
    }
}

/// Makes such changes.
///
/// # Errors
/// When the broker does not answer, or refuses one.
pub async fn alter(client: &mut Client, changes: Vec<AlterConfigsResource>) -> Result<(), Failure> {
    /// Fewer than one request may write.
    const AT_ONCE: usize = 1_000;
    for some in changes.chunks(AT_ONCE) {
        let question = IncrementalAlterConfigsRequest {
            resources: some.to_vec(),
            validate_only: false,
        };
        for one in client.ask(1, &question).await?.1.responses {
            let whose = if one.resource_type == TOPIC {
                &one.resource_name
            } else {
                "brokers"
            };
            refuse_change(
                one.error_code,
                one.error_message.as_deref(),
                &format!("configuration of {whose}"),
            )?;
        }
    }
    Ok(())
}
