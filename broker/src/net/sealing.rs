//! Sends answers by TLS: bytes and file slices are gathered into whole records, a few at a time.
//!
//! Must not: seal more before what is sealed has left, or a peer that reads slowly would take memory.

use std::io::{self, IoSlice};

use super::page_cache::{is_cold, warm};
use super::patience::Patience;
use super::response::Part;
use super::sealed::{PIECE_MAX, Sealed, on_the_bench};

/// Sends all parts, as [`super::outbox::send`] does.
pub async fn send(sealed: &mut Sealed, parts: &[Part], patience: Patience<'_>) -> io::Result<()> {
    for part in parts {
        if let Part::File(slice) = part
            && 0 < slice.size
            && is_cold(slice)
        {
            warm(slice).await?;
        }
    }
    let mut next = Place::default();
    while next.part < parts.len() || sealed.has_to_send() {
        if !sealed.has_to_send() {
            next = on_the_bench(|bench| seal_piece(sealed, parts, next, bench))?;
        }
        patience.with(sealed.send()).await?;
    }
    Ok(())
}

/// How far an answer is sealed.
#[derive(Clone, Copy, Default)]
struct Place {
    part: usize,
    /// Bytes of that part.
    done: usize,
}

/// Seals the next piece. Returns where the one after it begins.
fn seal_piece(sealed: &mut Sealed, parts: &[Part], mut next: Place, bench: &mut [u8]) -> io::Result<Place> {
    let mut pieces = Vec::new();
    let (mut left, mut free) = (PIECE_MAX, bench);
    while let Some(part) = parts.get(next.part).filter(|_| 0 < left) {
        let size = part.size();
        let taken = left.min(size - next.done);
        match part {
            Part::Bytes(bytes) => pieces.push(IoSlice::new(&bytes[next.done..next.done + taken])),
            Part::File(slice) => {
                let (piece, rest) = free.split_at_mut(taken);
                slice.file.read_exact_at(piece, slice.at + next.done as u64)?;
                pieces.push(IoSlice::new(piece));
                free = rest;
            }
        }
        left -= taken;
        next.done += taken;
        if next.done == size {
            next = Place {
                part: next.part + 1,
                done: 0,
            };
        }
    }
    sealed.seal(&pieces)?;
    Ok(next)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bytes::{Bytes, BytesMut};
    use host::{Disk as _, OpenMode, OsDisk};
    use metadata::config::TlsVersion;

    use super::super::response::FileSlice;
    use super::super::testing::both_ends;
    use super::*;

    const NONE: Patience<'_> = Patience {
        idle: None,
        room: None,
    };

    #[tokio::test]
    async fn an_answer_comes_as_it_is_across_the_borders_of_records_and_pieces() {
        let dir = tempfile::tempdir().unwrap();
        let file = OsDisk
            .open(&dir.path().join("segment"), OpenMode::CreateNew)
            .unwrap();
        let written: Vec<u8> = (0..500_000_u32).map(|at| ((at * 31) >> 3) as u8).collect();
        file.write_at(&written, 0).unwrap();
        let slice = |at: usize, size: usize| {
            Part::File(FileSlice {
                file: Arc::clone(&file),
                at: at as u64,
                size,
            })
        };
        let parts = vec![
            Part::Bytes(Bytes::from_static(b"header")),
            slice(7, 16 * 1024 - 6),
            slice(0, 0),
            slice(100, 1),
            Part::Bytes(Bytes::from(written.clone())),
            slice(3, 200_000),
            Part::Bytes(Bytes::new()),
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

        let (mut server, mut client) = both_ends(TlsVersion::V1_3).await;
        let sent = tokio::spawn(async move {
            send(&mut server, &parts, NONE).await.unwrap();
        });
        let mut came = BytesMut::with_capacity(expected.len());
        loop {
            client.readable().await.unwrap();
            match client.try_read_buf(&mut came) {
                Ok(0) => break,
                Ok(_) => {}
                Err(error) => assert_eq!(error.kind(), io::ErrorKind::WouldBlock),
            }
        }
        sent.await.unwrap();
        assert!(came == expected, "{} of {} bytes", came.len(), expected.len());
    }

    #[tokio::test]
    async fn whoever_takes_nothing_in_is_given_up() {
        let (mut server, _silent) = both_ends(TlsVersion::V1_3).await;
        let parts = vec![Part::Bytes(Bytes::from(vec![7; 1 << 20])); 100];
        let patience = Patience {
            idle: Some(Duration::from_millis(10)),
            room: None,
        };
        let lost = send(&mut server, &parts, patience).await.unwrap_err();
        assert_eq!(lost.kind(), io::ErrorKind::TimedOut);
    }
}
