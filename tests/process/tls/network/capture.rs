//! Captures all traffic on a network's switch and searches it for text that must not be readable.
#![cfg(feature = "nightly")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use harness::wait;
use memchr::memmem;
use rustix::io::Errno;
use rustix::net::sockopt::{Timeout, set_socket_recv_buffer_size_force, set_socket_timeout};
use rustix::net::{AddressFamily, RecvFlags, SocketType, eth, recv, socket};

use super::lan::Lan;

/// Buffer for packets that arrive while the reader is busy.
const RECV_BUFFER_BYTES: usize = 256 << 20;
/// The largest packet. Segments are coalesced before they are captured.
const PACKET_BYTES_MAX: usize = 128 << 10;
/// Idle time after which the reader checks whether the capture has ended.
const RECV_TIMEOUT: Duration = Duration::from_millis(50);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(120);

/// The result of a capture.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaptureResult {
    /// Bytes of all packets.
    pub bytes: usize,
    /// Each text with the number of packets that contained it.
    pub texts: Vec<(String, usize)>,
}

impl CaptureResult {
    fn new(texts: &[&str]) -> CaptureResult {
        CaptureResult {
            bytes: 0,
            texts: texts.iter().map(|text| ((*text).to_owned(), 0)).collect(),
        }
    }

    fn scan(&mut self, packet: &[u8]) {
        self.bytes += packet.len();
        for (text, count) in &mut self.texts {
            *count += usize::from(memmem::find(packet, text.as_bytes()).is_some());
        }
    }

    /// Returns the texts that appeared in any packet.
    pub fn readable(&self) -> Vec<&str> {
        let found = self.texts.iter().filter(|(_, count)| *count > 0);
        found.map(|(text, _)| text.as_str()).collect()
    }
}

/// A capture that goes on until it is finished.
pub struct Capture {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<Result<CaptureResult>>>,
}

impl Capture {
    /// Starts searching all packets for `texts`.
    pub fn start(lan: &Lan, texts: &[&str]) -> Result<Capture> {
        let packets = lan.run_on_switch(|| {
            let packets = socket(AddressFamily::PACKET, SocketType::RAW, Some(eth::ALL))?;
            set_socket_recv_buffer_size_force(&packets, RECV_BUFFER_BYTES)?;
            set_socket_timeout(&packets, Timeout::Recv, Some(RECV_TIMEOUT))?;
            Ok(packets)
        })?;
        let stop = Arc::new(AtomicBool::new(false));
        let (ended, mut seen) = (Arc::clone(&stop), CaptureResult::new(texts));
        let thread = std::thread::Builder::new().name("capture".to_owned());
        let thread = thread.spawn(move || {
            let mut packet = vec![0; PACKET_BYTES_MAX];
            loop {
                // The capture ends only with an empty buffer, because an unread packet could have one of the texts.
                let is_draining = ended.load(Ordering::Relaxed);
                let flags = if is_draining {
                    RecvFlags::DONTWAIT
                } else {
                    RecvFlags::empty()
                };
                match recv(&packets, packet.as_mut_slice(), flags) {
                    Ok((length, _)) => seen.scan(&packet[..length]),
                    Err(Errno::AGAIN) if is_draining => return Ok(seen),
                    Err(Errno::AGAIN | Errno::INTR) => {}
                    Err(error) => return Err(error).context("the capture"),
                }
            }
        })?;
        Ok(Capture {
            stop,
            thread: Some(thread),
        })
    }

    /// Drains the buffered packets and returns the result.
    pub fn finish(mut self) -> Result<CaptureResult> {
        self.stop.store(true, Ordering::Relaxed);
        let thread = self.thread.take().context("a capture finishes once")?;
        wait::until("the capture has read every packet", DRAIN_TIMEOUT, || {
            ensure!(thread.is_finished(), "it is behind the traffic");
            Ok(())
        })?;
        thread.join().map_err(|_| anyhow!("the capture panicked"))?
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_found_only_within_one_packet() {
        let mut seen = CaptureResult::new(&["orders", "secret"]);
        seen.scan(b"\x00\x06orders\x00");
        seen.scan(b"secre");
        seen.scan(b"t");
        assert_eq!(seen.readable(), ["orders"]);
        assert_eq!(seen.bytes, 15);
    }
}
