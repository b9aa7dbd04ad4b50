//! Lets a thread that serves many clients read files as long as the page cache has the bytes.
//!
//! The mode belongs to the thread, so that the layers between a request and a file need no second version of each read.

use std::cell::Cell;
use std::io;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    MayWait,
    NoWait,
    /// An operation has failed because it would have waited.
    Refused,
}

thread_local! {
    static MODE: Cell<Mode> = const { Cell::new(Mode::MayWait) };
}

/// Restores the mode, also after a panic.
struct Restore(Mode);

impl Drop for Restore {
    fn drop(&mut self) {
        MODE.set(self.0);
    }
}

/// Runs `read` so that [`OsDisk`](crate::OsDisk) opens no file and reads only from the page cache. Returns `None` if that
/// was not enough. The caller then repeats `read` on a thread that may wait.
pub fn without_waiting<T>(read: impl FnOnce() -> T) -> Option<T> {
    let _restore = Restore(MODE.replace(Mode::NoWait));
    let result = read();
    (MODE.get() == Mode::NoWait).then_some(result)
}

/// Must precede anything that may wait for a disk, such as taking a lock that others hold during I/O.
///
/// # Errors
/// `WouldBlock` inside [`without_waiting`], which then returns `None`.
pub fn check_may_wait() -> io::Result<()> {
    if may_wait() { Ok(()) } else { Err(would_block()) }
}

fn may_wait() -> bool {
    MODE.get() == Mode::MayWait
}

fn would_block() -> io::Error {
    MODE.set(Mode::Refused);
    io::ErrorKind::WouldBlock.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Disk as _, OpenMode, OsDisk};

    #[test]
    fn a_file_is_not_opened_without_waiting() {
        let dir = tempfile::tempdir().unwrap();
        let open = || OsDisk.open(&dir.path().join("file"), OpenMode::CreateNew).is_ok();

        assert_eq!(without_waiting(open), None);
        assert_eq!(without_waiting(|| 7), Some(7));
        assert!(open());
    }
}
