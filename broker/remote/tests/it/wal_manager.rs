//! Failures of other systems that the writer and the takeover of a write-ahead log must not repeat.

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, MetadataOffset, Offset};
use metadata::record::Record;
use metadata::wal::{Wal, WalChange, WalId};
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

/// A broker whose clock never advances, so that nothing that it does can depend on a timer.
struct Broker {
    fixture: Fixture,
    manager: WalManager,
    is_serving: bool,
    /// The next writes to the WAL get these responses. `true` means that the write takes effect.
    injected: Vec<(bool, Outcome)>,
    commands: Vec<LogCommand>,
    most_concurrent_reads: usize,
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
            most_concurrent_reads: 0,
        }
    }

    /// Executes steps until there are none. The controller accepts every commit, but the image stays as it is.
    fn run(&mut self) {
        loop {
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
                let outcome = self.execute(step);
                self.manager.complete(ticket, outcome, self.fixture.now);
            }
        }
    }

    fn execute(&mut self, step: WalStep) -> Outcome {
        match step {
            WalStep::Store(StoreRequest::Create { key, bytes }) => self.create(key, bytes),
            WalStep::Store(request) => self.fixture.execute(request),
            WalStep::Encode(job) => Outcome::Encoded(job.run()),
            WalStep::Commit(_) | WalStep::Restart(..) => Outcome::Done,
            WalStep::Log(_, _, command) => {
                self.is_serving |= matches!(command, LogCommand::Serve(_));
                self.commands.push(command);
                Outcome::Done
            }
        }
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
    broker.manager.on_appended(&Appended {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(0),
        offsets: Offset(0)..Offset(1),
        size_bytes: BATCH_BYTES as u32,
        is_urgent: false,
    });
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

/// AutoMQ/automq#3412
#[test]
fn the_image_starts_a_takeover_that_reads_in_parallel_and_waits_for_no_timer() {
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
    let closed = Wal {
        closed_at: Some(MetadataOffset(2)),
        pending: [PARTITION].into_iter().collect(),
        ..open_wal()
    };
    let mut broker = Broker::new(fixture, closed);

    broker.run();

    let appends = broker
        .commands
        .iter()
        .filter(|command| matches!(command, LogCommand::Append(_)));
    assert_eq!(
        (broker.is_serving, appends.count(), broker.most_concurrent_reads),
        (true, 20, 20)
    );
    assert!(broker.fixture.objects[&wal_object(WAL, 20)].is_empty());
}
