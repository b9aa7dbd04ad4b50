//! A finding, and its text form.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

use metadata_history::history::Origin;
use serde::Serialize;
use text::times::format_time;

use crate::code::{Code, Severity};
use crate::origin::OriginView;
use crate::step::{Cost, Step};

/// More findings with one code are only counted, so that they do not push the others off the screen.
const LISTED_MAX: usize = 10;

/// Something that is wrong with a cluster, or will be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub code: Code,
    pub severity: Severity,
    pub subject: Subject,
    /// What is affected, and then why.
    pub summary: String,
    /// The UTC time at which it began, if that is known.
    pub since: Option<String>,
    pub causes: Vec<Fact>,
    /// Alternatives. Those that give up data come last.
    pub next: Vec<Step>,
    #[serde(skip)]
    pub(crate) reach: Reach,
}

/// The resources that a finding is about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Subject {
    pub brokers: BTreeSet<i32>,
    pub controllers: BTreeSet<i32>,
    /// The partitions of each topic. Without any, the whole topic is meant.
    pub topics: BTreeMap<String, Vec<i32>>,
    pub group: Option<String>,
    pub transactional_id: Option<String>,
    pub application: Option<Application>,
}

/// A client whose requests fail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Application {
    pub client_id: String,
    /// Empty if it has not authenticated.
    pub principal: String,
    pub host: String,
    /// The name of an API, or `authentication`.
    pub attempt: String,
    /// The name of Kafka's error code.
    pub error: String,
    /// True if clients retry after this error.
    pub is_retriable: bool,
}

/// What a finding affects besides its subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    Subject,
    /// Every group, because a client may ask any broker for its coordinator.
    Groups,
    /// The partitions that its broker leads.
    Led,
    /// The partitions of which its broker has a replica.
    Hosted,
    /// The tiered and diskless ones among those.
    Stored,
    Everything,
}

/// A statement, and the metadata change that made it true.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Fact {
    pub text: String,
    /// `None` if the history does not reach back far enough, or no record caused it.
    pub since: Option<OriginView>,
}

impl Fact {
    /// Creates a fact that no metadata change has caused.
    pub fn new(text: impl Into<String>) -> Self {
        Self::since(text, None)
    }

    pub(crate) fn since(text: impl Into<String>, origin: Option<&Arc<Origin>>) -> Self {
        Self {
            text: text.into(),
            since: origin.map(|origin| OriginView::from(origin.as_ref())),
        }
    }

    /// Creates a fact, followed by the reason that the controller recorded with the change.
    pub(crate) fn with_reason(text: impl Display, origin: Option<&Arc<Origin>>) -> Self {
        match origin.filter(|origin| !origin.provenance.reason.is_empty()) {
            Some(change) => Self::since(format!("{text}: {}", change.provenance.reason), origin),
            None => Self::since(text.to_string(), origin),
        }
    }

    /// Removes the clauses that `keep` rejects from the controller's reason, which has one for each unclean election.
    pub fn retain_clauses(&mut self, keep: impl Fn(&str) -> bool) {
        let Some(reason) = self.since.as_ref().and_then(|origin| origin.reason.as_ref()) else {
            return;
        };
        for clause in reason.rsplit("; ").filter(|clause| !keep(clause)) {
            if let Some(start) = self.text.rfind(clause) {
                let rest = self.text[start + clause.len()..].trim_start_matches("; ");
                let joined = format!("{}{rest}", &self.text[..start]);
                self.text = joined.trim_end_matches([':', ';', ' ']).to_owned();
            }
        }
    }

    /// Returns the text with the time and the author of the change.
    pub fn line(&self) -> String {
        let Some(origin) = &self.since else {
            return self.text.clone();
        };
        let mut change = format!("{}, offset {}", origin.time, origin.offset);
        if origin.client_id.is_some() || origin.host.is_some() {
            change += &format!(", by {}", origin.actor());
        }
        format!("{} [{change}]", self.text)
    }
}

impl Finding {
    /// Creates a finding about the cluster as a whole.
    pub fn new(code: Code, summary: impl Into<String>) -> Self {
        Self {
            code,
            severity: code.severity(),
            subject: Subject::default(),
            summary: summary.into(),
            since: None,
            causes: Vec::new(),
            next: Vec::new(),
            reach: Reach::Subject,
        }
    }

    /// Adds a broker to the subject.
    #[must_use]
    pub fn broker(mut self, id: i32) -> Self {
        self.subject.brokers.insert(id);
        self
    }

    /// Adds a controller to the subject.
    #[must_use]
    pub fn controller(mut self, id: i32) -> Self {
        self.subject.controllers.insert(id);
        self
    }

    /// Adds a topic to the subject.
    #[must_use]
    pub fn topic(mut self, name: &str) -> Self {
        self.subject.topics.entry(name.to_owned()).or_default();
        self
    }

    /// Adds partitions to the subject.
    #[must_use]
    pub fn partitions<'a>(mut self, partitions: impl IntoIterator<Item = (&'a str, i32)>) -> Self {
        for (topic, index) in partitions {
            self.subject
                .topics
                .entry(topic.to_owned())
                .or_default()
                .push(index);
        }
        self
    }

    pub(crate) const fn reaching(mut self, reach: Reach) -> Self {
        self.reach = reach;
        self
    }

    /// Sets the start, in milliseconds since 1970.
    #[must_use]
    pub fn since_ms(mut self, time_ms: i64) -> Self {
        self.since = Some(format_time(time_ms));
        self
    }

    /// Adds a detail.
    #[must_use]
    pub fn cause(mut self, text: impl Into<String>) -> Self {
        self.causes.push(Fact::new(text));
        self
    }

    /// Adds a harmless step.
    #[must_use]
    pub fn step(self, text: impl Into<String>) -> Self {
        self.with_step(Step::new(Cost::None, text))
    }

    /// Adds a step during which some clients wait.
    #[must_use]
    pub fn disruptive_step(self, text: impl Into<String>) -> Self {
        self.with_step(Step::new(Cost::Outage, text))
    }

    /// Adds the steps of a node's message. What follows its "Otherwise" is a last resort, which says what it gives up.
    #[must_use]
    pub(crate) fn reported_steps(self, text: &str) -> Self {
        match text.split_once(". Otherwise ") {
            Some((first, last_resort)) => self.step(first).with_step(Step::new(Cost::Data, last_resort)),
            None => self.step(text),
        }
    }

    /// Adds a step that gives up data, and says what.
    #[must_use]
    pub fn last_resort(self, text: impl Display, given_up: impl Display) -> Self {
        self.with_step(Step::giving_up(text, given_up))
    }

    /// Adds a step behind those that cost no more.
    #[must_use]
    pub fn with_step(mut self, step: Step) -> Self {
        let position = self.next.partition_point(|other| other.cost <= step.cost);
        self.next.insert(position, step);
        self
    }

    /// Returns all steps in one line, if there are any.
    pub fn advice(&self) -> Option<String> {
        (!self.next.is_empty()).then(|| Step::join(&self.next))
    }

    /// Returns the summary and the first step in one line.
    pub fn line(&self) -> String {
        match self.next.first() {
            Some(step) => format!("{}; next: {}", self.summary, step.text),
            None => self.summary.clone(),
        }
    }

    /// Returns the summary with the code, and a line for each cause and step.
    pub fn lines(&self) -> Vec<String> {
        let since = self.since.as_ref().map(|time| format!(", since {time}"));
        let mut lines = vec![format!(
            "{} [{}{}]",
            self.summary,
            self.code.name(),
            since.unwrap_or_default()
        )];
        lines.extend(self.causes.iter().map(|cause| format!("  - {}", cause.line())));
        for (index, step) in self.next.iter().enumerate() {
            let label = match index {
                0 => "next",
                _ if self.code.needs_every_step() => "and",
                _ => "or",
            };
            lines.push(format!("  {label}: {}", step.text));
        }
        lines
    }
}

/// Returns the first findings of each code in a sorted list, and the number of the others.
pub fn listed(findings: &[Finding]) -> (Vec<&Finding>, usize) {
    let codes = findings.chunk_by(|one, other| one.code == other.code);
    let first = Vec::from_iter(codes.flat_map(|of_code| of_code.iter().take(LISTED_MAX)));
    let rest = findings.len() - first.len();
    (first, rest)
}

/// Returns the text of the first findings of each code, each after an empty line.
pub fn finding_lines(findings: &[Finding]) -> Vec<String> {
    let (first, rest) = listed(findings);
    let mut lines = Vec::new();
    for finding in first {
        lines.push(String::new());
        lines.extend(finding.lines());
    }
    if rest > 0 {
        lines.extend([
            String::new(),
            format!("and {rest} more of these kinds; --json lists them"),
        ]);
    }
    lines
}
