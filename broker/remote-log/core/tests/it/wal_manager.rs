//! The writer of a write-ahead log, handovers and takeovers, with failures of other systems that they must not repeat.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, MetadataOffset, Offset};
use metadata::record::Record;
use metadata::remote_log::RemoteChange;
use metadata::wal::{Handover, HandoverStage, LeaderRequest, Wal, WalChange, WalId, WalPosition, WalRequest};
use remote_log::format::{WalObject, WalSlice};
use remote_log::keys::{PROBE, wal_object};
use remote_log::{
    Appended, LeadershipCheck, LocalReplica, LogCommand, Outcome, StoreRequest, WalContext, WalManager,
    WalSettings, WalStep,
};

use crate::fixture::{BATCH_BYTES, Fixture, PARTITION, diskless};

const WAL: WalId = WalId {
    opened_at: MetadataOffset(1),
    writer: 7,
};

/// A broker whose clock only a test advances, so that nothing else that it does can depend on a timer.
struct Broker {
    fixture: Fixture,
    manager: WalManager,
    is_serving: bool,
    /// The next writes to the WAL get these responses. `true` means that the write takes effect.
    injected: Vec<(bool, Outcome)>,
    commands: Vec<LogCommand>,
    commits: Vec<WalRequest>,
    /// The store rejects these requests.
    is_refused: fn(&StoreRequest) -> bool,
    most_concurrent_reads: usize,
    /// The time that each request to the store takes.
    store_latency: Duration,
}

impl Broker {
    fn new(mut fixture: Fixture, wal: Wal) -> Self {
        let is_serving = wal.closed_at.is_none();
        fixture.replay(&Record::WalChanged(WalChange::Set(WAL, Some(wal))));
        Self {
            fixture,
            manager: WalManager::new(BrokerId(1), WalSettings::default(), WAL.writer),
            is_serving,
            injected: Vec::new(),
            commands: Vec::new(),
            commits: Vec::new(),
            is_refused: |_| false,
            most_concurrent_reads: 0,
            store_latency: Duration::ZERO,
        }
    }

    /// Executes steps until there are none. The controller accepts every commit, but the image stays as it is.
    fn run(&mut self) {
        // A rejected request is repeated forever.
        for _ in 0..200 {
            let replica = LocalReplica {
                leader_epoch: LeaderEpoch(0),
                is_serving: self.is_serving,
                log: self.fixture.log.view(),
            };
            let steps = self.manager.poll(WalContext {
                image: &self.fixture.image,
                replicas: &|_| Some(replica.clone()),
                is_store_verified: true,
                is_disk_full: false,
                now: self.fixture.now,
            });
            if steps.is_empty() {
                return;
            }
            let reads = steps
                .iter()
                .filter(|(_, step)| matches!(step, WalStep::Store(StoreRequest::Get { .. })));
            self.most_concurrent_reads = self.most_concurrent_reads.max(reads.count());
            for (ticket, step) in steps {
                if matches!(step, WalStep::Store(_)) {
                    self.fixture.now = self.fixture.now.after(self.store_latency);
                }
                let outcome = self.execute(step);
                self.manager.complete(ticket, outcome, self.fixture.now);
            }
        }
    }

    fn execute(&mut self, step: WalStep) -> Outcome {
        match step {
            WalStep::Store(request) if (self.is_refused)(&request) => Outcome::Refused("403".to_owned()),
            WalStep::Store(StoreRequest::Create { key, bytes }) => self.create(key, bytes),
            WalStep::Store(request) => self.fixture.execute(request),
            WalStep::Encode(job) => Outcome::Encoded(job.run()),
            WalStep::Commit(RemoteChange::Wal(request)) => {
                self.commits.push(request);
                Outcome::Done
            }
            WalStep::Commit(_) | WalStep::Restart(..) | WalStep::Prefetch(_) => Outcome::Done,
            WalStep::Log(_, _, command) => {
                self.is_serving |= matches!(command, LogCommand::Serve(_));
                self.commands.push(command);
                Outcome::Done
            }
        }
    }

    /// Only an active broker reports on its store.
    fn register(&mut self) {
        let registration = metadata::image::Broker {
            epoch: ids::BrokerEpoch(1),
            registered_at: MetadataOffset(1),
            incarnation: Default::default(),
            endpoints: Vec::new(),
            features: Default::default(),
            rack: None,
            directories: Vec::new(),
            cordoned: Vec::new(),
            fenced: false,
            in_controlled_shutdown: false,
            static_min_isr: None,
            has_object_store: true,
            is_ephemeral: false,
        };
        Arc::make_mut(&mut self.fixture.image)
            .brokers
            .insert(BrokerId(1), registration.into());
    }

    fn advance(&mut self, millis: u64) {
        self.fixture.now = self.fixture.now.after(Duration::from_millis(millis));
        self.run();
    }

    fn append(&mut self, offset: i64, size_bytes: u64) {
        self.manager.on_appended(&Appended {
            partition: PARTITION,
            leader_epoch: LeaderEpoch(0),
            offsets: Offset(offset)..Offset(offset + 1),
            size_bytes: size_bytes as u32,
            is_urgent: false,
        });
    }

    fn set_handover(&mut self, to: i32, stage: HandoverStage) {
        let handover = Handover {
            to: BrokerId(to),
            is_reassignment: false,
            stage,
        };
        let change = WalChange::Handovers(vec![(PARTITION, Some(handover))]);
        self.fixture.replay(&Record::WalChanged(change));
    }

    fn appends(&self) -> usize {
        let is_append = |command: &&LogCommand| matches!(command, LogCommand::Append(_));
        self.commands.iter().filter(is_append).count()
    }

    fn create(&mut self, key: String, bytes: Bytes) -> Outcome {
        if self.fixture.objects.contains_key(&key) {
            return Outcome::Exists;
        }
        let (takes_effect, outcome) = self
            .injected
            .pop_if(|_| key != PROBE)
            .unwrap_or((true, Outcome::Done));
        self.fixture.objects.extend(takes_effect.then_some((key, bytes)));
        outcome
    }
}

fn open_wal() -> Wal {
    Wal {
        broker: BrokerId(1),
        first_live: 0,
        closed_at: None,
        pending: Default::default(),
    }
}

/// Writes one record. Returns true if it is confirmed, and the size of the first WAL object.
fn write(prepare: impl FnOnce(&mut Broker)) -> (bool, usize) {
    let mut broker = Broker::new(diskless(1), open_wal());
    prepare(&mut broker);
    broker.append(0, BATCH_BYTES);
    broker.run();
    let is_confirmed = matches!(broker.commands[..], [LogCommand::Confirm(Offset(1))]);
    (is_confirmed, broker.fixture.objects[&wal_object(WAL, 0)].len())
}

/// slatedb/slatedb#766
#[test]
fn a_writer_is_not_fenced_by_its_own_write_whose_response_was_lost() {
    assert_eq!(
        write(|broker| broker.injected.push((true, Outcome::Failed))),
        (true, 190)
    );
}

/// apache/arrow-rs-object-store#852
#[test]
fn a_conflict_without_an_object_is_retried_and_a_seal_confirms_nothing() {
    assert_eq!(
        write(|broker| broker.injected.push((false, Outcome::Exists))),
        (true, 190)
    );
    assert_eq!(
        write(|broker| drop(broker.create(wal_object(WAL, 0), Bytes::new()))),
        (false, 0)
    );
}

#[test]
fn a_leadership_is_confirmed_only_if_the_wal_has_no_seal() {
    let is_confirmed = |is_sealed: bool| {
        let mut broker = Broker::new(diskless(0), open_wal());
        broker
            .fixture
            .objects
            .extend(is_sealed.then(|| (wal_object(WAL, 0), Bytes::new())));
        broker.manager.check_leadership(LeadershipCheck {
            partition: PARTITION,
            leader_epoch: LeaderEpoch(0),
            id: 5,
        });
        broker.run();
        matches!(broker.commands[..], [LogCommand::ConfirmLeadership(5)])
    };

    assert_eq!((is_confirmed(false), is_confirmed(true)), (true, false));
}

/// Returns a partition whose 20 records are each in a WAL object of their own.
fn written_to_wal() -> Fixture {
    let mut fixture = diskless(20);
    for offset in 0..20 {
        let offsets = Offset(offset)..Offset(offset + 1);
        let (batches, _) = fixture.log.view().read_verified(offsets.clone(), 1).unwrap();
        let slice = WalSlice {
            partition: PARTITION,
            leader_epoch: LeaderEpoch(0),
            epoch_start: Offset::ZERO,
            committed: Offset::ZERO..offsets.start,
            offsets,
            size_bytes: batches.len() as u32,
            crc: crc32c::crc32c(&batches),
        };
        let object = WalObject::new(vec![(slice, batches)]);
        fixture
            .objects
            .insert(wal_object(WAL, offset.unsigned_abs()), object.bytes);
    }
    fixture
}

fn closed_wal() -> Wal {
    Wal {
        closed_at: Some(MetadataOffset(2)),
        pending: [PARTITION].into_iter().collect(),
        ..open_wal()
    }
}

/// AutoMQ/automq#3412
#[test]
fn the_image_starts_a_takeover_that_reads_in_parallel_and_waits_for_no_timer() {
    let mut broker = Broker::new(written_to_wal(), closed_wal());

    broker.run();

    assert_eq!(
        (broker.is_serving, broker.appends(), broker.most_concurrent_reads),
        (true, 20, 20)
    );
    assert!(broker.fixture.objects[&wal_object(WAL, 20)].is_empty());
}

#[test]
fn a_takeover_names_an_object_that_the_store_rejects_and_lets_another_broker_try() {
    let mut broker = Broker::new(written_to_wal(), closed_wal());
    broker.is_refused =
        |request| matches!(request, StoreRequest::Get { key, .. } if *key == wal_object(WAL, 7));

    broker.run();

    let problem = &broker.manager.status().problems[&PARTITION];
    assert_eq!(
        *problem,
        format!("{} in the object store cannot be read: 403", wal_object(WAL, 7))
    );
    assert!(!broker.is_serving);
    broker.advance(1_000);
    let resignation = WalRequest::Leader(PARTITION, LeaderEpoch(0), LeaderRequest::Resign);
    assert!(broker.commits.contains(&resignation));
}

#[test]
fn a_prepared_takeover_reads_only_the_last_objects_and_writes_no_seal() {
    let position = |number| WalPosition { wal: WAL, number };
    let of_old_leader = Wal {
        broker: BrokerId(2),
        ..open_wal()
    };
    let mut broker = Broker::new(written_to_wal(), of_old_leader);
    broker.set_handover(1, HandoverStage::Flushed(position(18)));
    broker.run();
    assert!(broker.commits.contains(&WalRequest::Prepared(PARTITION)));
    assert_eq!(broker.fixture.gets, 18);

    broker
        .fixture
        .replay(&Record::WalChanged(WalChange::Set(WAL, Some(closed_wal()))));
    broker.set_handover(1, HandoverStage::Done(position(20)));
    broker.is_serving = false;
    broker.run();

    assert_eq!(
        (broker.is_serving, broker.appends(), broker.fixture.gets),
        (true, 20, 20)
    );
    assert!(!broker.fixture.objects.contains_key(&wal_object(WAL, 20)));
}

#[test]
fn a_leader_hands_over_once_its_last_records_are_confirmed_and_then_confirms_nothing() {
    let mut broker = Broker::new(diskless(3), open_wal());
    broker.append(0, BATCH_BYTES);
    broker.run();
    broker.append(1, BATCH_BYTES);
    broker.set_handover(2, HandoverStage::Prepared);
    broker.run();
    let end = LeaderRequest::HandOver(WalPosition { wal: WAL, number: 2 });
    assert_eq!(
        broker.commits.last(),
        Some(&WalRequest::Leader(PARTITION, LeaderEpoch(0), end))
    );

    broker.append(2, BATCH_BYTES);
    broker.manager.check_leadership(LeadershipCheck {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(0),
        id: 5,
    });
    broker.advance(500);

    assert!(matches!(
        broker.commands[..],
        [LogCommand::Confirm(Offset(1)), LogCommand::Confirm(Offset(2))]
    ));
    assert_eq!(broker.fixture.keys("wal/").len(), 2);
}

#[test]
fn only_a_producer_that_refills_its_window_at_once_gets_an_earlier_object() {
    let objects_after_100_ms = |batches: i64, size_bytes: u64, pause_ms: u64| {
        let mut broker = Broker::new(diskless(6), open_wal());
        broker.append(0, BATCH_BYTES);
        broker.run();
        broker.advance(pause_ms);
        (1..=batches).for_each(|offset| broker.append(offset, size_bytes));
        broker.run();
        broker.advance(100);
        broker.fixture.keys("wal/").len()
    };

    assert_eq!(objects_after_100_ms(5, 16_000, 0), 2);
    assert_eq!(objects_after_100_ms(4, 16_000, 0), 1);
    assert_eq!(objects_after_100_ms(5, 1_000, 0), 1);
    assert_eq!(objects_after_100_ms(5, 16_000, 60), 1);
}

#[test]
fn a_window_stays_in_one_object_after_an_upload_that_took_longer_than_the_interval() {
    let mut broker = Broker::new(diskless(6), open_wal());
    broker.run();
    broker.store_latency = Duration::from_millis(400);
    broker.append(0, BATCH_BYTES);
    broker.run();
    broker.store_latency = Duration::ZERO;

    for offset in 1..=5 {
        broker.append(offset, 16_000);
        broker.advance(1);
    }
    broker.advance(500);

    assert_eq!(broker.fixture.keys("wal/").len(), 2);
    assert!(matches!(broker.commands[..], [_, LogCommand::Confirm(Offset(6))]));
}

#[test]
fn a_broker_reports_a_failing_store_if_it_cannot_list_or_its_uploads_are_rejected() {
    let last_report = |is_refused| {
        let mut broker = Broker::new(diskless(1), open_wal());
        broker.register();
        broker.is_refused = is_refused;
        broker.append(0, BATCH_BYTES);
        broker.run();
        broker.advance(11_000);
        broker.commits.iter().rev().find_map(|request| match request {
            WalRequest::Report(report) => Some(report.is_working),
            _ => None,
        })
    };

    assert_eq!(last_report(|_| false), Some(true));
    assert_eq!(
        last_report(|request| matches!(request, StoreRequest::ListSizes { .. })),
        Some(false)
    );
    assert_eq!(last_report(|request| request.size_bytes() > 100), Some(false));
}

#[test]
fn a_partition_whose_upload_is_stuck_resigns_unless_it_has_most_of_the_unflushed_bytes() {
    let resigns_after = |copied_records, seconds| {
        let mut broker = Broker::new(diskless(copied_records), open_wal());
        broker.fixture.run(5);
        broker.fixture.append(40 - copied_records);
        let settings = WalSettings {
            flush_bytes: BATCH_BYTES,
            unflushed_bytes_max: 60 * BATCH_BYTES,
            ..WalSettings::default()
        };
        broker.manager = WalManager::new(BrokerId(1), settings, WAL.writer);
        for offset in 0..40 {
            broker.append(offset, BATCH_BYTES);
        }
        for _ in 0..seconds {
            broker.advance(1_000);
        }
        let resignation = WalRequest::Leader(PARTITION, LeaderEpoch(0), LeaderRequest::Resign);
        broker.commits.contains(&resignation)
    };

    assert!(!resigns_after(36, 15));
    assert!(resigns_after(36, 30));
    assert!(!resigns_after(0, 30));
}
