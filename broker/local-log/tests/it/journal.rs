//! The journal: one sync for many logs, and its replay after a power loss.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use host::{Disk, Entropy, OpenMode, SeededEntropy, SimDisk, SyncFault};
use ids::Offset;
use local_log::{DirOwner, Journal, Log, LogConfig, LogDir, LogFault, LogHost, SyncJob, TopicPartition};

use crate::compaction::fixture::{clean, compacted_config, plain_batch, render, roll_and_sync};
use crate::repair::scrub;
use crate::support::*;

/// A log directory as a broker uses it.
struct Broker {
    disk: SimDisk,
    host: LogHost,
    log_dir: LogDir,
    journal: Journal,
    config: LogConfig,
    logs: Vec<Log>,
}

fn name(index: usize) -> TopicPartition {
    TopicPartition {
        topic: "orders".into(),
        partition: index as i32,
    }
}

fn journaled(config: LogConfig) -> LogConfig {
    LogConfig {
        flush_messages: 1,
        uses_journal: true,
        ..config
    }
}

fn open_log_dir(host: &LogHost) -> LogDir {
    let owner = DirOwner {
        cluster_id: "a cluster".into(),
        node_id: 1,
    };
    LogDir::open(host, Path::new("/logs"), &owner).unwrap()
}

impl Broker {
    /// Returns a broker whose logs each have one durable batch, so that their next syncs use the journal.
    fn new(config: LogConfig, logs: usize) -> Broker {
        let disk = SimDisk::new();
        let mut broker = Broker::start(host_on(disk.clone()), disk, journaled(config));
        for index in 0..logs {
            let path = broker.log_dir.partition_path(&name(index));
            let mut log = Log::create(&broker.host, &path, broker.config.clone(), TOPIC, NOW).unwrap();
            append(&mut log, &plain_batch(&[("first", Some("v"))]));
            broker.logs.push(log);
        }
        broker.flush().unwrap();
        broker
    }

    fn start(host: LogHost, disk: SimDisk, config: LogConfig) -> Broker {
        let mut log_dir = open_log_dir(&host);
        Broker {
            journal: log_dir.open_journal(&[]).unwrap(),
            disk,
            host,
            log_dir,
            config,
            logs: Vec::new(),
        }
    }

    fn open_log(&mut self, index: usize) -> Result<(), LogFault> {
        self.log_dir.finish_replay(&name(index))?;
        let path = self.log_dir.partition_path(&name(index));
        let options = self.log_dir.take_open_options(&name(index));
        let (log, _) = Log::open(&self.host, &path, self.config.clone(), options, NOW)?;
        self.logs.push(log);
        Ok(())
    }

    fn after_power_loss(self, seed: u64) -> Broker {
        self.disk.resume();
        self.disk.crash(seed);
        let mut next = Broker::start(self.host, self.disk, self.config);
        for index in 0..self.logs.len() {
            next.open_log(index).unwrap();
        }
        next
    }

    /// Makes the records of all logs durable, in the journal where that is possible.
    fn flush(&mut self) -> Result<(), LogFault> {
        let has_room = self.journal.make_room();
        let mut group = Vec::new();
        for log in &mut self.logs {
            match log.records_sync_job()? {
                Some(job) if has_room && job.has_journal_entry() => group.push((log, job)),
                Some(job) => log.finish_sync(job.run()?),
                None => {}
            }
        }
        if !group.is_empty() {
            let jobs: Vec<&SyncJob> = group.iter().map(|(_, job)| job).collect();
            let receipts = SyncJob::run_in_journal(&jobs, &mut self.journal)?;
            for ((log, _), receipt) in group.into_iter().zip(receipts) {
                log.finish_sync(receipt);
            }
        }
        Ok(())
    }

    fn append_to_all(&mut self) {
        for log in &mut self.logs {
            append(log, &sized_batch(2, 50));
        }
    }

    fn contents(&self) -> Vec<Bytes> {
        self.logs
            .iter()
            .map(|log| read_all(&log.view(), Offset::ZERO))
            .collect()
    }

    fn has_journal_file(&self) -> bool {
        let entries = self.disk.list(Path::new("/logs")).unwrap();
        entries.iter().any(|entry| entry.name.ends_with(".journal"))
    }
}

#[test]
fn one_sync_makes_the_appends_of_many_logs_durable() {
    for seed in 0..16 {
        let mut broker = Broker::new(LogConfig::default(), 20);
        let (_, syncs) = broker.disk.writes_and_syncs();
        broker.append_to_all();

        broker.flush().unwrap();

        assert_eq!(broker.disk.writes_and_syncs().1, syncs + 1);
        assert!(broker.logs.iter().all(|log| log.synced_end() == Offset(3)));
        let written = broker.contents();
        let next = broker.after_power_loss(seed);
        assert_eq!(next.contents(), written);
        assert!(!next.has_journal_file());
        assert_eq!(files(&next.disk, ".tmp"), [""; 0]);
    }
}

#[test]
fn a_log_that_was_moved_to_another_log_directory_after_a_power_loss_is_replayed() {
    for seed in 0..16 {
        let mut broker = Broker::new(LogConfig::default(), 1);
        broker.append_to_all();
        broker.flush().unwrap();
        let written = broker.contents();
        broker.disk.crash(seed);
        let other_dir = PathBuf::from("/other");
        let moved = other_dir.join("orders-0");
        broker.disk.create_dir_all(&other_dir).unwrap();
        broker.disk.rename(Path::new("/logs/orders-0"), &moved).unwrap();

        let mut log_dir = open_log_dir(&broker.host);
        log_dir.open_journal(&[other_dir]).unwrap();

        let (log, _) = Log::open(&broker.host, &moved, broker.config, unclean_options(0), NOW).unwrap();
        assert_eq!([read_all(&log.view(), Offset::ZERO)], *written, "seed {seed}");
    }
}

#[test]
fn a_large_append_and_a_log_below_the_feature_level_sync_their_segments() {
    let mut broker = Broker::new(LogConfig::default(), 2);
    broker.logs[1].update_config(LogConfig::default());
    append(&mut broker.logs[0], &sized_batch(1, 40_000));
    append(&mut broker.logs[1], &values(1));

    broker.flush().unwrap();

    assert!(!broker.has_journal_file());
    let written = broker.contents();
    assert_eq!(broker.after_power_loss(1).contents(), written);
}

#[test]
fn a_file_is_not_overwritten_until_its_logs_are_synced() {
    let mut broker = Broker::new(LogConfig::default(), 2);
    broker.journal.limit_file_size(1);
    for _ in 0..2 {
        broker.append_to_all();
        broker.flush().unwrap();
    }
    sync(&mut broker.logs[0]);
    assert!(!broker.journal.make_room());

    sync(&mut broker.logs[1]);

    assert!(broker.journal.make_room());
}

#[test]
fn compacted_records_are_not_replayed() {
    for seed in 0..16 {
        let mut broker = Broker::new(compacted_config(), 1);
        for value in ["1", "2", "3"] {
            append(&mut broker.logs[0], &plain_batch(&[("key", Some(value))]));
            broker.flush().unwrap();
        }
        assert!(broker.has_journal_file());
        roll_and_sync(&mut broker.logs[0]);
        clean(&mut broker.logs[0], NOW).unwrap();
        let compacted = render(&broker.logs[0]);

        let mut next = broker.after_power_loss(seed);

        publish_all(&mut next.logs[0]);
        assert_eq!(render(&next.logs[0]), compacted);
    }
}

#[test]
fn a_graceful_shutdown_removes_the_journal_unless_a_log_depends_on_it() {
    for has_failed_log in [false, true] {
        let mut broker = Broker::new(LogConfig::default(), 1);
        broker.append_to_all();
        broker.flush().unwrap();
        let written = broker.contents();
        if has_failed_log {
            broker.disk.fail_next_sync_for(".log", SyncFault::Fails);
        }

        let log = &mut broker.logs[0];
        if let Ok(receipt) = log.close().unwrap().unwrap().run() {
            log.finish_sync(receipt);
            log.finish_close().unwrap();
        }
        broker.journal.close().unwrap();

        assert_eq!(broker.has_journal_file(), has_failed_log);
        assert_eq!(files(&broker.disk, ".tmp").len(), usize::from(has_failed_log));
        assert!(!broker.journal.make_room());
        assert_eq!(broker.after_power_loss(1).contents(), written);
    }
}

#[test]
fn a_log_that_cannot_be_replayed_on_a_full_disk_opens_later_with_all_records() {
    let mut broker = Broker::new(LogConfig::default(), 1);
    let synced_bytes = broker.contents()[0].len() as u64;
    broker.append_to_all();
    broker.flush().unwrap();
    let written = broker.contents();
    broker.disk.crash(0);
    let segment = broker
        .disk
        .open(&dir().join("00000000000000000000.log"), OpenMode::Write);
    segment.unwrap().set_len(synced_bytes).unwrap();
    broker.disk.set_capacity(Some(broker.disk.used_bytes()));

    let mut next = Broker::start(broker.host, broker.disk, broker.config);

    assert!(next.open_log(0).unwrap_err().is_retriable());
    assert!(next.has_journal_file() && !next.journal.make_room());
    next.disk.set_capacity(None);
    next.open_log(0).unwrap();
    assert_eq!(next.contents(), written);
}

/// Regression: the rewrite after a failed sync skipped the damaged batch, and so let the journal give up its intact copy.
#[test]
fn a_journaled_batch_that_a_failed_sync_has_lost_is_replayed() {
    let mut broker = Broker::new(LogConfig::default(), 1);
    broker.append_to_all();
    broker.flush().unwrap();
    let written = broker.contents();
    let log = &mut broker.logs[0];
    publish_all(log);
    let segment = dir().join("00000000000000000000.log");
    broker
        .disk
        .flip_bit(&segment, written[0].len() as u64 - 1, 3)
        .unwrap();
    assert_eq!(scrub(&log.view()), 1);
    broker.disk.fail_next_sync(SyncFault::NoSpace);
    assert!(log.sync_job().unwrap().unwrap().run().is_err());

    assert!(!log.rewrite_unsynced().unwrap_err().is_retriable());

    assert_eq!(broker.after_power_loss(0).contents(), written);
}

#[test]
fn a_damaged_entry_costs_only_its_own_log_which_knows_how_far_it_went() {
    let mut broker = Broker::new(LogConfig::default(), 2);
    let synced_bytes = broker.contents()[0].len() as u64;
    for _ in 0..2 {
        broker.append_to_all();
        broker.flush().unwrap();
    }
    let written = broker.contents();
    broker.disk.crash(0);
    for index in 0..2 {
        let path = broker
            .log_dir
            .partition_path(&name(index))
            .join("00000000000000000000.log");
        let segment = broker.disk.open(&path, OpenMode::Write).unwrap();
        segment.set_len(synced_bytes).unwrap();
    }
    let journal = broker.disk.open(Path::new("/logs/0.journal"), OpenMode::Write);
    journal.unwrap().write_at(b"damage", 100).unwrap();

    let mut next = Broker::start(broker.host, broker.disk, broker.config);
    next.open_log(0).unwrap();
    next.open_log(1).unwrap();

    assert_eq!(next.contents()[1], written[1]);
    assert_eq!(next.logs[0].log_end(), Offset(1));
    assert_eq!(next.log_dir.journaled_end(&name(0)), Some(Offset(5)));
}

#[test]
fn a_file_with_old_entries_is_removed_once_its_logs_are_synced() {
    let mut broker = Broker::new(LogConfig::default(), 1);
    broker.append_to_all();
    broker.flush().unwrap();
    broker.journal.expire(Duration::from_secs(20)).unwrap();
    assert!(!broker.journal.is_file_full());
    broker.journal.expire(Duration::from_secs(5)).unwrap();
    assert!(broker.journal.is_file_full() && broker.has_journal_file());

    sync(&mut broker.logs[0]);
    broker.journal.expire(Duration::from_secs(5)).unwrap();

    assert!(!broker.has_journal_file() && !broker.journal.has_files());
    broker.append_to_all();
    broker.flush().unwrap();
    let written = broker.contents();
    assert_eq!(broker.after_power_loss(1).contents(), written);
}

/// Changes one log at random. `durable` has the bytes that each log must keep.
fn take_step(broker: &mut Broker, durable: &mut [Bytes], random: &SeededEntropy) -> Option<()> {
    // The previous step may have tolerated the operation at which the disk stopped.
    broker.disk.exists(&dir()).ok()?;
    let index = random.below(durable.len() as u64) as usize;
    let log = &mut broker.logs[index];
    match random.below(13) {
        0 => {
            let end = Offset(random.below(log.log_end().0 as u64 + 1) as i64);
            let kept = batches(&log.view(), Offset::ZERO).into_iter();
            let kept: usize = kept
                .filter(|batch| batch.header.last_offset() < end.0)
                .map(|batch| batch.bytes.len())
                .sum();
            durable[index].truncate(kept);
            log.truncate_to(end).ok()?;
            let job = log.sync_job().ok()?;
            job.map(|job| job.run().map(|receipt| log.finish_sync(receipt)))
                .transpose()
                .ok()?;
        }
        1 => {
            if let Some(job) = log.sync_job().ok()? {
                log.finish_sync(job.run().ok()?);
            }
        }
        2 => broker.journal.expire(Duration::from_secs(13)).ok()?,
        3..=6 => {
            let written = broker.contents();
            broker.flush().ok()?;
            durable.clone_from_slice(&written);
        }
        _ => {
            let batch = sized_batch(1 + random.below(3) as usize, 1 + random.below(60) as usize);
            log.append_as_leader(None, &batch, leader_params(0)).ok()?;
        }
    }
    Some(())
}

#[test]
fn a_power_loss_at_any_point_keeps_the_synced_records_and_restores_no_truncated_ones() {
    for seed in 0..300 {
        let random = SeededEntropy::new(seed);
        let mut broker = Broker::new(indexed_segments(1_500), 3);
        let mut durable = broker.contents();
        for _ in 0..3 {
            broker.journal.limit_file_size(700);
            broker.disk.fail_after(random.below(250) as u32);
            while take_step(&mut broker, &mut durable, &random).is_some() {}

            broker = broker.after_power_loss(random.next_u64());

            for (found, expected) in broker.contents().iter().zip(&durable) {
                assert!(found.starts_with(expected), "seed {seed}");
            }
        }
    }
}

/// A sync thread handles such a result itself, while it holds the lock of a lane.
#[test]
fn a_log_that_can_continue_in_memory_after_a_sync_touches_no_file() {
    let mut broker = Broker::new(indexed_segments(200_000), 1);
    let log = &mut broker.logs[0];
    // Too large for the journal, so each sync goes to the segment. Every fifth append rolls.
    let batch = sized_batch(1, 40_000);
    append(log, &batch);
    let mut in_memory = Vec::new();

    let mut job = log.records_sync_job().unwrap().unwrap();
    for _ in 0..20 {
        let receipt = job.run().unwrap();
        append(log, &batch);
        let is_in_memory = log.can_continue_in_memory(&receipt);
        if is_in_memory {
            broker.disk.fail_after(0);
        }
        log.finish_sync(receipt);
        job = log.records_sync_job().unwrap().unwrap();
        assert_eq!(broker.disk.resume(), None);
        in_memory.push(is_in_memory);
    }

    assert!(in_memory.contains(&true) && in_memory.contains(&false));
}
