//! Decides what a user may see of the state that the console has observed with its own credentials.
//!
//! It runs the brokers' authorizer on the cluster's ACLs, and checks the operation that Kafka's API for the same
//! information needs. Records and changes do not depend on it: those requests carry the user's own credentials.

use std::net::IpAddr;

use cli_client::options::parse_partition;
use metadata::principal::Principal;
use metadata::security::{Acls, AuthContext, Authorizer, CLUSTER_NAME, Operation, ResourceType};
use metadata_history::history::Path;
use percent_encoding::percent_decode_str;

use super::monitor::state::ClusterState;
use super::sessions::User;

/// What one user may see.
#[derive(Debug)]
pub struct Access(Option<Restriction>);

#[derive(Debug)]
struct Restriction {
    authorizer: Authorizer,
    acls: Acls,
    principal: Principal,
    host: IpAddr,
}

impl Access {
    /// Returns the access of a user, or of the token's holder. Returns `None` while the ACLs are unknown.
    pub fn new(state: &ClusterState, user: Option<&User>) -> Option<Self> {
        let Some(user) = user else { return Some(Self(None)) };
        let authorization = state.security.authorization.value.as_ref()?.as_ref();
        let restricting =
            authorization.filter(|authorization| !authorization.authorizer.is_super_user(&user.principal));
        Some(Self(restricting.map(|authorization| {
            Restriction {
                authorizer: authorization.authorizer.clone(),
                // The metadata has an ACL no later than the topic that it hides.
                acls: state
                    .metadata
                    .current()
                    .map_or(&authorization.acls, |metadata| &metadata.image.security.acls)
                    .clone(),
                principal: user.principal.clone(),
                host: user.host,
            }
        })))
    }

    /// Returns true if the user may perform the operation.
    pub fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.0.as_ref().is_none_or(|restriction| {
            let context = AuthContext {
                principal: &restriction.principal,
                host: restriction.host,
            };
            restriction
                .authorizer
                .authorize(&restriction.acls, context, operation, resource_type, name)
                .is_allowed()
        })
    }

    /// Returns true if the user may perform the operation on the cluster.
    pub fn allows_on_cluster(&self, operation: Operation) -> bool {
        self.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Returns true if the user may see the quorum, the disks and the traffic.
    pub fn sees_cluster(&self) -> bool {
        self.allows_on_cluster(Operation::Describe)
    }

    /// Returns true if the user may know of a topic.
    pub fn sees_topic(&self, name: &str) -> bool {
        self.allows(Operation::Describe, ResourceType::Topic, name)
    }

    /// Returns true if the user may know of a group.
    pub fn sees_group(&self, name: &str) -> bool {
        self.allows(Operation::Describe, ResourceType::Group, name)
    }

    /// Returns true if the user may read messages about the cluster that can name any topic.
    pub fn sees_everything(&self, state: &ClusterState) -> bool {
        self.0.is_none() || (self.sees_cluster() && state.topics().all(|topic| self.sees_topic(&topic.name)))
    }

    /// Returns true if the user may see a value of the metadata tree.
    pub fn sees_path(&self, path: &Path) -> bool {
        let names: Vec<_> = path
            .names()
            .take(3)
            .map(|name| percent_decode_str(name).decode_utf8_lossy())
            .collect();
        match Vec::from_iter(names.iter().map(AsRef::as_ref))[..] {
            ["topics", name, "config"] => self.allows(Operation::DescribeConfigs, ResourceType::Topic, name),
            ["topics", name, _] => self.sees_topic(name),
            ["groups", name, _] => self.allows(Operation::DescribeConfigs, ResourceType::Group, name),
            ["brokers", _, "config"] | ["client-metrics" | "quotas", ..] => {
                self.allows_on_cluster(Operation::DescribeConfigs)
            }
            [
                "brokers" | "features" | "restarts" | "acls" | "users" | "mirrors" | "policies",
                ..,
            ] => self.sees_cluster(),
            _ => self.0.is_none(),
        }
    }

    /// Removes the clauses that name a partition of a hidden topic. The controller's reason for a change lists the
    /// unclean elections of all topics that the change affected.
    pub fn redact(&self, text: &str) -> String {
        Vec::from_iter(text.split("; ").filter(|clause| self.sees_clause(clause))).join("; ")
    }

    /// Returns false if a clause names a partition of a hidden topic.
    pub fn sees_clause(&self, clause: &str) -> bool {
        let is_name_char = |ch: char| ch.is_ascii_alphanumeric() || "._-".contains(ch);
        let is_hidden = |word: &str| parse_partition(word).is_ok_and(|(topic, _)| !self.sees_topic(&topic));
        !clause.split(|ch| !is_name_char(ch)).any(is_hidden)
    }
}

#[cfg(test)]
mod tests {
    use metadata::security::{Acl, PatternType, Permission};

    use super::*;

    fn allowed(rules: &[(Operation, ResourceType, &str)]) -> Access {
        let mut acls = Acls::default();
        for (operation, resource_type, name) in rules {
            acls.insert(Acl {
                resource_type: *resource_type,
                pattern_type: PatternType::Literal,
                name: (*name).to_owned(),
                principal: "User:alice".to_owned(),
                host: "*".to_owned(),
                operation: *operation,
                permission: Permission::Allow,
            });
        }
        let (principal, host) = (Principal::user("alice"), [127, 0, 0, 1].into());
        Access(Some(Restriction {
            authorizer: Authorizer::default(),
            acls,
            principal,
            host,
        }))
    }

    #[test]
    fn each_path_needs_the_operation_of_its_api() {
        let access = allowed(&[
            (Operation::Read, ResourceType::Topic, "orders"),
            (Operation::DescribeConfigs, ResourceType::Group, "a/b"),
            (Operation::Describe, ResourceType::Cluster, CLUSTER_NAME),
        ]);
        let visible = [
            "/topics/orders/id",
            "/topics/orders/partitions/0/isr",
            "/groups/a%2Fb/config/x",
            "/brokers/1/state",
            "/users/bob/x",
        ];
        let hidden = [
            "/topics/orders/config/x",
            "/topics/salaries/id",
            "/groups/a/config/x",
            "/brokers/1/config/x",
            "/quotas/user/bob/x",
            "/new/x",
        ];
        for (paths, expected) in [(&visible[..], true), (&hidden, false)] {
            paths
                .iter()
                .for_each(|path| assert_eq!(access.sees_path(&path.parse().unwrap()), expected, "{path}"));
        }
    }

    #[test]
    fn a_reason_loses_its_clauses_about_hidden_partitions() {
        let reason = "no heartbeat; broker 2 becomes leader of salaries-0, with log end offset 5; no replica of orders-1 can become leader";
        let access = allowed(&[(Operation::Describe, ResourceType::Topic, "orders")]);
        assert_eq!(
            access.redact(reason),
            "no heartbeat; no replica of orders-1 can become leader"
        );
        assert_eq!(Access(None).redact(reason), reason);
    }
}
