//! Enforces `--timeout` for any wait between records, and stops immediately on Ctrl-C.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::table::pluralize;
use host::{Clock, OsClock};
use ids::Moment;
use tokio::time::{MissedTickBehavior, interval};

/// The interval at which the timeout is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Tracks the time since the last record and the number of printed records.
pub struct ReadTimeout {
    clock: OsClock,
    /// `None` means no timeout.
    limit: Option<Duration>,
    /// If set, an expiry is passed to this function, and then ends the work as Ctrl-C does.
    pub on_expiry: Option<fn(&CliError)>,
    last_record_at: Cell<Moment>,
    printed: Cell<u64>,
    wait_reason: RefCell<Option<String>>,
    /// By topic, so that a healthy topic does not hide the problem of another.
    fetch_problems: RefCell<BTreeMap<String, String>>,
}

impl ReadTimeout {
    /// Starts the timer.
    pub fn new(limit: Option<Duration>) -> Self {
        let clock = OsClock::new();
        Self {
            limit,
            on_expiry: None,
            last_record_at: Cell::new(clock.now()),
            printed: Cell::new(0),
            wait_reason: RefCell::default(),
            fetch_problems: RefCell::default(),
            clock,
        }
    }

    /// Resets the timer and adds `printed` to the record count.
    pub fn record_progress(&self, printed: u64) {
        self.last_record_at.set(self.clock.now());
        self.printed.set(self.printed.get() + printed);
    }

    /// Sets the reason to include in a timeout error. `None` means that there are simply no new records.
    pub fn set_wait_reason(&self, what: Option<String>) {
        self.wait_reason.replace(what);
    }

    /// Like [`Self::set_wait_reason`], for the fetches of one topic.
    pub fn set_fetch_problem(&self, topic: &str, problem: Option<String>) {
        self.set_wait_reason(None);
        let mut problems = self.fetch_problems.borrow_mut();
        match problem {
            Some(problem) => problems.insert(topic.to_owned(), problem),
            None => problems.remove(topic),
        };
    }

    /// Returns the number of printed records.
    pub fn printed(&self) -> u64 {
        self.printed.get()
    }

    /// Runs `work` and returns its result, or cancels it and returns `None` on Ctrl-C.
    ///
    /// # Errors
    /// Fails if the timeout expires or `work` fails.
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
                _ = ticker.tick() => {
                    if let Err(expired) = self.check_expired() {
                        let Some(report) = self.on_expiry else {
                            return Err(expired);
                        };
                        report(&expired);
                        return Ok(None);
                    }
                }
                () = interrupt.recv() => return Ok(None),
            }
        }
    }

    fn check_expired(&self) -> Result<(), CliError> {
        let idle = self.clock.now().since(self.last_record_at.get());
        match self.limit {
            Some(limit) if idle > limit => {
                let wait_reason = self.wait_reason.borrow();
                let reason = wait_reason
                    .as_ref()
                    .or(self.fetch_problems.borrow().values().next())
                    .map_or_else(String::new, |what| format!("; last status: {what}"));
                let limit = limit.as_secs_f64();
                let read = pluralize(self.printed(), "record");
                Err(CliError::Failed(format!(
                    "no record received for {limit} s; {read} read{reason}"
                )))
            }
            _ => Ok(()),
        }
    }
}
