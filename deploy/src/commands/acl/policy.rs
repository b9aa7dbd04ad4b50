//! How a cluster decides beside its rules, as its brokers describe their configuration.

use metadata::access::Authorizer;
use wire::messages::DescribeConfigsRequest;
use wire::messages::describe_configs::DescribeConfigsResource;

use crate::cluster::Cluster;
use crate::cluster::refusal::refuse;
use crate::commands::config::target::{Target, only, resource};
use crate::outcome::Failure;

const SUPER_USERS: &str = "super.users";
const OPEN: &str = "allow.everyone.if.no.acl.found";

/// What could be seen of it.
#[derive(Debug, Default)]
pub struct Policy {
    /// As far as it was told; what was not is as if it were not set.
    pub authorizer: Authorizer,
    /// What was not told, and why; none where all was.
    pub unseen: Option<String>,
}

/// Asks one broker: all of them should be started alike.
pub async fn of(cluster: &mut Cluster) -> Policy {
    match told(cluster).await {
        Ok(values) => read(&values),
        Err(failure) => Policy {
            unseen: Some(format!("{SUPER_USERS} and {OPEN} cannot be seen ({failure})")),
            ..Policy::default()
        },
    }
}

/// A key with its value, which is absent where it is kept secret.
type Told = (String, Option<String>);

async fn told(cluster: &mut Cluster) -> Result<Vec<Told>, Failure> {
    cluster.metadata(&[]).await?;
    let id = cluster.brokers().keys().next().copied();
    let id = id.ok_or_else(|| Failure::Refused("no broker is known".to_owned()))?;
    let target = Target::Broker(id);
    let (resource_type, resource_name) = resource(&target);
    let question = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type,
            resource_name,
            configuration_keys: Some(vec![SUPER_USERS.to_owned(), OPEN.to_owned()]),
        }],
        ..Default::default()
    };
    let mut client = cluster.take(id).await?;
    let (_, answer) = client.ask(4, &question).await?;
    let result = only(&target, &answer.results)?;
    refuse(
        result.error_code,
        result.error_message.as_deref(),
        &target.to_string(),
    )?;
    let value = result.configs.iter();
    Ok(value.map(|one| (one.name.clone(), one.value.clone())).collect())
}

/// A key that is not told is not set. Apache Kafka tells that these two are set, and not to what.
fn read(told: &[Told]) -> Policy {
    let value = |key: &str| {
        let told = told.iter().find(|(name, _)| name == key);
        told.map_or(Some(""), |(_, value)| value.as_deref())
    };
    let (users, open) = (value(SUPER_USERS), value(OPEN));
    let users_told = users.unwrap_or_default().split(';');
    let hidden: Vec<&str> = [(SUPER_USERS, users), (OPEN, open)]
        .into_iter()
        .filter_map(|(key, value)| value.is_none().then_some(key))
        .collect();
    Policy {
        authorizer: Authorizer {
            super_users: users_told.filter_map(|user| user.trim().parse().ok()).collect(),
            allow_if_no_acl_found: open.is_some_and(|open| open.trim().eq_ignore_ascii_case("true")),
        },
        unseen: (!hidden.is_empty()).then(|| {
            format!(
                "{} cannot be seen: the cluster keeps it secret",
                hidden.join(" and ")
            )
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(key: &str, value: Option<&str>) -> Told {
        (key.to_owned(), value.map(str::to_owned))
    }

    #[test]
    fn what_is_told_counts_and_what_is_hidden_is_named() {
        let users = "User:CN=broker-1,O=Shop; User:admin";
        let all = read(&[told(SUPER_USERS, Some(users)), told(OPEN, Some("true"))]);
        let names: Vec<String> = all
            .authorizer
            .super_users
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(names, ["User:CN=broker-1,O=Shop", "User:admin"]);
        assert!(all.authorizer.allow_if_no_acl_found && all.unseen.is_none());

        let none = read(&[]);
        assert_eq!((none.authorizer, none.unseen), (Authorizer::default(), None));

        let hidden = read(&[told(SUPER_USERS, None), told(OPEN, Some("false"))]);
        assert!(
            hidden
                .unseen
                .is_some_and(|line| line.starts_with("super.users cannot be seen"))
        );
    }
}
