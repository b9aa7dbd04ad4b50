//! What the next failure would cost, and the standing risks.

use metadata::security::Operation;

use super::findings::{freshness, list};
use crate::request::PageRequest;
use crate::ui::markup::Tone;
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, banner, notice};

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
    let findings = list(&view, report.all_findings());
    Ok(page
        .with([banner(tone, title, &report.scope())])
        .with(unknown)
        .with((!findings.is_empty()).then(|| Card::new("findings", "Findings").around(findings))))
}
