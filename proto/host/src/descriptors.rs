//! How many files and sockets this process may have open, and who gets the last of them.
//!
//! Whoever connects decides how many sockets there are; logs, replicas, the quorum and probes need some too. So the last
//! quarter is no client's. Must not: open or close anything.

use std::io;
use std::os::fd::{AsFd, AsRawFd as _};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Kept from clients, at most.
const RESERVE_MAX: u64 = 16_384;

/// How much room is left behind a descriptor that was just opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Room {
    /// Enough for anybody.
    Enough,
    /// The reserve has begun: enough for those without whom this process cannot do its work.
    Reserved,
    /// The rest is needed for files.
    None,
}

/// Has this process take all the descriptors that it may have: the soft limit is low for the sake of old programs, and
/// everybody may raise it to the hard one. Returns the limit.
///
/// # Errors
/// The system's; the limit is what it was then.
pub fn take_all_descriptors() -> io::Result<u64> {
    let limit = getrlimit(Resource::Nofile);
    if limit.current != limit.maximum {
        let raised = Rlimit {
            current: limit.maximum,
            maximum: limit.maximum,
        };
        setrlimit(Resource::Nofile, raised)?;
    }
    Ok(limit.maximum.unwrap_or(u64::MAX))
}

/// How much room is left behind a descriptor that was opened this moment. The system gives the lowest number that is free,
/// so all below are in use.
#[must_use]
pub fn room_behind(opened: &impl AsFd) -> Room {
    let number = u64::try_from(opened.as_fd().as_raw_fd()).unwrap_or(0);
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    room(number, limit)
}

fn room(number: u64, limit: u64) -> Room {
    let reserve = (limit / 4).min(RESERVE_MAX);
    if number < limit - reserve {
        Room::Enough
    } else if number < limit - reserve / 2 {
        Room::Reserved
    } else {
        Room::None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_grows_with_the_limit_up_to_a_bound() {
        let last_of =
            |room_is: Room, limit: u64| (0..limit).rev().find(|number| room(*number, limit) == room_is);
        for (limit, enough, reserved) in [(64, 47, 55), (400, 299, 349), (1_048_576, 1_032_191, 1_040_383)] {
            assert_eq!(last_of(Room::Enough, limit), Some(enough));
            assert_eq!(last_of(Room::Reserved, limit), Some(reserved));
            assert_eq!(last_of(Room::None, limit), Some(limit - 1));
        }
        assert_eq!(room(5000, u64::MAX), Room::Enough);
    }

    /// A broker served no more clients than the soft limit, though it may raise it.
    #[test]
    fn a_process_takes_what_it_may_have() {
        let limit = take_all_descriptors().unwrap();
        assert_eq!(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX), limit);
        assert_eq!(room_behind(&io::stderr()), Room::Enough);
    }
}
