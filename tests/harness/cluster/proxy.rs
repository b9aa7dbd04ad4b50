//! Network partitions in user space: a proxy in front of each listener, and the set of partitioned links.
//!
//! A connection belongs to the node whose process opened it, so one proxy per listener serves every link. A partitioned
//! link holds its bytes, like a network that drops packets: nothing is closed, new connections hang, and the held bytes
//! arrive after healing. The proxy must never look into the bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;

use anyhow::Result;

use super::NodeId;
use crate::process::owner_of_connection;

/// Stands for every process that is not a node, as one end of a link.
pub const CLIENTS: NodeId = NodeId(0);

#[derive(Default)]
struct State {
    partitioned: BTreeSet<(NodeId, NodeId)>,
    processes: BTreeMap<NodeId, u32>,
    /// How often each node has lost its host.
    losses: BTreeMap<NodeId, u32>,
    bytes_between_nodes: usize,
    stopped: bool,
}

/// The partitioned links, shared by all proxies of a cluster.
#[derive(Default)]
pub struct Links {
    state: Mutex<State>,
    changed: Condvar,
}

/// The ends of a connection.
#[derive(Clone, Copy)]
struct Route {
    from: Option<NodeId>,
    to: NodeId,
    /// The losses of `to` before the connection was opened.
    losses: Option<u32>,
}

fn link(one: NodeId, other: NodeId) -> (NodeId, NodeId) {
    (one.min(other), one.max(other))
}

impl Links {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no holder of this lock panics")
    }

    /// Holds all traffic between the two nodes, in both directions.
    pub fn partition(&self, one: NodeId, other: NodeId) {
        self.state().partitioned.insert(link(one, other));
    }

    /// Heals the link between the two nodes.
    pub fn heal(&self, one: NodeId, other: NodeId) {
        self.state().partitioned.remove(&link(one, other));
        self.changed.notify_all();
    }

    /// Holds all traffic for ever on the connections that are open to the node, whoever opened them.
    pub fn lose_connections(&self, node: NodeId) {
        *self.state().losses.entry(node).or_default() += 1;
    }

    /// Node `node` now runs as process `pid`.
    pub fn set_pid(&self, node: NodeId, pid: u32) {
        self.state().processes.insert(node, pid);
    }

    /// Returns the bytes forwarded so far on connections that a node opened.
    pub fn bytes_between_nodes(&self) -> usize {
        self.state().bytes_between_nodes
    }

    /// Stops every proxy.
    pub fn shut_down(&self) {
        self.state().stopped = true;
        self.changed.notify_all();
    }

    /// Waits while the link is partitioned or the connection is lost. Returns false after shutdown.
    fn wait_until_open(&self, route: Route) -> bool {
        let from = route.from.unwrap_or(CLIENTS);
        let is_held = |state: &State| {
            state.losses.get(&route.to).copied() != route.losses
                || state.partitioned.contains(&link(from, route.to))
        };
        let mut state = self.state();
        while !state.stopped && is_held(&state) {
            state = self.changed.wait(state).expect("no holder of this lock panics");
        }
        !state.stopped
    }

    fn is_stopped(&self) -> bool {
        self.state().stopped
    }

    fn source_node(&self, stream: &TcpStream, port: u16) -> Option<NodeId> {
        let local = stream.peer_addr().ok()?.port();
        let processes = self.state().processes.clone();
        let pids: Vec<u32> = processes.values().copied().collect();
        let owner = owner_of_connection(local, port, &pids)?;
        processes
            .into_iter()
            .find(|(_, pid)| *pid == owner)
            .map(|(node, _)| node)
    }
}

/// Forwards everything that arrives on `port` to `target`, which belongs to node `to`.
pub fn forward(links: &Arc<Links>, port: u16, to: NodeId, target: u16) -> Result<()> {
    let listener = TcpListener::bind(("127.0.0.1", port))?;
    listener.set_nonblocking(false)?;
    let links = Arc::clone(links);
    thread::Builder::new()
        .name(format!("forward to {to}"))
        .spawn(move || {
            for stream in listener.incoming() {
                if links.is_stopped() {
                    return;
                }
                let Ok(stream) = stream else { continue };
                let links = Arc::clone(&links);
                thread::spawn(move || {
                    let from = links.source_node(&stream, port);
                    let losses = links.state().losses.get(&to).copied();
                    let route = Route { from, to, losses };
                    if links.wait_until_open(route) {
                        // If the target refuses the connection, close the client's too.
                        if let Ok(onward) = TcpStream::connect(("127.0.0.1", target)) {
                            join_streams(&links, stream, onward, route);
                        }
                    }
                });
            }
        })?;
    Ok(())
}

fn join_streams(links: &Arc<Links>, one: TcpStream, other: TcpStream, route: Route) {
    let _ = one.set_nodelay(true);
    let _ = other.set_nodelay(true);
    let (Ok(one_back), Ok(other_back)) = (one.try_clone(), other.try_clone()) else {
        return;
    };
    let back = Arc::clone(links);
    thread::spawn(move || pump(&back, other_back, one_back, route));
    pump(links, one, other, route);
}

fn pump(links: &Links, mut source: TcpStream, mut sink: TcpStream, route: Route) {
    let mut buffer = vec![0; 64 << 10];
    loop {
        let read = source.read(&mut buffer).unwrap_or(0);
        if route.from.is_some() {
            links.state().bytes_between_nodes += read;
        }
        if !links.wait_until_open(route) {
            let _ = source.shutdown(Shutdown::Both);
            let _ = sink.shutdown(Shutdown::Both);
            return;
        }
        if read == 0 || sink.write_all(&buffer[..read]).is_err() {
            let _ = sink.shutdown(Shutdown::Write);
            let _ = source.shutdown(Shutdown::Read);
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::ports;
    use super::*;
    use std::time::Duration;

    /// A listener that sends back what it gets.
    fn echo() -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let mut back = stream.try_clone().unwrap();
                thread::spawn(move || std::io::copy(&mut &stream, &mut back));
            }
        });
        port
    }

    #[test]
    fn partitioned_link_holds_bytes_until_healed() {
        let links = Arc::new(Links::default());
        let (client, server) = (NodeId(1), NodeId(2));
        links.set_pid(client, std::process::id());
        let port = ports::free().unwrap();
        forward(&links, port, server, echo()).unwrap();
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
        let mut response = [0; 1];

        stream.write_all(b"a").unwrap();
        stream.read_exact(&mut response).unwrap();
        links.partition(client, server);
        stream.write_all(b"b").unwrap();
        assert!(
            stream.read_exact(&mut response).is_err(),
            "a byte passed a cut link"
        );

        links.heal(server, client);
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream.read_exact(&mut response).unwrap();
        assert_eq!(&response, b"b");
        links.shut_down();
    }
}
