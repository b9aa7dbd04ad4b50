//! How long a reader waits: for records as long as `--timeout` says, whatever it is that they wait for, and for nothing
//! after Ctrl-C.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use host::{Clock, OsClock};
use ids::Moment;
use tokio::time::{MissedTickBehavior, interval};

use crate::error::CliError;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::table::pluralize;

/// How often the time without records is looked at.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// What is left of it, and how many records have come.
pub struct ReadTimeout {
    clock: OsClock,
    /// Endless without it.
    limit: Option<Duration>,
    last_record_at: Cell<Moment>,
    printed: Cell<u64>,
    wait_reason: RefCell<Option<String>>,
}

impl ReadTimeout {
    /// Begins now.
    pub fn new(limit: Option<Duration>) -> Self {
        let clock = OsClock::new();
        Self {
            limit,
            last_record_at: Cell::new(clock.now()),
            printed: Cell::new(0),
            wait_reason: RefCell::default(),
            clock,
        }
    }

    /// Records have come, of which so many were printed.
    pub fn record_progress(&self, printed: u64) {
        self.last_record_at.set(self.clock.now());
        self.printed.set(self.printed.get() + printed);
    }

    /// What keeps records from coming, which is told when it took too long; nothing where they just do not come.
    pub fn set_wait_reason(&self, what: Option<String>) {
        self.wait_reason.replace(what);
    }

    /// How many records were printed.
    pub fn printed(&self) -> u64 {
        self.printed.get()
    }

    /// What comes of `work`; `None` when Ctrl-C came first. `work` is then left where it stands.
    ///
    /// # Errors
    /// When no record came for too long, or `work` failed.
    pub async fn run<T>(
        &self,
        interrupt: &mut Interrupt,
        work: impl Future<Output = Result<T, CliError>>,
    ) -> Result<Option<T>, CliError> {
        let mut ticker = interval(CHECK_INTERVAL);
        ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done.map(Some),
                _ = ticker.tick() => self.check_expired()?,
                () = interrupt.recv() => return Ok(None),
            }
        }
    }

    fn check_expired(&self) -> Result<(), CliError> {
        let idle = self.clock.now().since(self.last_record_at.get());
        match self.limit {
            Some(limit) if limit < idle => {
                let wait_reason = self.wait_reason.borrow();
                let reason = wait_reason
                    .as_ref()
                    .map_or_else(String::new, |what| format!("; last status: {what}"));
                let (limit, read) = (limit.as_secs_f64(), pluralize(self.printed(), "record"));
                Err(CliError::Failed(format!(
                    "no record received for {limit} s; {read} read{reason}"
                )))
            }
            _ => Ok(()),
        }
    }
}
