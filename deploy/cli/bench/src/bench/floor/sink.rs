//! The benchmark floor server: reads requests from a socket, writes their bytes to files and sends a short response.
//!
//! It uses one thread per connection, with one read, one write per batch and one send. This module must not parse or
//! check anything but the frame length, or allocate per request.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread;

use cli_io::error::CliError;
use cli_io::terminal::{self, eprint, print};
use host::{Disk as _, File, OpenMode, OsDisk};
use wire::messages::ProduceResponse;
use wire::{ApiKey, ApiVersion, CorrelationId, Part, frame};

use super::synced_files::SyncedFiles;
use crate::bench::args::SinkArgs;

/// The Produce version of the responses.
pub const PRODUCE_VERSION: ApiVersion = ApiVersion(13);
/// Twice the largest request of a load.
const BUFFER_BYTES: usize = 2 << 20;

/// Prints the listening address and serves until killed.
///
/// # Errors
/// Fails if it cannot listen.
pub fn run(args: &SinkArgs) -> Result<(), CliError> {
    let socket_error = |error| CliError::io("cannot listen on a loopback port", &error);
    let listener = TcpListener::bind("127.0.0.1:0").map_err(socket_error)?;
    print(&listener.local_addr().map_err(socket_error)?.to_string());
    terminal::check_stdout()?;
    let report = |error: io::Error| {
        eprint(&format!(
            "benchmark floor failed in {}: {error}",
            args.dir.display()
        ))
    };
    let synced_copies = if args.sync { args.copies } else { 0 };
    let synced = SyncedFiles::create(&args.dir, synced_copies);
    let synced = &synced.map_err(|error| CliError::at_path(&args.dir, &error))?;
    thread::scope(|scope| {
        for copy in 0..synced_copies {
            scope.spawn(move || report(synced.keep_syncing(copy)));
        }
        for (number, stream) in listener.incoming().enumerate() {
            let stream = stream.map_err(socket_error)?;
            scope.spawn(move || {
                let served = if args.sync {
                    serve_synced(&stream, synced)
                } else {
                    PartitionFiles::create(args, number).and_then(|files| serve(&stream, files))
                };
                served.unwrap_or_else(report);
            });
        }
        Ok(())
    })
}

/// The partitions of one connection, each with its replica files and their length.
struct PartitionFiles {
    partitions: Vec<(Vec<Arc<dyn File>>, u64)>,
    next: usize,
    batch_bytes: usize,
}

impl PartitionFiles {
    fn create(args: &SinkArgs, connection: usize) -> io::Result<PartitionFiles> {
        let partition = |partition| {
            let name = |copy| args.dir.join(format!("{connection}-{partition}-{copy}"));
            let copies = (0..args.copies).map(|copy| OsDisk.open(&name(copy), OpenMode::CreateNew));
            Ok((copies.collect::<io::Result<_>>()?, 0))
        };
        Ok(PartitionFiles {
            partitions: (0..args.partitions.max(1))
                .map(partition)
                .collect::<io::Result<_>>()?,
            next: 0,
            batch_bytes: args.batch_bytes.max(1),
        })
    }

    /// Estimates the number of batches from the request size, and writes each batch to the next partition.
    fn write(&mut self, request: &[u8]) -> io::Result<()> {
        let batches = (request.len() + self.batch_bytes / 2) / self.batch_bytes;
        for batch in request.chunks(request.len().div_ceil(batches.max(1)).max(1)) {
            self.next = (self.next + 1) % self.partitions.len();
            let (copies, length) = &mut self.partitions[self.next];
            copies.iter().try_for_each(|file| file.write_at(batch, *length))?;
            *length += batch.len() as u64;
        }
        Ok(())
    }
}

fn serve(mut stream: &TcpStream, mut files: PartitionFiles) -> io::Result<()> {
    let response = empty_response()?;
    let mut responses = Vec::new();
    read_requests(stream, |request, is_last| {
        files.write(request)?;
        responses.extend_from_slice(&response);
        if is_last {
            stream.write_all(&responses)?;
            responses.clear();
        }
        Ok(())
    })
}

/// Responds on a second thread, so that later requests are written during a sync.
fn serve_synced(mut stream: &TcpStream, files: &SyncedFiles) -> io::Result<()> {
    let response = empty_response()?;
    let (written, unanswered) = mpsc::channel();
    thread::scope(|scope| {
        scope.spawn(move || {
            for length in unanswered {
                files.wait_for(length);
                stream.write_all(&response)?;
            }
            io::Result::Ok(())
        });
        read_requests(stream, move |request, _| {
            written.send(files.append(request)?).map_err(io::Error::other)
        })
    })
}

/// Passes each request to `handle`, with true if no other is complete yet.
fn read_requests(
    mut stream: &TcpStream,
    mut handle: impl FnMut(&[u8], bool) -> io::Result<()>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut buffered = 0;
    // Read large requests one at a time, so that each is still in the CPU cache when it is written.
    let mut read_limit = 4096;
    loop {
        match stream.read(&mut buffer[buffered..read_limit])? {
            0 => return Ok(()),
            count => buffered += count,
        }
        let mut rest = &buffer[..buffered];
        while let Some((request, later)) = split_frame(rest) {
            handle(request, split_frame(later).is_none())?;
            rest = later;
        }
        read_limit = frame_size(rest).unwrap_or(0).clamp(4096, BUFFER_BYTES);
        let taken = buffered - rest.len();
        buffer.copy_within(taken..buffered, 0);
        buffered -= taken;
    }
}

fn split_frame(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    bytes.split_at_checked(frame_size(bytes)?)
}

fn frame_size(bytes: &[u8]) -> Option<usize> {
    Some(frame::PREFIX + u32::from_be_bytes(*bytes.first_chunk()?) as usize)
}

/// Encodes a response without partitions. The load generator counts what it has sent itself.
fn empty_response() -> io::Result<Vec<u8>> {
    let empty = frame::response(
        ApiKey::Produce,
        PRODUCE_VERSION,
        CorrelationId(0),
        &ProduceResponse::default(),
    );
    let parts = empty.map_err(io::Error::other)?.into_parts();
    let bytes = parts.into_iter().filter_map(|part| match part {
        Part::Bytes(bytes) => Some(bytes),
        Part::Slot { .. } => None,
    });
    Ok(bytes.flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sink_writes_every_request_to_each_copy_and_responds() {
        let dir = tempfile::tempdir().unwrap();
        let args = SinkArgs {
            dir: dir.path().to_owned(),
            partitions: 4,
            copies: 3,
            batch_bytes: 10_000,
            sync: false,
        };
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (stream, files) = (
            listener.accept().unwrap().0,
            PartitionFiles::create(&args, 0).unwrap(),
        );
        let served = thread::spawn(move || serve(&stream, files).unwrap());
        for size in [40_100_u32, 100, 100, 100, 100] {
            let mut request = (size - 4).to_be_bytes().to_vec();
            request.resize(size as usize, 7);
            client.write_all(&request).unwrap();
        }
        client.shutdown(std::net::Shutdown::Write).unwrap();
        let mut responses = Vec::new();
        client.read_to_end(&mut responses).unwrap();
        served.join().unwrap();

        assert_eq!(responses, empty_response().unwrap().repeat(5));
        let sizes = OsDisk
            .list(dir.path())
            .unwrap()
            .into_iter()
            .map(|file| file.size_bytes);
        assert_eq!(sizes.collect::<Vec<_>>(), [10_125; 12]);
    }
}
