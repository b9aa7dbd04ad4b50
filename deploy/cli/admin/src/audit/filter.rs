//! Selects audit events.

use std::net::IpAddr;

use clap::Args;
use cli_io::time::parse_time;
use serde_json::Value;

/// The conditions that an event must all meet.
#[derive(Debug, Args)]
pub struct Filter {
    /// Only events of these kinds.
    #[arg(long, value_delimiter = ',', ignore_case = true, value_parser = ["authentication", "denial", "admin", "access", "loss", "lifecycle"])]
    kind: Vec<String>,
    /// Only events of this principal, such as User:alice or alice.
    #[arg(long)]
    principal: Option<String>,
    /// Only events from this IP address.
    #[arg(long, value_name = "ADDRESS")]
    from: Option<IpAddr>,
    /// Only events for this topic, group or other resource. A trailing * makes a prefix.
    #[arg(long, value_name = "NAME")]
    resource: Option<String>,
    /// Only events whose operation, API or mechanism contains this, such as read or CreateTopics.
    #[arg(long)]
    operation: Option<String>,
    /// Only events that did not succeed.
    #[arg(long)]
    failed: bool,
    /// Only events from this time on, such as 2026-03-01T14:30 (UTC), or 2h for two hours ago.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    pub since: Option<i64>,
    /// Only events before this time.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    pub until: Option<i64>,
}

/// Returns a text of an event, which is empty if the event lacks it. Some classes have it only as an unmapped attribute.
pub fn field<'a>(event: &'a Value, pointer: &str) -> &'a str {
    let value = event
        .pointer(pointer)
        .or_else(|| event.get("unmapped")?.pointer(pointer));
    value.and_then(Value::as_str).unwrap_or_default()
}

/// Returns the operation, the API or the mechanism of an event.
pub fn operation(event: &Value) -> &str {
    let texts = ["/api/operation", "/auth_protocol", "/activity_name"].map(|pointer| field(event, pointer));
    texts
        .into_iter()
        .find(|text| !text.is_empty())
        .unwrap_or_default()
}

/// Returns the resources of an event.
pub fn resources(event: &Value) -> impl Iterator<Item = &Value> {
    event["resources"].as_array().into_iter().flatten()
}

impl Filter {
    /// Returns true if the event, or one of its repetitions, may be in the time range.
    pub fn is_in_range(&self, event: &Value) -> bool {
        let start = event["time"].as_i64().unwrap_or_default();
        let end = event["end_time"].as_i64().unwrap_or(start);
        self.since.is_none_or(|since| since <= end) && self.until.is_none_or(|until| start < until)
    }

    /// Checks the conditions other than the time.
    pub fn matches(&self, event: &Value) -> bool {
        let kind = field(event, "/metadata/event_code");
        let principal = field(event, "/actor/user/name");
        let letters = |text: &str| text.replace(['-', '_'], "").to_lowercase();
        (self.kind.is_empty() || self.kind.iter().any(|wanted| wanted.eq_ignore_ascii_case(kind)))
            && self
                .principal
                .as_deref()
                .is_none_or(|wanted| wanted == principal || principal.strip_prefix("User:") == Some(wanted))
            && self
                .from
                .is_none_or(|wanted| field(event, "/src_endpoint/ip").parse() == Ok(wanted.to_canonical()))
            && self.resource.as_ref().is_none_or(|wanted| {
                resources(event).any(|resource| is_named(field(resource, "/name"), wanted))
            })
            && self
                .operation
                .as_ref()
                .is_none_or(|wanted| letters(operation(event)).contains(&letters(wanted)))
            && !(self.failed && event["status"] == "Success")
    }
}

/// A subject, and the topic of a console page, are parts of a path.
fn is_named(name: &str, wanted: &str) -> bool {
    let parts = name
        .strip_prefix('/')
        .into_iter()
        .flat_map(|path| path.split(['/', '?']));
    parts.chain([name]).any(|name| {
        wanted
            .strip_suffix('*')
            .map_or(name == wanted, |prefix| name.starts_with(prefix))
    })
}
