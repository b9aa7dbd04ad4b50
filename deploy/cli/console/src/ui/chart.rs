//! Line charts over time, drawn as SVG on the server.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use askama::Template;

use super::format::time_of_day;
use super::markup::Markup;

/// The size of the SVG's coordinate system.
const WIDTH: f64 = 1000.0;
const HEIGHT: f64 = 100.0;
/// More points than this are combined.
const COLUMNS_MAX: u32 = 120;
const SPAN_SECONDS_MIN: u32 = 60;

/// How several points become one.
#[derive(Clone, Copy, Debug)]
pub enum Combine {
    Mean,
    Max,
}

/// A line's label, and its values by seconds since 1970. NaN leaves a gap.
pub type Line<'a> = (&'a str, Vec<(u32, f32)>);

/// The description of a chart.
#[derive(Clone, Debug)]
pub struct Chart<'a> {
    pub title: &'a str,
    pub format: fn(f64) -> String,
    pub combine: Combine,
    /// The text for a chart without values.
    pub empty: &'a str,
    pub lines: Vec<Line<'a>>,
}

#[derive(Template)]
#[template(path = "chart.html")]
struct ChartView<'a> {
    title: &'a str,
    empty: Option<&'a str>,
    lines: Vec<LineView<'a>>,
    /// The top and the middle of the value axis.
    ticks: [String; 2],
    times: [String; 5],
    columns: Vec<ColumnView>,
}

struct LineView<'a> {
    label: &'a str,
    latest: String,
    stroke: String,
    area: String,
}

/// An invisible strip that shows the values under the pointer, and a line at their time.
struct ColumnView {
    end: String,
    x: String,
    width: String,
    text: String,
}

impl Chart<'_> {
    /// Draws the chart of the last `range` seconds. Without one, the time axis grows with the data.
    pub fn render(mut self, range: Option<u32>) -> Markup {
        let points = self.lines.iter().flat_map(|(_, points)| points);
        let times = points.map(|(seconds, _)| *seconds);
        let end = times.clone().max().unwrap_or(SPAN_SECONDS_MIN);
        let start = match range {
            Some(seconds) => end.saturating_sub(seconds),
            None => times.min().unwrap_or(0).min(end.saturating_sub(SPAN_SECONDS_MIN)),
        };
        for (_, points) in &mut self.lines {
            points.retain(|(seconds, _)| start <= *seconds);
        }
        let step = (end - start).div_ceil(COLUMNS_MAX).max(1);
        let combined: Vec<_> = self
            .lines
            .iter()
            .map(|(_, points)| self.combined(points, step))
            .collect();
        let largest = combined
            .iter()
            .flat_map(BTreeMap::values)
            .copied()
            .fold(f64::NAN, f64::max);
        let top = round_up(largest);
        let x = |seconds: u32| {
            f64::from(seconds.clamp(start, end) - start) * WIDTH / f64::from((end - start).max(1))
        };
        let lines = self.lines.iter().zip(&combined).map(|((label, points), values)| {
            let (stroke, area) = paths(
                values
                    .iter()
                    .map(|(seconds, value)| (x(*seconds), HEIGHT - value * HEIGHT / top)),
            );
            let latest = self.value_text(points.last().map(|(_, value)| f64::from(*value)));
            LineView {
                label,
                latest,
                stroke,
                area,
            }
        });
        Markup::of(&ChartView {
            title: self.title,
            empty: largest.is_nan().then_some(self.empty),
            lines: lines.collect(),
            ticks: [top, top / 2.0].map(self.format),
            times: [0, 1, 2, 3, 4]
                .map(|quarter| time_of_day(i64::from(start) * 1000 + i64::from(end - start) * 250 * quarter)),
            columns: self.columns(&combined, x),
        })
    }

    /// Returns one value for each step that has points, at the time of its last point.
    fn combined(&self, points: &[(u32, f32)], step: u32) -> BTreeMap<u32, f64> {
        let combine = |run: &[(u32, f32)]| {
            let known = || {
                run.iter()
                    .map(|(_, value)| f64::from(*value))
                    .filter(|value| !value.is_nan())
            };
            let value = match self.combine {
                Combine::Mean => known().sum::<f64>() / known().count() as f64,
                Combine::Max => known().fold(f64::NAN, f64::max),
            };
            (run[run.len() - 1].0, value)
        };
        points
            .chunk_by(|one, next| one.0 / step == next.0 / step)
            .map(combine)
            .collect()
    }

    fn value_text(&self, value: Option<f64>) -> String {
        value
            .filter(|value| !value.is_nan())
            .map_or_else(|| "–".to_owned(), self.format)
    }

    fn columns(&self, combined: &[BTreeMap<u32, f64>], x: impl Fn(u32) -> f64) -> Vec<ColumnView> {
        let times: Vec<u32> = combined
            .first()
            .into_iter()
            .flat_map(BTreeMap::keys)
            .copied()
            .collect();
        let column = |pair: &[u32]| {
            let mut text = format!("{} UTC", time_of_day(i64::from(pair[1]) * 1000));
            for ((label, _), values) in self.lines.iter().zip(combined) {
                let _ = write!(
                    text,
                    "\n{label}: {}",
                    self.value_text(values.get(&pair[1]).copied())
                );
            }
            ColumnView {
                end: format!("{:.1}", x(pair[1])),
                x: format!("{:.1}", x(pair[0])),
                width: format!("{:.1}", x(pair[1]) - x(pair[0])),
                text,
            }
        };
        times.windows(2).map(column).collect()
    }
}

/// Returns the smallest of 1, 2, 4, 6 and 8 times a power of ten that is not below the value. Half of it is round too.
fn round_up(value: f64) -> f64 {
    if value.is_nan() || value <= 0.0 {
        return 2.0;
    }
    let power = 10_f64.powf(value.log10().floor());
    [1.0, 2.0, 4.0, 6.0, 8.0]
        .into_iter()
        .map(|factor| factor * power)
        .find(|top| value <= *top)
        .unwrap_or(10.0 * power)
}

/// Returns the SVG paths of a line and of the area below it.
fn paths(points: impl Iterator<Item = (f64, f64)>) -> (String, String) {
    let points = Vec::from_iter(points);
    let mut stroke = String::new();
    let mut area = String::new();
    for run in points.split(|(_, y)| y.is_nan()).filter(|run| !run.is_empty()) {
        let line = Vec::from_iter(run.iter().map(|(x, y)| format!("{x:.1},{y:.1}"))).join("L");
        // The segment of length zero makes a single point visible.
        let _ = write!(stroke, "M{line}h0");
        let _ = write!(area, "M{line}V{HEIGHT}H{:.1}Z", run[0].0);
    }
    (stroke, area)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_value_leaves_a_gap_and_the_axis_ends_at_a_round_number() {
        let points = vec![(1000, 0.0), (1015, 20.0), (1030, f32::NAN), (1060, 30.0)];
        let chart = Chart {
            title: "",
            format: |value| format!("<{value}>"),
            combine: Combine::Max,
            empty: "nothing",
            lines: vec![("lag", points)],
        };

        let html = chart.clone().render(None).to_string();
        let recent = chart.render(Some(50)).to_string();

        assert!(
            html.contains("\"M0.0,100.0L250.0,50.0h0M1000.0,25.0h0\""),
            "{html}"
        );
        assert!(recent.contains("\"M100.0,50.0h0M1000.0,25.0h0\""), "{recent}");
        assert!(
            html.contains("<span>00:16:40</span><span>00:16:55</span><span>00:17:10</span>"),
            "{html}"
        );
        assert!(
            html.contains("40") && !html.contains("nothing") && !html.contains("<40>"),
            "{html}"
        );
    }
}
