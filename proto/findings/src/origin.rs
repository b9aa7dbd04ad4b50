//! Formats who made a metadata change, from where and when.

use metadata_history::history::Origin;
use serde::Serialize;
use text::escape::escape_control;
use text::times::format_time;

/// The origin of a change, in its output form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OriginView {
    /// The offset in the metadata log.
    pub offset: i64,
    /// The time by the active controller's clock.
    pub time: String,
    #[serde(skip)]
    pub time_ms: i64,
    /// A principal, a broker, or the controller.
    pub by: String,
    pub client_id: Option<String>,
    /// The client's host.
    pub host: Option<String>,
    pub reason: Option<String>,
}

impl From<&Origin> for OriginView {
    fn from(
        Origin {
            offset,
            provenance: by,
        }: &Origin,
    ) -> Self {
        let non_empty = |text: &String| (!text.is_empty()).then(|| text.clone());
        Self {
            offset: offset.0,
            time: format_time(by.wall_time_ms),
            time_ms: by.wall_time_ms,
            by: by.actor.clone(),
            client_id: non_empty(&by.client_id),
            host: non_empty(&by.client_host),
            reason: non_empty(&by.reason),
        }
    }
}

impl OriginView {
    /// Formats the actor, as in `User:alice (millrace from 10.0.0.7)`.
    pub fn actor(&self) -> String {
        let client = [&self.client_id, &self.host]
            .into_iter()
            .flatten()
            .map(String::as_str);
        escape_control(&match client.collect::<Vec<_>>().join(" from ").as_str() {
            "" => self.by.clone(),
            client => format!("{} ({client})", self.by),
        })
    }

    /// Formats the actor, followed by the reason if there is one.
    pub fn actor_and_reason(&self) -> String {
        (self.reason.as_ref()).map_or_else(
            || self.actor(),
            |reason| format!("{}: {}", self.actor(), escape_control(reason)),
        )
    }
}
