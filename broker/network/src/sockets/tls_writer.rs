//! Sends responses over TLS: gathers bytes and file slices into full records, a few at a time.
//!
//! This module must not encrypt more until the previous chunk is sent, or a slow reader would consume memory.

use std::io::{self, IoSlice};

use super::disk_read;
use super::response::ResponsePart;
use super::tls_stream::{CHUNK_MAX, TlsConnection, with_scratch_buffer};
use super::write_timeout::WriteTimeout;

/// Sends all parts, like [`super::writer::send`].
pub async fn send(
    tls_conn: &mut TlsConnection,
    parts: &[ResponsePart],
    timeout: WriteTimeout<'_>,
) -> io::Result<()> {
    let mut next = Cursor::default();
    while next.part < parts.len() || tls_conn.has_pending_writes() {
        if !tls_conn.has_pending_writes() {
            let encrypt = || with_scratch_buffer(|scratch| encrypt_chunk(tls_conn, parts, next, scratch));
            next = disk_read::run(encrypt).await?;
        }
        timeout.run(tls_conn.send()).await?;
    }
    Ok(())
}

/// The position up to which a response is encrypted.
#[derive(Clone, Copy, Default)]
struct Cursor {
    part: usize,
    /// The byte offset within that part.
    offset: usize,
}

/// Encrypts the next chunk and returns the position after it. Nothing is encrypted if a read fails.
fn encrypt_chunk(
    tls_conn: &mut TlsConnection,
    parts: &[ResponsePart],
    mut next: Cursor,
    scratch: &mut [u8],
) -> io::Result<Cursor> {
    let mut chunks = Vec::new();
    let mut remaining = CHUNK_MAX;
    let mut free = scratch;
    while remaining > 0
        && let Some(part) = parts.get(next.part)
    {
        let size = part.size();
        let len = remaining.min(size - next.offset);
        match part {
            ResponsePart::Bytes(bytes) => chunks.push(IoSlice::new(&bytes[next.offset..next.offset + len])),
            ResponsePart::File(slice) => {
                let (chunk, rest) = free.split_at_mut(len);
                slice.copy_to(chunk, next.offset)?;
                chunks.push(IoSlice::new(chunk));
                free = rest;
            }
        }
        remaining -= len;
        next.offset += len;
        if next.offset == size {
            next = Cursor {
                part: next.part + 1,
                offset: 0,
            };
        }
    }
    tls_conn.encrypt(&chunks)?;
    Ok(next)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bytes::{Bytes, BytesMut};
    use config::TlsVersion;
    use host::{Disk as _, OpenMode, OsDisk};

    use super::super::response::FileSlice;
    use super::super::testing::tls_pair;
    use super::*;

    const NO_TIMEOUT: WriteTimeout<'_> = WriteTimeout {
        idle: None,
        memory_pool: None,
    };

    #[tokio::test]
    async fn response_is_intact_across_record_and_chunk_boundaries() {
        let dir = tempfile::tempdir().unwrap();
        let file = OsDisk
            .open(&dir.path().join("segment"), OpenMode::CreateNew)
            .unwrap();
        let written: Vec<u8> = (0..500_000_u32).map(|at| ((at * 31) >> 3) as u8).collect();
        file.write_at(&written, 0).unwrap();
        let slice = |at: usize, size: usize| {
            ResponsePart::File(FileSlice {
                file: Arc::clone(&file),
                position: at as u64,
                size,
                check: None,
            })
        };
        let parts = vec![
            ResponsePart::Bytes(Bytes::from_static(b"header")),
            slice(7, 16 * 1024 - 6),
            slice(0, 0),
            slice(100, 1),
            ResponsePart::Bytes(Bytes::from(written.clone())),
            slice(3, 200_000),
            ResponsePart::Bytes(Bytes::new()),
            slice(499_999, 1),
        ];
        let expected = [
            b"header",
            &written[7..16 * 1024 + 1],
            &written[100..101],
            &written[..],
            &written[3..200_003],
            &written[499_999..],
        ]
        .concat();

        let (mut server, mut client) = tls_pair(TlsVersion::V1_3).await;
        let sent = tokio::spawn(async move {
            send(&mut server, &parts, NO_TIMEOUT).await.unwrap();
        });
        let mut received = BytesMut::with_capacity(expected.len());
        loop {
            client.readable().await.unwrap();
            match client.try_read_buf(&mut received) {
                Ok(0) => break,
                Ok(_) => {}
                Err(error) => assert_eq!(error.kind(), io::ErrorKind::WouldBlock),
            }
        }
        sent.await.unwrap();
        assert!(
            received == expected,
            "{} of {} bytes",
            received.len(),
            expected.len()
        );
    }

    #[tokio::test]
    async fn tls_write_times_out_when_the_peer_stops_reading() {
        let (mut server, _unresponsive) = tls_pair(TlsVersion::V1_3).await;
        let parts = vec![ResponsePart::Bytes(Bytes::from(vec![7; 1 << 20])); 100];
        let timeout = WriteTimeout {
            idle: Some(Duration::from_millis(10)),
            memory_pool: None,
        };
        let lost = send(&mut server, &parts, timeout).await.unwrap_err();
        assert_eq!(lost.kind(), io::ErrorKind::TimedOut);
    }
}
