//! The `super.users` of a running node, to which a reload can add, so that a new node joins without a restart of the others.
//!
//! A reload must not remove a principal, because its open connections and cached permissions would stay.

use std::sync::{Arc, OnceLock};

use config::{NodeConfig, NodeId, ReadConfig, Role};
use metadata::principal::Principal;
use metadata::security::Authorizer;
use tokio::sync::Notify;
use tracing::{info, warn};

/// A handle to the list, and to the settings that contain it.
#[derive(Debug, Clone)]
pub struct SuperUsers(Arc<Version>);

/// Versions are only appended, so that requests borrow the latest without a lock.
#[derive(Debug)]
struct Version {
    principals: Vec<Principal>,
    config: NodeConfig,
    authorizer: Option<Authorizer>,
    next: OnceLock<Box<Version>>,
}

impl Version {
    fn new(config: &NodeConfig, principals: Vec<Principal>) -> Self {
        let (config, authorizer) = config.with_super_users(&principals);
        Self {
            principals,
            config,
            authorizer,
            next: OnceLock::new(),
        }
    }
}

impl SuperUsers {
    /// Takes the list from a configuration that has been validated.
    pub fn new(config: &NodeConfig) -> Self {
        let mut first = Version::new(config, config.super_users().unwrap_or_default());
        // The node reports the key as it was written.
        first.config = config.clone();
        Self(Arc::new(first))
    }

    /// Creates a list that belongs to no node.
    pub fn of(principals: &[Principal]) -> Self {
        let config = NodeConfig::with_defaults(Role::Broker, NodeId(0));
        Self(Arc::new(Version::new(&config, principals.to_vec())))
    }

    /// Returns the current list.
    pub fn principals(&self) -> &[Principal] {
        &self.latest().principals
    }

    /// Returns the node's authorizer with the current list, or `None` if it has none.
    pub fn authorizer(&self) -> Option<&Authorizer> {
        self.latest().authorizer.as_ref()
    }

    /// Returns the configuration that the node has started with, but with the current list.
    pub fn config(&self) -> &NodeConfig {
        &self.latest().config
    }

    /// Reloads the list at each notification.
    pub async fn reload_on(self, requests: Arc<Notify>, read_config: ReadConfig) {
        loop {
            requests.notified().await;
            let listed = task::block_in_place(&read_config).and_then(|config| {
                let parsed = config.super_users();
                parsed.map_err(|errors| errors.iter().map(ToString::to_string).collect())
            });
            match listed {
                Ok(listed) => self.add(&listed),
                Err(problems) => warn!(why = problems.join("; "), "cannot reload super.users"),
            }
        }
    }

    fn add(&self, listed: &[Principal]) {
        let latest = self.latest();
        let kept = missing_from(listed, &latest.principals);
        if !kept.is_empty() {
            warn!(
                principals = names(&kept),
                "these principals stay in super.users until the node restarts"
            );
        }
        let added = missing_from(&latest.principals, listed);
        if !added.is_empty() {
            let principals = [&latest.principals[..], &added].concat();
            latest
                .next
                .get_or_init(|| Box::new(Version::new(&latest.config, principals)));
        }
        info!(
            added = names(&added),
            "reloaded super.users; other settings need a restart"
        );
    }

    fn latest(&self) -> &Version {
        let mut version = &*self.0;
        while let Some(next) = version.next.get() {
            version = next;
        }
        version
    }
}

/// Returns those of `principals` that `list` lacks.
fn missing_from(list: &[Principal], principals: &[Principal]) -> Vec<Principal> {
    let missing = principals.iter().filter(|principal| !list.contains(principal));
    missing.cloned().collect()
}

fn names(principals: &[Principal]) -> String {
    Vec::from_iter(principals.iter().map(ToString::to_string)).join(";")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reload_adds_principals_for_every_handle_and_removes_none() {
        let list = SuperUsers::of(&[Principal::user("CN=broker-1")]);
        let other_handle = list.clone();

        list.add(&[Principal::user("CN=broker-4,O=Shop")]);

        let both = [
            Principal::user("CN=broker-1"),
            Principal::user("CN=broker-4,O=Shop"),
        ];
        assert_eq!(other_handle.principals(), both);
        assert_eq!(other_handle.config().super_users().unwrap(), both);
    }
}
