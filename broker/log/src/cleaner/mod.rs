//! Compaction: of the records of a key only the newest stays (L-34 to L-43).
//!
//! ```text
//!  log start          cleaned up to here                 first that may not be cleaned       log end
//!      │──── clean ──────────│────────────── dirty ──────────────│── young, undecided, active ──│
//!                            └── survey: newest of each key ─────┘
//!      └──── sieve ─► output, some segments at a time ───────────┘
//! ```
//! The owner of a log hands out a [`Cleaning`] and goes on. Any thread turns it into [`Replacement`]s, which the owner puts in
//! place, oldest first: a tombstone goes only after the values before it. Must not: change the log itself, or sleep.

mod keys;
mod order;
mod output;
mod sieve;
mod survey;
mod transactions;
mod walk;

use wire::batch::HEADER_SIZE;

use self::output::Output;
use self::sieve::{Carried, Fate, Place, Sieve, Sifted};
use self::survey::Survey;
use self::transactions::Transactions;
use self::walk::{Pace, Walk};
use crate::errors::{CleaningStop, LogFault};
use crate::files::{CLEANED, remove_if_there};

pub use self::keys::KeyRoom;
pub(crate) use self::order::Order;
pub use self::order::{Cleaned, CleanerLimits, Tombstones};
pub use self::output::Replacement;
pub(crate) use self::walk::Source;
pub use self::walk::{Pacer, Wanted};

/// The owner renames the files of so many segments at most before it appends again.
const REPLACED_TOGETHER: usize = 32;

/// One round of compaction of one log.
pub struct Cleaning {
    order: Order,
    survey: Option<Survey>,
    carried: Carried,
    /// The first source that was not gone through.
    next: usize,
    done: Cleaned,
}

/// How far a cleaning has come.
#[derive(Debug)]
pub enum Progress {
    /// The log must have this before the cleaning goes on.
    Replace(Replacement),
    /// It is over. Give it to [`crate::Log::cleaned`].
    Done(Cleaned),
}

impl std::fmt::Debug for Cleaning {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cleaning")
            .field("dir", &self.order.dir)
            .field("dirty", &self.order.dirty)
            .finish_non_exhaustive()
    }
}

impl Cleaning {
    pub(crate) fn new(order: Order) -> Cleaning {
        Cleaning {
            carried: Carried {
                transactions: Transactions::of(order.segments.clone()),
                horizon: None,
            },
            order,
            survey: None,
            next: 0,
            done: Cleaned::default(),
        }
    }

    /// Whether the log still wants it.
    pub fn wanted(&self) -> &Wanted {
        &self.order.wanted
    }

    /// Works until there is something for the log. Blocks as long as the disk and `pacer` take; may run on any thread.
    ///
    /// # Errors
    /// Why it cannot go on. The log is whole, with what was replaced so far.
    pub fn advance(&mut self, pacer: Pacer<'_>) -> Result<Progress, CleaningStop> {
        let mut pace = Pace::new(pacer, &self.order.wanted, self.order.limits.buffer_bytes.max(1));
        let progress = self.work(&mut pace);
        self.done.read_bytes += pace.read_bytes;
        // Files that the owner took away meanwhile are no fault of the disk.
        pace.tell()?;
        Ok(match progress? {
            Some(replacement) => Progress::Replace(replacement),
            None => Progress::Done(self.done),
        })
    }

    fn work(&mut self, pace: &mut Pace<'_>) -> Result<Option<Replacement>, CleaningStop> {
        let survey = match self.survey.take() {
            Some(survey) => survey,
            None => {
                pace.tell()?;
                self.remove_leftovers()?;
                Survey::of(&self.order, pace)?
            }
        };
        let mut replacement = None;
        while replacement.is_none() && self.source(&survey).is_some() {
            replacement = self.some_segments(&survey, pace)?;
        }
        self.done.upto = survey.noted.end;
        self.done.horizon = self.carried.horizon;
        self.done.keys = survey.newest.count();
        self.done.utilization_percent = survey.newest.utilization_percent();
        self.survey = Some(survey);
        Ok(replacement)
    }

    /// One such file would make a start undo a later replacement, whose old segments may be gone by then (L-18).
    fn remove_leftovers(&self) -> Result<(), LogFault> {
        let Order { host, dir, .. } = &self.order;
        let entries = host.disk.list(dir).map_err(LogFault::io("list", dir))?;
        let mut left = entries.iter().filter(|entry| entry.name.ends_with(CLEANED));
        left.try_for_each(|entry| remove_if_there(&*host.disk, &dir.join(&entry.name)))
    }

    fn source(&self, survey: &Survey) -> Option<Source> {
        let source = self.order.sources.get(self.next)?;
        (source.segment.base < survey.noted.end).then(|| source.clone())
    }

    /// Goes through segments until they have become one of a good size.
    fn some_segments(
        &mut self,
        survey: &Survey,
        pace: &mut Pace<'_>,
    ) -> Result<Option<Replacement>, CleaningStop> {
        let mut output: Option<Output> = None;
        while let Some(source) = self.source(survey) {
            if let Some(output) = &output
                && !self.may_join(output, &source)?
            {
                break;
            }
            self.next += 1;
            self.done.before_bytes += u64::from(source.segment.size());
            self.carried.transactions.enter(&source)?;
            if self.is_large(source.segment.size().into()) && self.loses_nothing(survey, &source, pace)? {
                self.done.after_bytes += u64::from(source.segment.size());
                break;
            }
            let output = match &mut output {
                Some(output) => output,
                None => output.insert(Output::new(&self.order, source.segment.base)?),
            };
            self.copy(survey, &source, output, pace)?;
        }
        let Some(output) = output else {
            return Ok(None);
        };
        self.done.after_bytes += output.size_bytes;
        self.done.written_bytes += output.size_bytes;
        output.finish(&self.order, pace)
    }

    fn is_large(&self, size_bytes: u64) -> bool {
        u64::from(self.order.config.segment_bytes) <= size_bytes * 2
    }

    /// L-42; and where age deletes segments, old records must not live on beside young ones.
    fn may_join(&self, output: &Output, source: &Source) -> Result<bool, LogFault> {
        let config = &self.order.config;
        let has_room = !self.is_large(output.size_bytes)
            && output.old.len() < REPLACED_TOGETHER
            && source.end.0 - output.segment().base.0 <= i64::from(i32::MAX)
            && output.segment().lookups().offsets.count() * 12 * 2 < config.segment_index_bytes as usize;
        let ages = config.cleanup.deletes() && config.retention_ms.is_some();
        Ok(match output.first_time.filter(|_| has_room && ages) {
            Some(first) => source.segment.last_time()?.abs_diff(first) <= config.segment_ms,
            None => has_room,
        })
    }

    /// Looks until something would change. Most of a large log that was cleaned before is only read.
    fn loses_nothing(
        &mut self,
        survey: &Survey,
        source: &Source,
        pace: &mut Pace<'_>,
    ) -> Result<bool, CleaningStop> {
        let mut carried = self.carried.clone();
        let mut sieve = Sieve {
            order: &self.order,
            survey,
            carried: &mut carried,
        };
        let mut walk = Walk::new(source, pace)?;
        while let Some(batch) = walk.next(pace)? {
            let sifted = sieve.sift(&batch, place(&self.order, source, &walk));
            if sifted.map_err(|error| walk.flawed(error))?.fate != Fate::Stays {
                return Ok(false);
            }
        }
        self.carried = carried;
        Ok(true)
    }

    fn copy(
        &mut self,
        survey: &Survey,
        source: &Source,
        output: &mut Output,
        pace: &mut Pace<'_>,
    ) -> Result<(), CleaningStop> {
        let (order, carried) = (&self.order, &mut self.carried);
        let mut sieve = Sieve {
            order,
            survey,
            carried,
        };
        output.old.push(source.clone());
        let mut walk = Walk::new(source, pace)?;
        while let Some(batch) = walk.next(pace)? {
            let sifted = sieve.sift(&batch, place(order, source, &walk));
            let Sifted { fate, aborted } = sifted.map_err(|error| walk.flawed(error))?;
            output.is_changed |= fate != Fate::Stays;
            match &fate {
                Fate::Stays => output.append(order, &batch.header, &batch.bytes[HEADER_SIZE..], pace)?,
                Fate::Becomes(thinned) => output.append(order, &thinned.header, &thinned.records, pace)?,
                Fate::Goes => continue,
            }
            if let Some(entry) = aborted {
                output.aborted(entry)?;
            }
        }
        Ok(())
    }
}

fn place(order: &Order, source: &Source, walk: &Walk<'_>) -> Place {
    let is_last_with_batches = || {
        let mut filled = order.sources.iter().filter(|source| 0 < source.segment.size());
        filled.next_back().is_some_and(|last| last.end == source.end)
    };
    match walk.is_over() && is_last_with_batches() {
        true => Place::Last,
        false => Place::Within,
    }
}
