//! Finds out whether a future had to wait.

use std::future::poll_fn;
use std::pin::Pin;

/// States whether a task had to wait for a future.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    None,
    Suspended,
}

/// Runs `work`, and also returns whether other tasks could run meanwhile.
pub fn note_wait<F: Future + Unpin>(mut work: F) -> impl Future<Output = (F::Output, Wait)> {
    let mut wait = Wait::None;
    poll_fn(move |context| {
        let polled = Pin::new(&mut work).poll(context);
        if polled.is_pending() {
            wait = Wait::Suspended;
        }
        polled.map(|output| (output, wait))
    })
}
