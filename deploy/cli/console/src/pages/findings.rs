//! Renders findings and explanations, and the notices about what the console cannot know at the moment.

use findings::explain::{Explanation, Health};
use findings::{Code, Finding, Focus, OriginView, Severity};
use metadata::security::{Operation, ResourceType};
use metadata_history::history::Origin;

use crate::access::Access;
use crate::monitor::series::Series;
use crate::monitor::state::Sampled;
use crate::request::ClusterView;
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, prose};
use crate::ui::panels::{Diagnosis, Fact, loading, notice};

/// Returns the findings that concern a resource. Those about many partitions leave out the hidden topics.
pub fn current(view: &ClusterView<'_>, focus: Focus<'_>) -> Vec<Finding> {
    let filter = findings::Filter {
        focus,
        sees_topic: &|name| view.access.sees_topic(name),
    };
    let mut findings = view
        .state
        .with_snapshot(|snapshot| findings::rules::current(snapshot, &filter));
    cli_client::advice::complete_steps(&mut findings);
    findings
}

/// Returns true if the user may know every name in a finding.
pub fn is_visible(view: &ClusterView<'_>, finding: &Finding) -> bool {
    let access = &view.access;
    let subject = &finding.subject;
    let is_of_partitions = matches!(
        finding.code,
        Code::PartitionLeaderless
            | Code::PartitionStoreFailing
            | Code::PartitionUnderMinIsr
            | Code::PartitionUnderReplicated
            | Code::TransactionBlocking
    );
    (is_of_partitions || finding.code.is_about_group() || access.sees_cluster())
        && subject.topics.keys().all(|topic| access.sees_topic(topic))
        && subject.group.iter().all(|group| access.sees_group(group))
        && (subject.transactional_id.iter())
            .all(|id| access.allows(Operation::Describe, ResourceType::TransactionalId, id))
        && (finding.code.names_only_its_subject() || access.sees_everything(&view.state))
}

/// Renders the first findings of each code that the user may see, and counts the others.
pub fn list(view: &ClusterView<'_>, findings: Vec<Finding>) -> Vec<Markup> {
    let (visible, hidden): (Vec<_>, Vec<_>) = findings
        .into_iter()
        .partition(|finding| is_visible(view, finding));
    let (listed, rest) = findings::listed(&visible);
    let mut blocks = Vec::from_iter(listed.into_iter().map(|finding| render(finding, &view.access)));
    if rest > 0 {
        blocks.push(notice(
            Tone::Neutral,
            &format!("And {rest} more of these kinds. `millrace status --json` lists them."),
        ));
    }
    if !hidden.is_empty() && view.access.sees_cluster() {
        let count = cli_io::terminal::table::pluralize(hidden.len(), "finding");
        blocks.push(notice(
            Tone::Neutral,
            &format!("{count} can be shown only to users who may describe the cluster and all topics"),
        ));
    }
    blocks
}

fn render(finding: &Finding, access: &Access) -> Markup {
    let tone = match finding.severity {
        Severity::Notice | Severity::Risk | Severity::Application => Tone::Warning,
        severity => Health::from(severity).into(),
    };
    Markup::of(&Diagnosis {
        tone,
        code: Some(finding.code.name()),
        state: fact(&findings::Fact::new(&finding.summary), access),
        causes: finding.causes.iter().map(|cause| fact(cause, access)).collect(),
        steps: finding.next.iter().map(|step| prose(&step.text)).collect(),
        further_step: if finding.code.needs_every_step() {
            "And"
        } else {
            "Or"
        },
    })
}

/// Prepares the description of a resource for rendering, without its findings.
pub fn to_diagnosis(explanation: &Explanation, access: &Access) -> Diagnosis {
    Diagnosis {
        causes: explanation
            .facts
            .iter()
            .map(|cause| fact(cause, access))
            .collect(),
        steps: explanation.hint.iter().map(|hint| prose(hint)).collect(),
        ..Diagnosis::new(explanation.health.into(), fact(&explanation.state, access))
    }
}

/// Renders a fact, without what it says about hidden partitions.
fn fact(fact: &findings::Fact, access: &Access) -> Fact {
    let mut fact = fact.clone();
    fact.retain_clauses(|clause| access.sees_clause(clause));
    Fact {
        text: prose(&fact.text),
        since: fact.since.as_ref().map(history_link),
    }
}

fn history_link(origin: &OriginView) -> Link {
    Link::new(
        format::time(origin.time_ms),
        Href::new("/history").with("to", origin.offset),
    )
}

/// Returns the time of a change, as a link to it in the history.
pub fn origin_link(origin: &Origin) -> Link {
    history_link(&origin.into())
}

/// Says that something is loading, out of date or unavailable. Returns `None` if it is current.
pub fn freshness<T>(what: &str, sampled: &Sampled<T>) -> Option<Markup> {
    match (&sampled.value, &sampled.error) {
        (Some(_), None) => None,
        (None, None) => Some(loading(&format!("Reading {what}…"))),
        (Some(_), Some(error)) => Some(notice(
            Tone::Warning,
            &format!("This is the last known state of {what}: {error}"),
        )),
        (None, Some(error)) => Some(notice(
            Tone::Bad,
            &format!("The console cannot read {what}: {error}"),
        )),
    }
}

/// Returns the points of a series for a chart.
pub fn points(series: &Series) -> Vec<(u32, f32)> {
    series
        .points()
        .map(|point| (point.seconds, point.value))
        .collect()
}
