//! Reads the authorizer settings that apply in addition to ACLs from a broker's configuration.

use cli_client::Cluster;
use cli_io::error::CliError;
use metadata::security::Authorizer;

use crate::config::target::{ConfigTarget, checked_result, describe_request};

const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// The authorizer settings, as far as they could be read.
#[derive(Debug, Default)]
pub struct AuthorizerConfig {
    /// Settings that could not be read are treated as unset.
    pub authorizer: Authorizer,
    /// Names the settings that could not be read, and why. `None` if all were read.
    pub unknown_reason: Option<String>,
}

/// Reads the settings from one broker; all brokers should have the same values.
pub async fn fetch(cluster: &mut Cluster) -> AuthorizerConfig {
    match config_entries(cluster).await {
        Ok(values) => parse_entries(&values),
        Err(error) => AuthorizerConfig {
            unknown_reason: Some(format!(
                "cannot read {SUPER_USERS} and {ALLOW_EVERYONE} ({error})"
            )),
            ..AuthorizerConfig::default()
        },
    }
}

/// A key and its value, which is `None` if it is hidden as sensitive.
type ConfigEntry = (String, Option<String>);

async fn config_entries(cluster: &mut Cluster) -> Result<Vec<ConfigEntry>, CliError> {
    cluster.metadata(&[]).await?;
    let (id, mut client) = cluster.connect_to_responsive().await?;
    let target = ConfigTarget::Broker(id);
    let keys = vec![SUPER_USERS.to_owned(), ALLOW_EVERYONE.to_owned()];
    let request = describe_request(&target, Some(keys));
    let (_, response) = client.call(4, &request).await?;
    let result = checked_result(&target, &response.results)?;
    let value = result.configs.iter();
    Ok(value
        .map(|item| (item.name.clone(), item.value.clone()))
        .collect())
}

/// A key missing from `entries` is unset. Apache Kafka reports that these two keys are set, but hides their values.
fn parse_entries(entries: &[ConfigEntry]) -> AuthorizerConfig {
    let value = |key: &str| {
        let entries = entries.iter().find(|(name, _)| name == key);
        entries.map_or(Some(""), |(_, value)| value.as_deref())
    };
    let users = value(SUPER_USERS);
    let allow_everyone = value(ALLOW_EVERYONE);
    let user_names = users.unwrap_or_default().split(';');
    let hidden: Vec<&str> = [(SUPER_USERS, users), (ALLOW_EVERYONE, allow_everyone)]
        .into_iter()
        .filter_map(|(key, value)| value.is_none().then_some(key))
        .collect();
    AuthorizerConfig {
        authorizer: Authorizer {
            super_users: user_names.filter_map(|user| user.trim().parse().ok()).collect(),
            allow_if_no_acl_found: allow_everyone
                .is_some_and(|allow_everyone| allow_everyone.trim().eq_ignore_ascii_case("true")),
        },
        unknown_reason: (!hidden.is_empty()).then(|| {
            format!(
                "cannot read {}: the cluster hides sensitive values",
                hidden.join(" and ")
            )
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config_entries(key: &str, value: Option<&str>) -> ConfigEntry {
        (key.to_owned(), value.map(str::to_owned))
    }

    #[test]
    fn reported_values_are_parsed_and_hidden_keys_are_named() {
        let users = "User:CN=broker-1,O=Shop; User:admin";
        let all = parse_entries(&[
            config_entries(SUPER_USERS, Some(users)),
            config_entries(ALLOW_EVERYONE, Some("true")),
        ]);
        let names: Vec<String> = all
            .authorizer
            .super_users
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(names, ["User:CN=broker-1,O=Shop", "User:admin"]);
        assert!(all.authorizer.allow_if_no_acl_found && all.unknown_reason.is_none());

        let none = parse_entries(&[]);
        assert_eq!(
            (none.authorizer, none.unknown_reason),
            (Authorizer::default(), None)
        );

        let hidden = parse_entries(&[
            config_entries(SUPER_USERS, None),
            config_entries(ALLOW_EVERYONE, Some("false")),
        ]);
        assert!(
            hidden
                .unknown_reason
                .is_some_and(|line| line.starts_with("cannot read super.users:"))
        );
    }
}
