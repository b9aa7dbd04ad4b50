//! Renders the report as a self-contained HTML page without scripts.

use super::plot::{Axis, Plot};
use super::results::{COLUMNS, Phase, Report, StepResult, format_seconds};

const STYLE: &str = "\
body{font:15px/1.5 system-ui,sans-serif;max-width:780px;margin:2em auto;padding:0 1em;color:#222;background:#fff}\
h1{font-size:1.4em}h2{font-size:1.1em;margin-top:2em}td,th{padding:.1em 1.5em .1em 0;text-align:left}.failed{color:#b00020}\
svg{font-size:12px}text{fill:#444}.x{text-anchor:middle}.y{text-anchor:end;dominant-baseline:central}.grid{stroke:#e4e4e4}\
circle{fill:currentColor}polyline{fill:none;stroke:currentColor}.mark{stroke:currentColor;stroke-width:1.5;stroke-dasharray:5 3}\
.legend span{margin-right:1em;white-space:nowrap}\
.p0{color:#e69f00}.p1{color:#0072b2}.p2{color:#cc79a7}.p3{color:#009e73}.p4{color:#d55e00}.p5{color:#000}.p6{color:#888}";

/// Renders the whole page.
pub fn page(report: &Report) -> String {
    let heading = escape_html(&report.heading());
    let cluster = escape_html(&report.setting.cluster_id);
    let failures: String = report
        .failures
        .iter()
        .map(|reason| format!(r#"<p class="failed">Failed: {}.</p>"#, escape_html(reason)))
        .collect();
    let cells = |tag: &str, cells: Vec<String>| -> String {
        let cells: String = cells
            .iter()
            .map(|cell| format!("<{tag}>{}</{tag}>", escape_html(cell)))
            .collect();
        format!("<tr>{cells}</tr>")
    };
    let rows: String = report.rows().into_iter().map(|row| cells("td", row)).collect();
    let columns = cells("th", COLUMNS.map(str::to_owned).to_vec());
    let steps: String = report
        .steps
        .iter()
        .zip(1..)
        .map(|(step, number)| section(number, step))
        .collect();
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
         <title>{heading}</title><style>{STYLE}</style></head><body>\n<h1>{heading}</h1>\n<p>Cluster {cluster}. {}.</p>{failures}\n\
         <table>{columns}{rows}</table>\n<h2>Every step</h2>{}{}\n{steps}</body></html>",
        escape_html(&report.verdict()),
        overview(report),
        legend(report.summary.keys().copied()),
    )
}

fn class(phase: Phase) -> String {
    format!("p{}", phase as usize)
}

fn legend(phases: impl Iterator<Item = Phase>) -> String {
    let entries: String = phases
        .map(|phase| {
            format!(
                r#"<span><b class="{}">●</b> {}</span> "#,
                class(phase),
                phase.label()
            )
        })
        .collect();
    format!(r#"<p class="legend">{entries}</p>"#)
}

fn in_seconds(millis: u64) -> f64 {
    millis as f64 / 1000.0
}

/// Plots each phase across all steps.
fn overview(report: &Report) -> String {
    let highest = report
        .summary
        .values()
        .map(|spread| spread.worst_ms)
        .chain(report.setting.goal_ms)
        .max();
    let x = Axis::covering(1.0, report.steps.len() as f64, 1.0);
    let mut plot = Plot::new(
        (x, "step"),
        (
            Axis::covering(0.0, in_seconds(highest.unwrap_or(0)), 0.01),
            "seconds",
        ),
    );
    if let Some(goal) = report.setting.goal_ms {
        plot.horizontal_line(in_seconds(goal), "goal for the longest gap");
    }
    for phase in Phase::ALL {
        let point = |(step, number): (&StepResult, i32)| {
            let at = *step.phases_ms.get(&phase)?;
            Some((
                f64::from(number),
                in_seconds(at),
                format!("{}: {}", phase.label(), format_seconds(at)),
            ))
        };
        plot.series(
            &class(phase),
            &report.steps.iter().zip(1..).filter_map(point).collect::<Vec<_>>(),
        );
    }
    plot.svg("The phases of every step")
}

/// Renders one step: the throughput around the fault and the timeline of events.
fn section(number: usize, step: &StepResult) -> String {
    let points = step.timeline.iter().map(|sample| {
        (
            sample.at_ms as f64 / 1000.0,
            sample.records as f64,
            format!("{} records", sample.records),
        )
    });
    let points: Vec<_> = points.collect();
    let first = points.first().map_or(0.0, |point| point.0);
    let last = points.last().map_or(0.0, |point| point.0);
    let highest = points.iter().map(|point| point.1).fold(0.0, f64::max);
    let x = Axis::covering(first, last, 0.1);
    let y = Axis::covering(0.0, highest, 1.0);
    let mut plot = Plot::new(
        (x, "seconds since the fault"),
        (y, "records acknowledged in a tenth of a second"),
    );
    let moments = || step.phases_ms.range(..Phase::Gap);
    for (phase, at) in moments() {
        plot.vertical_line(
            &class(*phase),
            in_seconds(*at),
            &format!("{}: {}", phase.label(), format_seconds(*at)),
        );
    }
    plot.series("records", &points);
    let events: String = step
        .events
        .iter()
        .map(|event| {
            format!(
                "<li>{}: {}</li>",
                format_seconds(event.at_ms),
                escape_html(&event.what)
            )
        })
        .collect();
    format!(
        "<h2>Step {number}, round {}: {}</h2>{}{}<ul>{events}</ul>\n",
        step.round,
        escape_html(&step.what),
        plot.svg("Acknowledged records over time"),
        legend(moments().map(|(phase, _)| *phase)),
    )
}

fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
