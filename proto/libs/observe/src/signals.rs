//! Signal handling for long-running processes.
//!
//! SIGTERM, SIGINT and SIGHUP request a graceful shutdown, except that SIGHUP stays ignored if it was ignored at
//! startup, as under `nohup`. Signals that operators send out of habit, for a thread dump or log rotation, are ignored.
//! To a node, SIGUSR1 is a request to reload.
//!
//! This module must not stop anything itself.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tracing::info;

/// The signals that request a shutdown.
const STOP_SIGNALS: [Signal; 3] = [Signal::TERM, Signal::INT, Signal::HUP];

/// The usual signal for this, SIGHUP, must stop a node whose terminal has closed.
const RELOAD_SIGNAL: Signal = Signal::USR1;

/// Signals whose default action would kill the process. With SIGXFSZ handled, a write past the file size limit fails
/// with an error instead.
const IGNORED_SIGNALS: [Signal; 8] = [
    Signal::QUIT,
    Signal::USR2,
    Signal::ALARM,
    Signal::VTALARM,
    Signal::PROF,
    Signal::IO,
    Signal::POWER,
    Signal::XFSZ,
];

/// Further shutdown requests add no information.
const MAX_PENDING: usize = 4;

/// A stream of shutdown requests.
#[derive(Debug)]
pub struct Signals {
    receiver: Receiver<()>,
    /// Keeps the channel open even if no handler task is running.
    _sender: Sender<()>,
}

impl Signals {
    /// Installs all handlers, so that none of these signals kills the process. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// An OS error.
    pub fn install() -> io::Result<Signals> {
        ignore(RELOAD_SIGNAL)?;
        IGNORED_SIGNALS.into_iter().try_for_each(ignore)?;
        Signals::install_stop_only()
    }

    /// Like [`Self::install`], and also returns the requests to reload.
    ///
    /// # Errors
    /// An OS error.
    pub fn install_with_reload() -> io::Result<(Signals, Arc<Notify>)> {
        let reloads = Arc::new(Notify::new());
        let sender = Arc::clone(&reloads);
        listen(RELOAD_SIGNAL, move || sender.notify_one())?;
        IGNORED_SIGNALS.into_iter().try_for_each(ignore)?;
        Ok((Signals::install_stop_only()?, reloads))
    }

    /// Installs handlers only for the shutdown signals.
    ///
    /// # Errors
    /// An OS error.
    pub fn install_stop_only() -> io::Result<Signals> {
        let (sender, receiver) = channel(MAX_PENDING);
        let is_requested = Arc::new(AtomicBool::new(false));
        for stop in STOP_SIGNALS {
            if stop == Signal::HUP && host::ignores_signal(stop.as_raw()) {
                continue;
            }
            let sender = sender.clone();
            let is_requested = Arc::clone(&is_requested);
            listen(stop, move || {
                let was_requested = is_requested.swap(true, Ordering::Relaxed);
                // A closing terminal and its shell each send SIGHUP, and systemd sends it after SIGTERM. None of these
                // is a second request.
                if stop != Signal::HUP || !was_requested {
                    // A request beyond `MAX_PENDING` can be dropped.
                    let _ = sender.try_send(());
                }
            })?;
        }
        Ok(Signals {
            receiver,
            _sender: sender,
        })
    }

    /// Waits for the next shutdown request.
    pub async fn wait_for_stop(&mut self) {
        self.receiver.recv().await;
    }
}

fn ignore(ignored: Signal) -> io::Result<()> {
    listen(ignored, move || {
        info!(
            signal = ignored.as_raw(),
            "ignoring this signal. Use SIGTERM for a graceful shutdown. Logs go to standard \
             error, so log rotation needs no signal"
        );
    })
}

fn listen(kind: Signal, mut on_signal: impl FnMut() + Send + 'static) -> io::Result<()> {
    let mut signals = signal(SignalKind::from_raw(kind.as_raw()))?;
    task::spawn(async move {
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

    /// Without handlers, closing the terminal or requesting a thread dump would kill a node instantly.
    #[tokio::test]
    async fn stop_signals_are_delivered_and_other_signals_are_ignored() {
        let mut signals = Signals::install().unwrap();
        for ignored in IGNORED_SIGNALS.into_iter().chain([RELOAD_SIGNAL]) {
            kill_process(getpid(), ignored).unwrap();
        }
        // The tests may be running with SIGHUP ignored.
        let first = if host::ignores_signal(Signal::HUP.as_raw()) {
            Signal::TERM
        } else {
            Signal::HUP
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
