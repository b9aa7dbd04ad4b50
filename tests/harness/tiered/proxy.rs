//! An HTTP proxy on loopback that records, delays, throttles, holds and fails the requests to an S3 server.
//!
//! The proxy parses only request heads and copies everything else in large blocks, so it is fast in a debug build. It
//! relies on clients not to pipeline requests.

use std::io::{BufRead, BufReader, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use host::{Entropy as _, SeededEntropy};
use parking_lot::{Condvar, Mutex, MutexGuard};

use super::request::{Operation, StoreRequest};
use crate::cluster::ports;
use crate::wait;

const BUFFER_BYTES: usize = 256 << 10;
const SLOW_DOWN: &[u8] = b"HTTP/1.1 503 Slow Down\r\nContent-Length: 0\r\n\r\n";
const STORED: &[u8] = b"HTTP/1.1 200 OK\r\nETag: \"0\"\r\nContent-Length: 0\r\n\r\n";

/// The 99th percentile of the standard normal distribution.
const NORMAL_P99: f64 = 2.326;

/// What the proxy does with a selected request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreFault {
    Delay(Duration),
    /// Log-normal delays like S3's: 100 ms at the median and 400 ms at p99 for a PUT, otherwise 30 and 150 ms.
    S3Latency,
    /// Responds to half of the requests with 503.
    ThrottleHalf,
    /// Keeps the request waiting until the fault is replaced or healed.
    Hold,
    /// Closes the connection without a response.
    Disconnect,
    /// Responds with 200 without forwarding, so every conditional PUT succeeds. The proxy cannot remove
    /// `If-None-Match` instead, because the request's signature covers it.
    FakeSuccess,
    /// Responds with this status line, these headers and this body.
    Respond(&'static [u8]),
}

/// Selects requests.
type Selector = fn(&StoreRequest) -> bool;

/// Returns the head of a request as the server understands it, or else the response to give.
pub type Translation = fn(Vec<u8>) -> Result<Vec<u8>, &'static [u8]>;

/// A running proxy, which stops when this is dropped.
pub struct StoreProxy {
    pub(super) port: u16,
    shared: Arc<Shared>,
}

struct Shared {
    state: Mutex<State>,
    fault_changed: Condvar,
    translate: Translation,
}

struct State {
    fault: Option<(Selector, StoreFault)>,
    requests: Vec<StoreRequest>,
    failed: u64,
    /// The requests that are held or delayed now.
    waiting: usize,
    waiting_peak: usize,
    rng: SeededEntropy,
    is_stopped: bool,
}

enum Action {
    Forward,
    Respond(&'static [u8]),
    Disconnect,
}

impl StoreProxy {
    pub(super) fn start(server_port: u16) -> Result<StoreProxy> {
        StoreProxy::start_translating(server_port, Ok)
    }

    pub(super) fn start_translating(server_port: u16, translate: Translation) -> Result<StoreProxy> {
        StoreProxy::serve(
            TcpListener::bind(("127.0.0.1", ports::free()?))?,
            server_port,
            translate,
        )
    }

    /// Forwards the connections of a listener to a server on loopback.
    pub fn serve(listener: TcpListener, server_port: u16, translate: Translation) -> Result<StoreProxy> {
        let port = listener.local_addr()?.port();
        let state = Mutex::new(State {
            fault: None,
            requests: Vec::new(),
            failed: 0,
            waiting: 0,
            waiting_peak: 0,
            rng: SeededEntropy::new(1),
            is_stopped: false,
        });
        let shared = Arc::new(Shared {
            state,
            fault_changed: Condvar::new(),
            translate,
        });
        let proxy = StoreProxy {
            port,
            shared: Arc::clone(&shared),
        };
        thread::spawn(move || {
            for client in listener
                .incoming()
                .flatten()
                .take_while(|_| !shared.state.lock().is_stopped)
            {
                let shared = Arc::clone(&shared);
                thread::spawn(move || serve(&shared, &client, server_port));
            }
        });
        Ok(proxy)
    }

    /// Applies `fault` to the selected requests, including those that are held, in place of the previous fault.
    pub fn inject(&self, fault: StoreFault, selector: Selector) {
        self.shared.state.lock().fault = Some((selector, fault));
        self.shared.fault_changed.notify_all();
    }

    /// Forwards all requests again, including those that are held.
    pub fn heal(&self) {
        self.shared.state.lock().fault = None;
        self.shared.fault_changed.notify_all();
    }

    /// Returns the requests received since the previous call.
    pub fn take_requests(&self) -> Vec<StoreRequest> {
        std::mem::take(&mut self.shared.state.lock().requests)
    }

    /// Returns the number of requests throttled or disconnected since the previous call.
    pub fn take_failed(&self) -> u64 {
        std::mem::take(&mut self.shared.state.lock().failed)
    }

    /// Returns the largest number of requests that were held or delayed at once since the previous call.
    pub fn take_waiting_peak(&self) -> usize {
        std::mem::take(&mut self.shared.state.lock().waiting_peak)
    }

    /// Waits until at least `count` requests are held or delayed.
    pub fn wait_for_held(&self, count: usize) -> Result<()> {
        wait::until("the proxy holds requests", Duration::from_secs(60), || {
            let waiting = self.shared.state.lock().waiting;
            ensure!(count <= waiting, "{waiting} of {count}");
            Ok(())
        })
    }
}

impl Drop for StoreProxy {
    fn drop(&mut self) {
        self.shared.state.lock().is_stopped = true;
        self.inject(StoreFault::Disconnect, |_| true);
        // The listener's thread notices the stop at its next connection.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

impl Shared {
    /// Records a request, and blocks for as long as it is held or delayed.
    fn admit(&self, request: &StoreRequest) -> Action {
        let fault = |state: &State| {
            state
                .fault
                .filter(|(selects, _)| selects(request))
                .map(|(_, fault)| fault)
        };
        let mut state = self.state.lock();
        state.requests.push(request.clone());
        if fault(&state).is_none() {
            return Action::Forward;
        }
        state.waiting += 1;
        state.waiting_peak = state.waiting_peak.max(state.waiting);
        self.fault_changed
            .wait_while(&mut state, |state| fault(state) == Some(StoreFault::Hold));
        let (delay, action) = match fault(&state) {
            Some(StoreFault::Delay(delay)) => (delay, Action::Forward),
            Some(StoreFault::S3Latency) => (s3_latency(&state.rng, request.operation), Action::Forward),
            Some(StoreFault::ThrottleHalf) if state.rng.below(2) == 0 => {
                (Duration::ZERO, Action::Respond(SLOW_DOWN))
            }
            Some(StoreFault::FakeSuccess) => (Duration::ZERO, Action::Respond(STORED)),
            Some(StoreFault::Respond(response)) => (Duration::ZERO, Action::Respond(response)),
            Some(StoreFault::Disconnect) => (Duration::ZERO, Action::Disconnect),
            _ => (Duration::ZERO, Action::Forward),
        };
        MutexGuard::unlocked(&mut state, || wait::sleep(delay));
        state.waiting -= 1;
        state.failed += u64::from(!matches!(action, Action::Forward));
        action
    }
}

/// Relays one connection. When either direction ends, for whatever reason, the other is shut down too.
fn serve(shared: &Shared, client: &TcpStream, server_port: u16) -> Result<()> {
    let server = &TcpStream::connect(("127.0.0.1", server_port))?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    thread::scope(|scope| {
        scope.spawn(|| {
            let _ = copy(
                &mut BufReader::with_capacity(BUFFER_BYTES, server),
                client,
                usize::MAX,
            );
            client.shutdown(Shutdown::Both)
        });
        let _ = relay_requests(shared, client, server);
        Ok(server.shutdown(Shutdown::Both)?)
    })
}

fn relay_requests(shared: &Shared, mut client: &TcpStream, mut server: &TcpStream) -> Result<()> {
    let mut input = BufReader::with_capacity(BUFFER_BYTES, client);
    loop {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            ensure!(
                input.read_until(b'\n', &mut head)? > 0,
                "the connection is closed"
            );
        }
        let request = StoreRequest::parse(&head)?;
        let translated = match shared.admit(&request) {
            Action::Forward => (shared.translate)(head),
            Action::Respond(response) => Err(response),
            Action::Disconnect => return Ok(()),
        };
        match translated {
            Ok(head) => {
                server.write_all(&head)?;
                copy(&mut input, server, request.body_bytes)?;
            }
            Err(response) => {
                copy(&mut input, std::io::sink(), request.body_bytes)?;
                client.write_all(response)?;
            }
        }
    }
}

fn copy(from: &mut impl BufRead, mut to: impl Write, mut bytes: usize) -> Result<()> {
    while bytes > 0 {
        let buffer = from.fill_buf()?;
        let count = buffer.len().min(bytes);
        ensure!(count > 0, "the connection is closed");
        to.write_all(&buffer[..count])?;
        from.consume(count);
        bytes -= count;
    }
    Ok(())
}

fn s3_latency(rng: &SeededEntropy, operation: Operation) -> Duration {
    let (median, p99): (f64, f64) = match operation {
        Operation::Put => (0.1, 0.4),
        _ => (0.03, 0.15),
    };
    let uniform = || (rng.below(1 << 32) + 1) as f64 / (1u64 << 32) as f64;
    // The Box-Muller transform turns two uniform samples into a normal one.
    let normal = (-2.0 * uniform().ln()).sqrt() * (std::f64::consts::TAU * uniform()).cos();
    Duration::from_secs_f64(median * (p99 / median).powf(normal / NORMAL_P99))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_have_the_stated_median_and_p99() {
        let rng = SeededEntropy::new(1);
        for (operation, median, p99) in [
            (Operation::Put, 95..105, 380..420),
            (Operation::Get, 28..32, 140..160),
        ] {
            let mut samples: Vec<_> = (0..50_000)
                .map(|_| s3_latency(&rng, operation).as_millis())
                .collect();
            samples.sort_unstable();
            assert!(median.contains(&samples[25_000]), "{}", samples[25_000]);
            assert!(p99.contains(&samples[49_500]), "{}", samples[49_500]);
        }
    }
}
