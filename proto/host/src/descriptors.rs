//! How many files and sockets this process may have open, and who gets the last of them.
//!
//! Whoever connects decides how many sockets there are; logs, replicas, the quorum and probes need some too. So the last
//! quarter is no client's. Must not: open or close anything.

use std::io;
use std::os::fd::{AsFd, AsRawFd as _};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Kept from clients, at most.
const MAX_RESERVED_FDS: u64 = 16_384;

/// How much room is left behind a descriptor that was just opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FdHeadroom {
    /// Enough for anybody.
    Available,
    /// The reserve has begun: enough for those without whom this process cannot do its work.
    Reserved,
    /// The rest is needed for files.
    Exhausted,
}

/// Has this process take all the descriptors that it may have: the soft limit is low for the sake of old programs, and
/// everybody may raise it to the hard one. Returns the limit.
///
/// # Errors
/// The system's; the limit is what it was then.
pub fn raise_fd_limit() -> io::Result<u64> {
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
pub fn fd_headroom(opened: &impl AsFd) -> FdHeadroom {
    let fd = u64::try_from(opened.as_fd().as_raw_fd()).unwrap_or(0);
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    headroom(fd, limit)
}

fn headroom(fd: u64, limit: u64) -> FdHeadroom {
    let reserve = (limit / 4).min(MAX_RESERVED_FDS);
    if fd < limit - reserve {
        FdHeadroom::Available
    } else if fd < limit - reserve / 2 {
        FdHeadroom::Reserved
    } else {
        FdHeadroom::Exhausted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fd_reserve_grows_with_the_limit_up_to_a_cap() {
        let last_of =
            |room_is: FdHeadroom, limit: u64| (0..limit).rev().find(|fd| headroom(*fd, limit) == room_is);
        for (limit, enough, reserved) in [(64, 47, 55), (400, 299, 349), (1_048_576, 1_032_191, 1_040_383)] {
            assert_eq!(last_of(FdHeadroom::Available, limit), Some(enough));
            assert_eq!(last_of(FdHeadroom::Reserved, limit), Some(reserved));
            assert_eq!(last_of(FdHeadroom::Exhausted, limit), Some(limit - 1));
        }
        assert_eq!(headroom(5000, u64::MAX), FdHeadroom::Available);
    }

    /// A broker served no more clients than the soft limit, though it may raise it.
    #[test]
    fn raise_fd_limit_raises_the_soft_limit_to_the_hard_limit() {
        let limit = raise_fd_limit().unwrap();
        assert_eq!(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX), limit);
        assert_eq!(fd_headroom(&io::stderr()), FdHeadroom::Available);
    }
}
