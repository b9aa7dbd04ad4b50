//! Renders explanations, and the notices about what the console cannot know at the moment.

use cli_admin::explain::reasons;
use metadata_history::explain::{Explanation, Finding};
use metadata_history::history::Origin;

use crate::access::Access;
use crate::monitor::series::Series;
use crate::monitor::state::Sampled;
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, prose};
use crate::ui::panels::{Diagnosis, Fact, loading, notice};

/// Renders an explanation, without what it says about hidden partitions.
pub fn diagnosis(explanation: &Explanation, access: &Access) -> Markup {
    Markup::of(&to_diagnosis(explanation, access))
}

/// Prepares an explanation for rendering.
pub fn to_diagnosis(explanation: &Explanation, access: &Access) -> Diagnosis {
    let fact = |finding: &Finding| Fact {
        text: prose(&reasons::filtered_text(finding, |clause| {
            access.sees_clause(clause)
        })),
        since: finding.origin.as_deref().map(origin_link),
    };
    Diagnosis {
        tone: explanation.health.into(),
        state: fact(&explanation.state),
        causes: explanation.causes.iter().map(fact).collect(),
        next_step: explanation.next_step.as_deref().map(prose),
    }
}

/// Returns the time of a change, as a link to it in the history.
pub fn origin_link(origin: &Origin) -> Link {
    Link::new(
        format::time(origin.provenance.wall_time_ms),
        Href::new("/history").with("to", origin.offset),
    )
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
