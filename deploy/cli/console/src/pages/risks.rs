//! What the next failure would cost, and the standing risks.

use cli_admin::cluster::check::report::Finding;
use metadata::security::Operation;

use super::findings::freshness;
use crate::request::PageRequest;
use crate::ui::markup::{Markup, Tone, prose};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, Diagnosis, Fact, banner, notice};

/// Shows what `millrace cluster check` shows.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    // A finding can name any topic, and the settings of any node.
    if !view.access.sees_everything(&view.state) || !view.access.allows_on_cluster(Operation::DescribeConfigs)
    {
        return Err(PageError::forbidden(
            "Risks need the Describe and DescribeConfigs permissions on the cluster, and Describe on every topic.",
        ));
    }
    let check = request.console.check.lock();
    let page = Page::live("/risks", "Risks").with(freshness("the risks", &check));
    let Some(report) = &check.value else {
        return Ok(page);
    };
    let (tone, title) = if !report.findings.is_empty() {
        (Tone::Warning, "The cluster has risks")
    } else if report.is_clean() && check.error.is_none() {
        (Tone::Good, "No findings")
    } else {
        (Tone::Warning, "Not everything could be checked")
    };
    let unknown = (report.unknown.iter()).map(|line| notice(Tone::Warning, &format!("Unknown: {line}")));
    let (listed, rest) = report.listed();
    let more = format!("And {rest} more of these kinds. `millrace cluster check --json` lists them.");
    let mut findings = Vec::from_iter(listed.into_iter().map(diagnosis));
    findings.extend((rest > 0).then(|| notice(Tone::Neutral, &more)));
    Ok(page
        .with([banner(tone, title, &report.scope())])
        .with(unknown)
        .with((!findings.is_empty()).then(|| Card::new("findings", "Findings").around(findings))))
}

fn diagnosis(finding: &Finding) -> Markup {
    let fact = |text: &String| Fact {
        text: prose(text),
        since: None,
    };
    Markup::of(&Diagnosis {
        tone: Tone::Warning,
        state: fact(&finding.summary),
        causes: finding.details.iter().map(fact).collect(),
        next_step: Some(prose(&finding.fixes.join("; "))),
    })
}
