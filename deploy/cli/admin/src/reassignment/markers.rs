//! Markers: cluster-wide configuration keys that record what a command has changed, so that any later command can
//! undo exactly that.
//!
//! Brokers of every release store an unknown key and report its name, but hide its value. A marker therefore holds
//! everything in its name.

use cli_client::client::Client;
use cli_io::error::CliError;
use metadata::reassignment_keys::{MARKER_PREFIX, drain_marker};

use super::configs::{self, KeyChange, KeyChanges, Overrides};

/// The record of one change. `previous` is the operator's value, if there was one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Marker {
    /// The broker is being drained.
    Drain(i32),
    /// A drain has cordoned the broker.
    Cordon { broker: i32, previous: Option<String> },
    /// A command has set the throttle `key` to `rate`.
    Rate {
        key: String,
        rate: u64,
        previous: Option<String>,
    },
}

impl Marker {
    /// Returns the markers among the cluster-wide overrides.
    pub fn all(overrides: &Overrides) -> impl Iterator<Item = Marker> {
        overrides.keys().filter_map(|name| Marker::parse(name))
    }

    /// Returns the change that stores this marker.
    pub fn set(&self) -> (String, KeyChange) {
        (self.name(), KeyChange::Set("true".to_owned()))
    }

    /// Returns the change that deletes this marker.
    pub fn delete(&self) -> (String, KeyChange) {
        (self.name(), KeyChange::Delete)
    }

    fn name(&self) -> String {
        let (subject, previous) = match self {
            Marker::Drain(broker) => return drain_marker(*broker),
            Marker::Cordon { broker, previous } => (format!("cordon:{broker}"), previous),
            Marker::Rate { key, rate, previous } => (format!("{key}:{rate}"), previous),
        };
        match previous {
            Some(previous) => format!("{MARKER_PREFIX}{subject}:{previous}"),
            None => format!("{MARKER_PREFIX}{subject}"),
        }
    }

    fn parse(name: &str) -> Option<Marker> {
        let mut parts = name.strip_prefix(MARKER_PREFIX)?.splitn(3, ':');
        let kind = parts.next()?;
        let number = parts.next()?;
        let previous = parts.next().map(str::to_owned);
        Some(match kind {
            "drain" => Marker::Drain(number.parse().ok()?),
            "cordon" => Marker::Cordon {
                broker: number.parse().ok()?,
                previous,
            },
            key => Marker::Rate {
                key: key.to_owned(),
                rate: number.parse().ok()?,
                previous,
            },
        })
    }
}

/// Changes markers, and other cluster-wide keys, atomically.
///
/// # Errors
/// Fails if the broker does not respond or rejects the change.
pub async fn write(client: &mut Client, changes: KeyChanges) -> Result<(), CliError> {
    configs::alter(client, vec![configs::for_cluster(changes)]).await
}
