//! Resource exhaustion is not a disk failure: any single call that fails for lack of file descriptors or memory only
//! needs a retry.

use ids::{LeaderEpoch, Offset};
use local_log::{AppendError, Log, LogConfig};
use wire::batch::BatchBuilder;
use wire::codec::Codec;

use crate::support::failing_disk::FailingDisk;
use crate::support::*;

fn small_segments() -> LogConfig {
    indexed_segments(1_000)
}

#[test]
fn open_succeeds_on_retry_after_any_single_call_fails() {
    for synced in [0, 5, 20] {
        for nth in 1.. {
            let (disk, mut log) = new_log(small_segments());
            for n in 0..20 {
                append(&mut log, &idempotent_batch(9, 0, n * 3, 3));
                if n == synced {
                    sync(&mut log);
                }
            }
            let (there, point) = (read_all(&log.view(), Offset::ZERO), log.recovery_point());
            drop(log);

            let short = FailingDisk::new(&disk, nth);
            let opened = Log::open(
                &host_on(short.clone()),
                &dir(),
                small_segments(),
                unclean_options(point.0),
                NOW,
            );
            if let Err(fault) = &opened {
                assert!(fault.is_retriable(), "call {nth}: {fault}");
            }
            drop(opened);

            let (mut log, report) = reopen(&disk, small_segments(), unclean_options(point.0));
            assert_eq!(report.truncated_tail, None, "call {nth}");
            assert_eq!(read_all(&log.view(), Offset::ZERO), there, "call {nth}");
            assert!(
                log.repeats_sequences(&idempotent_batch(9, 0, 57, 3)),
                "call {nth}: its producer is known"
            );
            append(&mut log, &idempotent_batch(9, 0, 60, 3));
            if !short.has_failed() {
                break;
            }
        }
    }
}

#[test]
fn append_and_sync_succeed_on_retry_after_any_single_call_fails() {
    // Open files are synced without the rest, so logs do not wait for each other's descriptors.
    let mut synced_in_part = 0;
    for nth in 1.. {
        let (disk, log) = new_log(small_segments());
        drop(log);
        let short = FailingDisk::new(&disk, nth);
        let host = host_on(short.clone());
        let open = || Log::open(&host, &dir(), small_segments(), unclean_options(0), NOW);
        let mut log = open().or_else(|_| open()).unwrap().0;
        for n in 0..20 {
            let batch = idempotent_batch(9, 0, n * 3, 3);
            match log.append_as_leader(None, &batch, leader_params(n / 7)) {
                Ok(_) => {}
                Err(AppendError::Fault(fault)) if fault.is_retriable() => {
                    log.append_as_leader(None, &batch, leader_params(n / 7)).unwrap();
                }
                Err(other) => panic!("call {nth}: {other}"),
            }
            publish_all(&mut log);
            if n % 6 == 5 {
                match make_durable(&mut log) {
                    Ok(()) => synced_in_part += usize::from(log.recovery_point() < log.log_end()),
                    Err(_) => make_durable(&mut log).unwrap(),
                }
            }
        }
        if make_durable(&mut log).is_err() || log.recovery_point() < log.log_end() {
            make_durable(&mut log).unwrap();
        }
        assert_eq!(log.recovery_point(), Offset(60), "call {nth}");
        drop(log);
        let (log, _) = reopen(&disk, small_segments(), unclean_options(60));
        let there = read_all(&log.view(), Offset::ZERO);
        disk.crash(nth as u64);

        let (log, _) = reopen(&disk, small_segments(), unclean_options(60));
        assert_eq!(read_all(&log.view(), Offset::ZERO), there, "call {nth}");
        assert_eq!(log.view().epochs().entries().len(), 3, "call {nth}");
        if !short.has_failed() {
            break;
        }
    }
    assert_ne!(synced_in_part, 0);
}

/// Regression: the log kept a segment without a file, and its next use took the log directory offline.
#[test]
fn a_log_stays_usable_after_any_single_call_of_a_full_truncation_fails() {
    for nth in 1.. {
        let (disk, mut log) = new_log(small_segments());
        append(&mut log, &values(3));
        drop(log);
        let short = FailingDisk::new(&disk, 0);
        let host = host_on(short.clone());
        let (mut log, _) = Log::open(&host, &dir(), small_segments(), unclean_options(0), NOW).unwrap();
        short.fail_nth(nth);
        let truncated = log.truncate_fully_and_start_at(Offset(100));
        short.fail_nth(0);
        if truncated.is_ok() {
            break;
        }

        make_durable(&mut log).unwrap();
        let end = log.log_end();
        assert_eq!(append(&mut log, &values(1)).first_offset, end, "call {nth}");
        make_durable(&mut log).unwrap();
    }
}

/// Regression: readers kept the removed segments, and a log move took a missing file for a failed disk.
#[test]
fn readers_see_a_full_truncation_that_a_full_disk_interrupts() {
    let (disk, mut log) = new_log(small_segments());
    append(&mut log, &values(3));
    disk.set_capacity(Some(0));
    disk.set_inodes_exhausted(true);

    let fault = log.truncate_fully_and_start_at(Offset(100)).unwrap_err();

    assert!(fault.is_retriable(), "{fault}");
    assert_eq!(log.view().local_start(), Offset(100));
}

/// Regression: the segment of the failed append stayed, and got batches below its base offset.
#[test]
fn a_gap_can_be_filled_after_the_append_behind_it_has_failed() {
    let batch_at = |offset| {
        let mut batch = BatchBuilder::new(Codec::None).base_offset(offset).leader_epoch(1);
        batch.append(NOW.0, None, Some(&[0; 600]), &[]);
        batch.build()
    };
    for nth in 1.. {
        let (disk, log) = new_log(small_segments());
        drop(log);
        let short = FailingDisk::new(&disk, 0);
        let host = host_on(short.clone());
        let (mut log, _) = Log::open(&host, &dir(), small_segments(), unclean_options(0), NOW).unwrap();
        log.append_as_follower(&batch_at(0), LeaderEpoch(1), NOW).unwrap();
        short.fail_nth(nth);
        let appended = log.append_as_follower(&batch_at(5), LeaderEpoch(1), NOW);
        short.fail_nth(0);
        if appended.is_ok() {
            break;
        }

        log.append_as_follower(&batch_at(1), LeaderEpoch(1), NOW).unwrap();
        let batches = log.view().scan_all(1_000).unwrap();
        let offsets: Vec<_> = batches.map(|batch| batch.unwrap().header.base_offset).collect();
        assert_eq!(offsets, [0, 1], "call {nth}");
    }
}

/// Syncs the log the way its lane does.
fn make_durable(log: &mut Log) -> Result<(), local_log::LogFault> {
    if log.needs_rewrite() {
        return log.rewrite_unsynced();
    }
    let Some(job) = log.sync_job()? else {
        return Ok(());
    };
    match job.run() {
        Ok(synced) => log.finish_sync(synced),
        Err(fault) => {
            assert!(fault.is_retriable(), "{fault}");
            return Err(fault);
        }
    }
    Ok(())
}
