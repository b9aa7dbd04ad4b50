//! Free loopback ports. They are below the kernel's ephemeral range, so no client can take the port of a node that is
//! briefly down.
//!
//! Test processes run in parallel. Each owns blocks of ports, and a block belongs to the process that listens on its
//! first port. The other ports are only bound to check that they are free, never listened on: a child being spawned
//! inherits open sockets and would keep a listener alive until it calls exec.

use std::net::{Ipv4Addr, SocketAddrV4, TcpListener};

use anyhow::{Result, bail};
use parking_lot::Mutex;
use socket2::{Domain, Socket, Type};

const FIRST: u16 = 12_000;
const BLOCK: u16 = 200;
const BLOCKS: u16 = 90;

struct Block {
    next: u16,
    end: u16,
    /// Owns the block for as long as this process lives.
    _owner: TcpListener,
}

/// The blocks of this process; ports are given out from the newest.
static OWNED: Mutex<Vec<Block>> = Mutex::new(Vec::new());

/// Returns a free port that no test process allocates again while this one lives.
pub fn free() -> Result<u16> {
    consecutive(1)
}

/// Allocates `count` consecutive free ports and returns the first.
pub fn consecutive(count: u16) -> Result<u16> {
    let mut owned = OWNED.lock();
    loop {
        if let Some(first) = owned.last_mut().and_then(|block| take(block, count)) {
            return Ok(first);
        }
        owned.push(claim()?);
    }
}

fn take(block: &mut Block, count: u16) -> Option<u16> {
    while block.next + count <= block.end {
        let first = block.next;
        match (first..first + count).rev().find(|port| !is_free(*port)) {
            None => {
                block.next += count;
                return Some(first);
            }
            Some(taken) => block.next = taken + 1,
        }
    }
    None
}

fn claim() -> Result<Block> {
    let start = std::process::id() % u32::from(BLOCKS);
    for step in 0..u32::from(BLOCKS) {
        let index = u16::try_from((start + step) % u32::from(BLOCKS))?;
        let first = FIRST + index * BLOCK;
        if let Ok(owner) = TcpListener::bind((Ipv4Addr::LOCALHOST, first)) {
            return Ok(Block {
                next: first + 1,
                end: first + BLOCK,
                _owner: owner,
            });
        }
    }
    bail!("all {BLOCKS} blocks of ports from {FIRST} on are taken")
}

/// Returns true if nothing listens on the port. Binding without listening does not block a later listener.
fn is_free(port: u16) -> bool {
    let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
    Socket::new(Domain::IPV4, Type::STREAM, None)
        .is_ok_and(|socket| socket.set_reuse_address(true).is_ok() && socket.bind(&address.into()).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::thread;

    /// Regression: a proxy found its port taken, because a child that another test was spawning held the probe's
    /// listener.
    #[test]
    fn a_free_port_can_be_listened_on_while_other_threads_start_processes() {
        let stop = AtomicBool::new(false);
        thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    while !stop.load(Ordering::Relaxed) {
                        assert!(Command::new("true").status().unwrap().success());
                    }
                });
            }
            let taken: Vec<u16> = (0..400)
                .filter_map(|_| {
                    let port = free().unwrap();
                    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).err().map(|_| port)
                })
                .collect();
            stop.store(true, Ordering::Relaxed);
            assert_eq!(taken, [] as [u16; 0]);
        });
    }

    #[test]
    fn consecutive_ports_are_free_and_allocated_once() {
        let first = consecutive(5).unwrap();
        let held = TcpListener::bind((Ipv4Addr::LOCALHOST, first + 4)).unwrap();
        assert!(!is_free(held.local_addr().unwrap().port()));
        let second = consecutive(5).unwrap();
        assert!(second >= first + 5 || second + 5 <= first, "{first} and {second}");
    }
}
