//! Finds the metadata state at a point in its history.

use std::fmt;

use cli_io::error::CliError;
use cli_io::terminal::times::format_time;
use cli_io::time::parse_time;
use metadata::image::Image;
use metadata_history::history::Step;

/// A point in the metadata history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryPoint {
    /// The state after the batch that ends at this offset, or before the batch that contains it.
    Offset(i64),
    /// Milliseconds since 1970.
    Time(i64),
    Now,
}

impl std::str::FromStr for HistoryPoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.trim().parse() {
            Ok(offset @ 0..) => Ok(Self::Offset(offset)),
            _ if text.trim().eq_ignore_ascii_case("now") => Ok(Self::Now),
            _ => parse_time(text)
                .map(Self::Time)
                .map_err(|time| format!("not a metadata log offset or `now`; {time}")),
        }
    }
}

impl fmt::Display for HistoryPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Offset(offset) => write!(f, "offset {offset}"),
            Self::Time(millis) => f.write_str(&format_time(*millis)),
            Self::Now => f.write_str("now"),
        }
    }
}

impl HistoryPoint {
    /// Compares a step with this point, or returns `None` if the step has no time. Times are displayed in seconds, so a
    /// whole second matches any time within it.
    pub fn compare_step(self, step: &Step) -> Option<std::cmp::Ordering> {
        match self {
            Self::Offset(offset) => Some((step.after.next_offset.0 - 1).cmp(&offset)),
            Self::Time(millis) => {
                let unit = if millis % 1000 == 0 { 1000 } else { 1 };
                Some((step.origin.as_ref()?.provenance.wall_time_ms / unit).cmp(&(millis / unit)))
            }
            Self::Now => Some(std::cmp::Ordering::Less),
        }
    }
}

/// A search for the state at a point in the history.
#[derive(Debug)]
pub struct HistorySeek {
    point: HistoryPoint,
    /// True if the time of the last step is unknown.
    is_undated: bool,
    found: Option<Result<Image, String>>,
    /// The latest time of a step that is not after the point.
    reached_ms: Option<i64>,
}

impl HistorySeek {
    /// Starts a search.
    pub const fn new(point: HistoryPoint) -> HistorySeek {
        HistorySeek {
            point,
            is_undated: false,
            found: None,
            reached_ms: None,
        }
    }

    /// Processes the next step of the history.
    pub fn on_step(&mut self, step: &Step) {
        let ordering = self.point.compare_step(step);
        if let (HistoryPoint::Time(_), Some(origin)) = (self.point, &step.origin) {
            let time_ms = Some(origin.provenance.wall_time_ms);
            // A step that continues the times before the point shows that the steps in between were dated by a clock
            // that was ahead. One that is older than those times was itself dated by a clock that was behind.
            if ordering.is_some_and(std::cmp::Ordering::is_le) && self.reached_ms <= time_ms {
                self.reached_ms = time_ms;
                self.found = None;
            }
        }
        if self.found.is_none() && ordering.is_some_and(std::cmp::Ordering::is_gt) {
            let last = step.after.next_offset.0 - 1;
            self.found = Some(match (&step.origin, self.point) {
                (None, HistoryPoint::Offset(offset)) if offset < step.before.next_offset.0 => {
                    Ok(step.before.clone())
                }
                (None, _) => Err(format!("the history has a gap and resumes at offset {last}")),
                (Some(origin), _) if self.is_undated => Err(format!(
                    "the history has a gap and resumes at {}",
                    format_time(origin.provenance.wall_time_ms)
                )),
                (Some(origin), _) if step.before.is_empty() => Err(format!(
                    "the cluster was created at {}, with offset {last}",
                    format_time(origin.provenance.wall_time_ms)
                )),
                (Some(_), _) => Ok(step.before.clone()),
            });
        }
        self.is_undated = ordering.is_none();
    }

    /// Returns the state that was found. `present` is the state after the last step.
    ///
    /// # Errors
    /// Fails if the history does not cover the point.
    pub fn finish(self, present: &Image) -> Result<Image, CliError> {
        let last = present.next_offset.0 - 1;
        let found = self.found.unwrap_or_else(|| match self.point {
            HistoryPoint::Offset(offset) if last < offset => {
                Err(format!("the metadata log ends at offset {last}"))
            }
            HistoryPoint::Time(_) if self.is_undated => Err("the history has no timestamps yet".to_owned()),
            _ => Ok(present.clone()),
        });
        found.map_err(|reason| {
            CliError::Failed(format!("the metadata at {} is not known: {reason}", self.point))
        })
    }
}

#[cfg(test)]
mod tests {
    use ids::{MetadataOffset, Term};
    use metadata::batch::{MetadataBatch, Provenance};
    use metadata::record::{ConfigResource, Record};

    use super::*;

    /// Sets `k` to `offset`, at about `offset` seconds.
    fn step(before: &Image, offset: i64) -> Step {
        step_at(before, offset, offset)
    }

    fn step_at(before: &Image, offset: i64, second: i64) -> Step {
        let (resource, key, value) = (
            ConfigResource::ClusterDefault,
            "k".to_owned(),
            Some(offset.to_string()),
        );
        let batch = MetadataBatch {
            decided_in_term: Term(1),
            base_offset: MetadataOffset(offset),
            provenance: Provenance {
                wall_time_ms: second * 1000 + 500,
                ..Provenance::default()
            },
            records: vec![Record::ConfigChanged { resource, key, value }],
        };
        Step::from_batch(before, &batch).unwrap()
    }

    /// Seeks in a history with batches at 10, 20 and 50, and a gap that ends at 40.
    fn at(text: &str) -> String {
        let first = step(&Image::default(), 10);
        let second = step(&first.after, 20);
        let gap = Step::from_gap(&second.after, step(&second.after, 40).after);
        let last = step(&gap.after, 50);
        let mut seek = HistorySeek::new(text.parse().unwrap());
        [&first, &second, &gap, &last]
            .into_iter()
            .for_each(|step| seek.on_step(step));
        let value = |image: Image| {
            image
                .config(&ConfigResource::ClusterDefault, "k")
                .unwrap()
                .to_owned()
        };
        seek.finish(&last.after)
            .map_or_else(|reason| reason.to_string(), value)
    }

    /// Returns the offset of the change that is in force at `second`, in a history with a change at each of `seconds`.
    fn change_at(seconds: &[i64], second: i64) -> i64 {
        let (mut image, mut seek) = (
            Image::default(),
            HistorySeek::new(HistoryPoint::Time(second * 1000)),
        );
        for (offset, second) in (0..).zip(seconds) {
            let step = step_at(&image, offset, *second);
            seek.on_step(&step);
            image = step.after;
        }
        seek.finish(&image).unwrap().next_offset.0 - 1
    }

    #[test]
    fn a_change_dated_in_the_future_does_not_hide_later_changes() {
        let seconds = [100, 9_000, 120, 130];

        assert_eq!([105, 125, 140].map(|at| change_at(&seconds, at)), [0, 2, 3]);
    }

    #[test]
    fn a_change_dated_in_the_past_does_not_hide_earlier_states() {
        let seconds = [100, 110, 5, 130];

        assert_eq!([105, 140].map(|at| change_at(&seconds, at)), [0, 3]);
    }

    #[test]
    fn seek_returns_a_state_only_where_the_history_has_it() {
        let known = [
            "10",
            "19",
            "20",
            "40",
            "49",
            "now",
            "1970-01-01T00:00:10Z",
            "1970-01-01T00:00:20.1Z",
            "1980-01-01",
        ];
        assert_eq!(
            known.map(at),
            ["10", "10", "20", "40", "40", "50", "10", "10", "50"]
        );
        for (unknown, reason) in [
            ("9", "was created"),
            ("30", "resumes at offset 40"),
            ("51", "ends"),
            ("1970-01-01T00:00:45Z", "resumes"),
        ] {
            assert!(at(unknown).contains(reason), "{}", at(unknown));
        }
    }
}
