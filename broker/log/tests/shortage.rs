//! What runs out is not broken: whichever call is refused once, for want of a descriptor or of memory, costs no more than
//! another attempt.

#[path = "support/short_disk.rs"]
mod short_disk;
mod support;

use ids::Offset;
use partition_log::{AppendError, Log, LogConfig};
use short_disk::ShortDisk;
use support::*;

fn small() -> LogConfig {
    LogConfig {
        segment_bytes: 1_000,
        index_interval_bytes: 100,
        ..LogConfig::default()
    }
}

#[test]
fn a_log_is_opened_by_the_next_attempt_whichever_call_is_refused() {
    for synced in [0, 5, 20] {
        for nth in 1.. {
            let (disk, mut log) = fresh(small());
            for n in 0..20 {
                append(&mut log, &sequenced(9, 0, n * 3, 3));
                if n == synced {
                    sync(&mut log);
                }
            }
            let (there, point) = (read_all(&log.view(), Offset::ZERO), log.recovery_point());
            drop(log);

            let short = ShortDisk::new(&disk, nth);
            let opened = Log::open(&host_on(short.clone()), &dir(), small(), recovering(point.0), NOW);
            if let Err(fault) = &opened {
                assert!(fault.passes(), "call {nth}: {fault}");
            }
            drop(opened);

            let (mut log, report) = reopen(&disk, small(), recovering(point.0));
            assert_eq!(report.tail_cut, None, "call {nth}");
            assert_eq!(read_all(&log.view(), Offset::ZERO), there, "call {nth}");
            assert!(
                log.repeats(&sequenced(9, 0, 57, 3)),
                "call {nth}: its producer is known"
            );
            append(&mut log, &sequenced(9, 0, 60, 3));
            if !short.has_refused() {
                break;
            }
        }
    }
}

#[test]
fn a_batch_is_appended_and_synced_by_the_next_attempt_whichever_call_is_refused() {
    // What is open is synced without the rest, so that logs do not wait for each other's descriptors.
    let mut synced_in_part = 0;
    for nth in 1.. {
        let (disk, log) = fresh(small());
        drop(log);
        let short = ShortDisk::new(&disk, nth);
        let host = host_on(short.clone());
        let open = || Log::open(&host, &dir(), small(), recovering(0), NOW);
        let mut log = open().or_else(|_| open()).unwrap().0;
        for n in 0..20 {
            let batch = sequenced(9, 0, n * 3, 3);
            match log.append_as_leader(None, &batch, by_leader(n / 7)) {
                Ok(_) => {}
                Err(AppendError::Fault(fault)) if fault.passes() => {
                    log.append_as_leader(None, &batch, by_leader(n / 7)).unwrap();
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
        let (log, _) = reopen(&disk, small(), recovering(60));
        let there = read_all(&log.view(), Offset::ZERO);
        disk.crash(nth as u64);

        let (log, _) = reopen(&disk, small(), recovering(60));
        assert_eq!(read_all(&log.view(), Offset::ZERO), there, "call {nth}");
        assert_eq!(log.view().epochs().entries().len(), 3, "call {nth}");
        if !short.has_refused() {
            break;
        }
    }
    assert_ne!(synced_in_part, 0);
}

/// As the owner of a log does it.
fn make_durable(log: &mut Log) -> Result<(), partition_log::LogFault> {
    if log.is_in_doubt() {
        return log.save_again();
    }
    let Some(job) = log.sync_job()? else {
        return Ok(());
    };
    match job.run() {
        Ok(synced) => log.synced(synced),
        Err(fault) => {
            assert!(fault.passes(), "{fault}");
            return Err(fault);
        }
    }
    Ok(())
}
