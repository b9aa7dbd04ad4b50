//! The signals that people send a process that runs until it is stopped.
//!
//! SIGTERM, SIGINT and SIGHUP ask it to stop in order; SIGHUP does not where whoever began it chose so, as `nohup` does.
//! Those that are sent out of habit, to have a thread dump or a new log file, end nothing. Must not: stop anything itself.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tracing::info;

/// What asks to stop.
const STOP_SIGNALS: [Signal; 3] = [Signal::TERM, Signal::INT, Signal::HUP];

/// What would end a process that says nothing about it. The last one tells a write that its file may not become larger,
/// and the write fails with that.
const IGNORED_SIGNALS: [Signal; 9] = [
    Signal::QUIT,
    Signal::USR1,
    Signal::USR2,
    Signal::ALARM,
    Signal::VTALARM,
    Signal::PROF,
    Signal::IO,
    Signal::POWER,
    Signal::XFSZ,
];

/// More requests to stop than that say nothing new.
const MAX_PENDING: usize = 4;

/// The requests to stop.
#[derive(Debug)]
pub struct Signals {
    receiver: Receiver<()>,
    /// Of those who listen; held here too, so that there is never none.
    _sender: Sender<()>,
}

impl Signals {
    /// Takes them over: from now on none of them ends the process. Inside a runtime only.
    ///
    /// # Errors
    /// The system's.
    pub fn install() -> io::Result<Signals> {
        let signals = Signals::install_stop_only()?;
        for ignored in IGNORED_SIGNALS {
            listen(ignored, move || {
                info!(
                    signal = ignored.as_raw(),
                    "ignoring this signal. Use SIGTERM for a graceful shutdown. Logs go to standard \
                     error, so log rotation needs no signal"
                );
            })?;
        }
        Ok(signals)
    }

    /// Takes over only those that ask to stop.
    ///
    /// # Errors
    /// The system's.
    pub fn install_stop_only() -> io::Result<Signals> {
        let (sender, receiver) = channel(MAX_PENDING);
        let is_requested = Arc::new(AtomicBool::new(false));
        for stop in STOP_SIGNALS {
            if stop == Signal::HUP && host::ignores_signal(stop.as_raw()) {
                continue;
            }
            let (sender, is_requested) = (sender.clone(), Arc::clone(&is_requested));
            listen(stop, move || {
                let was_requested = is_requested.swap(true, Ordering::Relaxed);
                // A terminal that is closed sends it once itself and once by its shell, and systemd sends it behind SIGTERM:
                // none of them means to ask again.
                if stop != Signal::HUP || !was_requested {
                    // One too many says nothing new.
                    let _ = sender.try_send(());
                }
            })?;
        }
        Ok(Signals {
            receiver,
            _sender: sender,
        })
    }

    /// Waits for the next request to stop.
    pub async fn wait_for_stop(&mut self) {
        self.receiver.recv().await;
    }
}

fn listen(kind: Signal, mut on_signal: impl FnMut() + Send + 'static) -> io::Result<()> {
    let mut signals = signal(SignalKind::from_raw(kind.as_raw()))?;
    tokio::spawn(async move {
        while signals.recv().await.is_some() {
            on_signal();
        }
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use rustix::process::{getpid, kill_process};

    use super::*;

    /// A node ended on the spot, as by a power cut, when its terminal was closed or somebody wanted a thread dump.
    #[tokio::test]
    async fn stop_signals_are_delivered_and_other_signals_are_ignored() {
        let mut signals = Signals::install().unwrap();
        for ignored in IGNORED_SIGNALS {
            kill_process(getpid(), ignored).unwrap();
        }
        // Whoever runs the tests may have chosen that they survive a terminal.
        let first = match host::ignores_signal(Signal::HUP.as_raw()) {
            true => Signal::TERM,
            false => Signal::HUP,
        };
        for stop in [first, Signal::INT, Signal::TERM] {
            kill_process(getpid(), stop).unwrap();
            signals.wait_for_stop().await;
            kill_process(getpid(), Signal::HUP).unwrap();
        }
        assert!(
            signals.receiver.try_recv().is_err(),
            "no habit asks, and SIGHUP never asks again"
        );
    }
}
