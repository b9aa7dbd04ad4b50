//! The script command that changes configurations.

use controller_core::command::{AlterConfigs, Command, ConfigAlteration, ConfigChange, ConfigOperation};
use ids::{BrokerId, ControllerId};
use metadata::record::ConfigResource;

use super::{Line, ScriptRunner};

impl ScriptRunner {
    /// Runs `configure`: `key=value` sets, `key+=items` and `key-=items` change a list, `-key` deletes, and `replace`
    /// drops all other overrides.
    pub(super) fn configure(&mut self, line: &Line<'_>) -> Option<String> {
        let resource = match line.words[0] {
            "all-brokers" => ConfigResource::ClusterDefault,
            name => match (name.parse().map(BrokerId), name.split_once(':')) {
                (Ok(broker), _) => ConfigResource::Broker(broker),
                (_, Some(("group", name))) => ConfigResource::Group(name.to_owned()),
                (_, Some((_, name))) => ConfigResource::ClientMetrics(name.to_owned()),
                _ => ConfigResource::Topic(name.to_owned()),
            },
        };
        let sets = line.pairs.iter().map(|(key, value)| {
            let value = (*value).to_owned();
            match (key.strip_suffix('+'), key.strip_suffix('-')) {
                (Some(key), _) => (key.to_owned(), ConfigOperation::Append(value)),
                (_, Some(key)) => (key.to_owned(), ConfigOperation::Subtract(value)),
                _ => ((*key).to_owned(), ConfigOperation::Set(value)),
            }
        });
        let deletes = line.words.iter().filter_map(|word| word.strip_prefix('-'));
        let deletes = deletes.map(|key| (key.to_owned(), ConfigOperation::Delete));
        let change = if line.has_word("replace") {
            let pairs = line.pairs.iter();
            ConfigChange::Replace(
                pairs
                    .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
                    .collect(),
            )
        } else {
            ConfigChange::Incremental(sets.chain(deletes).collect())
        };
        self.call(Command::AlterConfigs(AlterConfigs {
            controllers: [ControllerId(101), ControllerId(102)].into(),
            resources: vec![ConfigAlteration { resource, change }],
            validate_only: line.has_word("validate-only"),
        }))
    }
}
