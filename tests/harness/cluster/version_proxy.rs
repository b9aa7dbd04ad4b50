//! A proxy that makes a broker look like an older release by hiding the later versions of one API.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI16, Ordering};
use std::thread;

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use wire::messages::api_versions::ApiVersionsRequest;
use wire::{ApiVersion, ErrorCode, Request, frame};

use super::ports;
use crate::raw::bytes::Reader;

struct Shared {
    api: i16,
    max_version: AtomicI16,
    seen: Mutex<Vec<i16>>,
    stopped: AtomicBool,
}

/// A proxy in front of one listener, which runs until it is dropped.
pub struct VersionProxy {
    /// Where it listens.
    pub address: String,
    shared: Arc<Shared>,
}

impl VersionProxy {
    /// Forwards to `target`, watches `api`, and hides nothing yet.
    pub fn start(target: String, api: i16) -> Result<VersionProxy> {
        let address = format!("127.0.0.1:{}", ports::free()?);
        let listener = TcpListener::bind(&address)?;
        let shared = Arc::new(Shared {
            api,
            max_version: AtomicI16::new(i16::MAX),
            seen: Mutex::default(),
            stopped: AtomicBool::new(false),
        });
        let own = Arc::clone(&shared);
        thread::spawn(move || {
            let clients = listener.incoming().flatten();
            for client in clients.take_while(|_| !own.stopped.load(Ordering::SeqCst)) {
                // If the broker is down, close the client's connection.
                let _ = TcpStream::connect(&target).and_then(|broker| connect_streams(&own, client, broker));
            }
        });
        Ok(VersionProxy { address, shared })
    }

    /// Caps the version that ApiVersions advertises. A request with a later version closes its connection.
    pub fn set_max_version(&self, version: i16) {
        self.shared.max_version.store(version, Ordering::SeqCst);
    }

    /// Returns the request versions seen since the last call.
    pub fn take_seen_versions(&self) -> Vec<i16> {
        std::mem::take(&mut self.shared.seen.lock())
    }
}

impl Drop for VersionProxy {
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::SeqCst);
        // Wakes the thread that accepts.
        let _ = TcpStream::connect(&self.address);
    }
}

fn connect_streams(shared: &Arc<Shared>, client: TcpStream, broker: TcpStream) -> std::io::Result<()> {
    client.set_nodelay(true)?;
    broker.set_nodelay(true)?;
    // The correlation id and the version of the last ApiVersions.
    let pending = Arc::new(Mutex::new(None));
    let (own, noted) = (Arc::clone(shared), Arc::clone(&pending));
    pump(client.try_clone()?, broker.try_clone()?, move |request| {
        let mut header = Reader::new(&request[4..]);
        let (api, version, correlation) = (header.i16()?, header.i16()?, header.i32()?);
        if api == 18 {
            *noted.lock() = Some((correlation, ApiVersion(version)));
        } else if api == own.api {
            own.seen.lock().push(version);
            ensure!(version <= own.max_version.load(Ordering::SeqCst), "not served");
        }
        Ok(request)
    });
    let own = Arc::clone(shared);
    pump(broker, client, move |response| {
        let correlation = Reader::new(&response[4..]).i32()?;
        match pending.lock().take_if(|(pending, _)| *pending == correlation) {
            Some((_, version)) => cap_api_versions(&own, version, response),
            None => Ok(response),
        }
    });
    Ok(())
}

fn cap_api_versions(shared: &Shared, version: ApiVersion, response: Vec<u8>) -> Result<Vec<u8>> {
    if Reader::new(&response[8..]).i16()? != ErrorCode::NONE.0 {
        return Ok(response);
    }
    let (correlation, mut versions) =
        frame::parse_response::<ApiVersionsRequest>(version, response[4..].to_vec().into())?;
    for range in versions
        .api_keys
        .iter_mut()
        .filter(|range| range.api_key == shared.api)
    {
        range.max_version = range.max_version.min(shared.max_version.load(Ordering::SeqCst));
    }
    Ok(
        frame::response(ApiVersionsRequest::KEY, version, correlation, &versions)?
            .into_bytes()
            .to_vec(),
    )
}

/// Passes whole frames, their length included, through `change`. Any failure closes both sides.
pub fn pump(
    mut source: TcpStream,
    mut sink: TcpStream,
    change: impl Fn(Vec<u8>) -> Result<Vec<u8>> + Send + 'static,
) {
    thread::spawn(move || {
        let mut pass = || -> Result<()> {
            let mut length = [0; 4];
            source.read_exact(&mut length)?;
            let mut framed = length.to_vec();
            framed.resize(4 + frame::length(length, 64 << 20)?, 0);
            source.read_exact(&mut framed[4..])?;
            Ok(sink.write_all(&change(framed)?)?)
        };
        while pass().is_ok() {}
        let _ = source.shutdown(Shutdown::Both);
        let _ = sink.shutdown(Shutdown::Both);
    });
}
