//! Host name resolution with the system resolver. A lookup may take many seconds and cannot be cancelled, while a
//! connection attempt times out in under a second and is retried immediately.
//!
//! So lookups run on their own threads, which block neither file I/O nor process exit. Only a few are in flight per
//! name, and a waiter takes the first result, even from a lookup whose caller has timed out.
//!
//! This module must not cache results.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::broadcast;

/// The maximum number of lookups in flight per name. It is more than one, because a query may be lost.
const MAX_IN_FLIGHT: usize = 4;

type HostPort = (String, u16);
type LookupResult = Result<Vec<SocketAddr>, (io::ErrorKind, String)>;

/// For each name, the number of lookups in flight and the channel for their results.
static IN_FLIGHT: Mutex<BTreeMap<HostPort, (usize, broadcast::Sender<LookupResult>)>> =
    Mutex::new(BTreeMap::new());

/// Resolves a host to its current addresses.
///
/// # Errors
/// A resolver error, or `TimedOut` if there is no result within `timeout`.
pub async fn resolve(host: &str, port: u16, timeout: Duration) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let mut results = start_lookup((host.to_owned(), port), |name| {
        Ok(name.to_socket_addrs()?.collect())
    })?;
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "host name resolution timed out");
    let first = async {
        loop {
            match results.recv().await {
                // A newer result is available.
                Err(broadcast::error::RecvError::Lagged(_)) => {}
                result => return result.map_err(io::Error::other),
            }
        }
    };
    let result = tokio::time::timeout(timeout, first).await.map_err(timed_out)??;
    result.map_err(|(kind, reason)| io::Error::new(kind, reason))
}

/// Starts a lookup unless enough are in flight, and subscribes to the results.
fn start_lookup(
    name: HostPort,
    resolver: impl FnOnce(&HostPort) -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> io::Result<broadcast::Receiver<LookupResult>> {
    let mut in_flight = IN_FLIGHT.lock();
    let (count, results) = in_flight
        .entry(name.clone())
        .or_insert_with(|| (0, broadcast::Sender::new(1)));
    if *count < MAX_IN_FLIGHT {
        task::spawn_thread("resolve", move || finish_lookup(&name, resolver(&name)))?;
        *count += 1;
    }
    Ok(results.subscribe())
}

fn finish_lookup(name: &HostPort, result: io::Result<Vec<SocketAddr>>) {
    let mut in_flight = IN_FLIGHT.lock();
    let Some((count, results)) = in_flight.get_mut(name) else {
        return;
    };
    // All waiters may have timed out.
    let _ = results.send(result.map_err(|error| (error.kind(), error.to_string())));
    *count -= 1;
    if *count == 0 {
        in_flight.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    fn at(last: u8) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([127, 0, 0, last], 1))]
    }

    #[test]
    fn slow_resolver_uses_few_threads_and_its_late_result_serves_a_later_dial() {
        let start_dial = |_| {
            let (speak, silence) = mpsc::channel();
            let results = start_lookup(("slow".into(), 1), move |_| {
                silence.recv().map_err(io::Error::other)
            });
            (speak, results.unwrap())
        };
        let (speakers, mut dials): (Vec<_>, Vec<_>) = (0..100).map(start_dial).unzip();
        speakers[0].send(at(7)).unwrap();
        assert_eq!(dials[99].blocking_recv().unwrap(), Ok(at(7)));
        let still_asking = speakers[1..].iter().filter(|speak| speak.send(at(8)).is_ok());
        assert_eq!(still_asking.count(), MAX_IN_FLIGHT - 1);
    }

    #[test]
    fn results_are_not_cached() {
        for last in [1, 2] {
            let mut results = start_lookup(("moving".into(), 1), move |_| Ok(at(last))).unwrap();
            assert_eq!(results.blocking_recv().unwrap(), Ok(at(last)));
        }
    }
}
