//! A broker with one tiered or diskless partition, which executes every step at once.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use host::{SeededEntropy, SimDisk, WallMs};
use ids::{BrokerId, DirectoryId, LeaderEpoch, Moment, Offset, PartitionId, PartitionIndex, TopicId, Uuid};
use local_log::{AppendOrigin, LeaderAppendParams, Log, LogConfig, LogHost, RemoteTier};
use metadata::image::{Image, Partition};
use metadata::record::{ConfigResource, PartitionCreated, Record};
use metadata::remote_log::{DISKLESS_ENABLE, PackPosition, REMOTE_STORAGE_ENABLE, RemoteChange, RemoteLog};
use metadata::rollback::Rollback;
use metadata::wal::{WalChange, WalRequest};
use remote_log::*;
use wire::batch::{Batch, BatchBuilder};
use wire::codec::Codec;

pub const PARTITION: PartitionId = PartitionId {
    topic: TopicId(Uuid(77)),
    index: PartitionIndex(0),
};
pub const BATCH_BYTES: u64 = 100;
const SECOND: Duration = Duration::from_secs(1);

/// A local segment has 8 batches, a remote segment 4, and a chunk 1.
pub fn settings() -> RemoteSettings {
    RemoteSettings {
        task_interval: SECOND,
        delete_delay: 5 * SECOND,
        segment_bytes: 400,
        chunk_bytes: 100,
        page_segments: 3,
        download_bytes_min: 100,
        download_bytes_max: 400,
        packs: PackSettings {
            item_bytes_max: 300,
            linger: Duration::ZERO,
            ..PackSettings::new(60 * SECOND)
        },
        ..RemoteSettings::default()
    }
}

pub struct Fixture {
    pub image: Arc<Image>,
    pub log: Log,
    pub objects: BTreeMap<String, Bytes>,
    pub policy: TopicPolicy,
    pub cache: RemoteCache,
    pub task: LeaderTask,
    pub collector: Collector,
    pub cluster: ClusterName,
    pub now: Moment,
    /// Uploads of segments take effect, but their responses are lost.
    pub loses_copy_responses: bool,
    /// If set, a pointer is not committed, and the leader gets this outcome.
    pub commit_outcome: Option<Outcome>,
    /// The objects that the store does not delete, and the prefixes that it does not list.
    pub protected: BTreeSet<String>,
    pub commits: Vec<RemoteChange>,
    pub packs: Option<Result<Arc<PackCatalog>, UnreadableObject>>,
    /// False for a leader that must first restart its log from the remote log.
    pub is_serving: bool,
    pub copies: usize,
    pub gets: usize,
    pub most_keys_in_a_request: usize,
    random: u64,
}

impl Fixture {
    /// Creates a partition with this many records. The timestamp of each is its offset.
    pub fn new(records: i64) -> Self {
        let host = LogHost {
            disk: Arc::new(SimDisk::new()),
            entropy: Arc::new(SeededEntropy::new(1)),
        };
        let config = LogConfig {
            segment_bytes: 800,
            retention_ms: None,
            ..LogConfig::default()
        };
        let mut fixture = Self {
            image: Arc::default(),
            log: Log::create(
                &host,
                "/logs/orders-0".as_ref(),
                config,
                PARTITION.topic,
                WallMs(0),
            )
            .unwrap(),
            objects: BTreeMap::new(),
            policy: TopicPolicy {
                copy_lag: Some(Default::default()),
                ..TopicPolicy::default()
            },
            cache: RemoteCache::new(settings()),
            task: LeaderTask::new(LeaderEpoch(0), settings(), Moment::START),
            collector: Collector::new(BrokerId(1), settings()),
            cluster: ClusterName {
                cluster_id: "cluster".into(),
                founding_id: "first".into(),
            },
            now: Moment::START,
            loses_copy_responses: false,
            commit_outcome: None,
            protected: BTreeSet::new(),
            commits: Vec::new(),
            packs: None,
            is_serving: true,
            copies: 0,
            gets: 0,
            most_keys_in_a_request: 0,
            random: 0,
        };
        topic_records().iter().for_each(|record| fixture.replay(record));
        fixture.append(records);
        fixture
    }

    pub fn append(&mut self, records: i64) {
        for _ in 0..records {
            let mut builder = BatchBuilder::new(Codec::None);
            builder.append(self.log.log_end().0, None, Some(&[7; 32]), &[]);
            let params = LeaderAppendParams {
                leader_epoch: LeaderEpoch(0),
                now: WallMs(0),
                origin: AppendOrigin::Client,
            };
            self.log
                .append_as_leader(None, &Batch::parse(&builder.build()).unwrap(), params)
                .unwrap();
        }
        self.log.publish(self.log.log_end(), self.log.log_end());
    }

    pub fn replay(&mut self, record: &Record) {
        Arc::make_mut(&mut self.image).replay(record).unwrap();
    }

    pub fn pointer(&self) -> RemoteLog {
        self.image.remote.log(PARTITION)
    }

    pub fn keys(&self, containing: &str) -> Vec<String> {
        self.objects
            .keys()
            .filter(|key| key.contains(containing))
            .cloned()
            .collect()
    }

    /// Starts all machines again, as on a new leader.
    pub fn restart(&mut self) {
        self.task = LeaderTask::new(LeaderEpoch(0), settings(), self.now);
        (self.cache, self.collector) = (
            RemoteCache::new(settings()),
            Collector::new(BrokerId(1), settings()),
        );
    }

    pub fn roll_back_to(&mut self, backup: Arc<Image>) {
        let (offset, raised_to) = (backup.next_offset, self.image.counters().raised(0).unwrap());
        self.image = backup;
        self.replay(&Record::EpochsRaised {
            to: raised_to,
            distrusted: Vec::new(),
        });
        self.replay(&Record::RollbackSet(Some(Rollback {
            offset,
            raised_to,
            is_accepted: true,
            may_share_epochs: false,
            min_isr_changed: false,
            is_retention_paused: false,
        })));
        self.restart();
    }

    /// Rolls the metadata back, and gives the leader an empty disk.
    pub fn restore(&mut self, backup: Arc<Image>) {
        self.log = Self::new(0).log;
        self.is_serving = false;
        self.roll_back_to(backup);
    }

    pub fn run(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.now = self.now.after(SECOND);
            while self.step_collector() {}
            while self.image.partition(PARTITION).is_some() && (self.step_leader() | self.download()) {}
        }
    }

    /// Deletes the copied segments that are not among the newest `bytes`.
    pub fn keep_locally(&mut self, bytes: u64) {
        let remote = remote_tier(
            &self.image,
            PARTITION,
            BrokerId(1),
            RemoteTier {
                local_retention_bytes: Some(bytes),
                ..RemoteTier::default()
            },
        );
        self.log.update_config(LogConfig {
            remote,
            ..self.log.config().clone()
        });
        self.log.delete_old_segments(WallMs(0)).unwrap();
    }

    pub fn reader(&mut self) -> RemoteReader<'_> {
        RemoteReader::new(&mut self.cache, &self.image, PARTITION, self.now)
    }

    pub fn lookup<T>(
        &mut self,
        lookup: impl Fn(&mut RemoteReader<'_>) -> Result<T, RemoteError>,
    ) -> Result<T, RemoteError> {
        loop {
            let result = lookup(&mut self.reader());
            if !self.download() || result.is_ok() {
                return result;
            }
        }
    }

    pub fn read(&mut self, offset: i64) -> Result<RemoteBatches, RemoteError> {
        match self.lookup(|reader| reader.read(Offset(offset), 1))? {
            RemoteRead::Batches(batches) => Ok(batches),
            other => panic!("no batch at offset {offset}: {other:?}"),
        }
    }

    /// Checks that the remote log has exactly these offsets, and that the store has no other segment or manifest.
    pub fn assert_stored(&mut self, start: i64, end: i64) {
        assert_eq!((self.pointer().start.0, self.pointer().end.0), (start, end));
        self.cache = RemoteCache::new(settings());
        for offset in start..end {
            assert_eq!(
                self.read(offset)
                    .unwrap()
                    .buffer
                    .headers()
                    .next()
                    .unwrap()
                    .1
                    .base_offset,
                offset
            );
        }
        assert_eq!(
            (self.keys(".segment").len() as i64, self.keys(".manifest").len()),
            ((end - start) / 4, usize::from(start < end))
        );
    }

    pub fn download(&mut self) -> bool {
        let downloads = self.cache.take_downloads();
        for download in &downloads {
            let outcome = self.execute(download.request());
            self.cache.complete(download.clone().verify(outcome), self.now);
        }
        !downloads.is_empty()
    }

    /// Returns false if the leader waits or backs off.
    pub fn step_leader(&mut self) -> bool {
        self.random += 100;
        let step = self.task.next_step(&mut LeaderContext {
            partition: PARTITION,
            image: &self.image,
            policy: self.policy,
            local: LocalLog::from(&self.log.view()),
            is_serving: self.is_serving,
            is_store_verified: self.collector.is_store_verified(&self.image),
            packs: self.packs.clone(),
            cache: &mut self.cache,
            now: self.now,
            wall_ms: 1000,
            random: self.random,
        });
        let outcome = match step {
            LeaderStep::Wait(_) => return false,
            LeaderStep::Inspect(from) => Outcome::Inspected(self.log.view().tail(from).unwrap()),
            LeaderStep::Copy(job) => self.copy(job),
            LeaderStep::Read(job) => {
                Outcome::Excerpt(self.log.view().excerpt(job.from, job.max_bytes).unwrap().unwrap())
            }
            LeaderStep::Pack(item) => Outcome::Packed(self.pack(item)),
            LeaderStep::Store(request) => self.execute(request),
            LeaderStep::Commit(change) => {
                self.commits.push(change);
                self.commit_outcome.clone().unwrap_or_else(|| self.commit(change))
            }
            LeaderStep::ReadProducers(offset) => {
                Outcome::Read(self.log.view().producer_snapshot_at(offset).unwrap())
            }
            LeaderStep::Roll => {
                self.log.roll_for_flush(WallMs(0)).unwrap();
                Outcome::Done
            }
            LeaderStep::Restart(point) => {
                self.keep_locally(u64::MAX);
                let _ = self.log.restart_from_remote(&point).unwrap();
                self.is_serving = true;
                Outcome::Done
            }
            other => panic!("the local log needs no repair: {other:?}"),
        };
        let continues = outcome != Outcome::Failed;
        self.task.complete(outcome, self.now);
        continues
    }

    fn copy(&mut self, job: format::CopyJob) -> Outcome {
        let (parts, mut segment) =
            job.encode(self.log.view().excerpt(job.from, job.max_bytes).unwrap().unwrap());
        if job.is_packed {
            segment = segment.packed_at(self.pack(job.pack_item(parts)))
        } else {
            drop(self.execute(StoreRequest::Put {
                key: job.key(),
                parts,
            }))
        }
        self.copies += 1;
        if self.loses_copy_responses {
            Outcome::Failed
        } else {
            Outcome::Copied(segment)
        }
    }

    fn pack(&mut self, item: format::PackItem) -> PackPosition {
        let mut queue = PackQueue::new(settings());
        queue.push(item, (), self.now);
        let (request, senders) = queue.take_due(self.now, || self.random).unwrap();
        self.execute(request);
        senders[0].1
    }

    fn step_collector(&mut self) -> bool {
        let outcome = match self.collector.next_step(&CollectorContext {
            image: &self.image,
            cluster: &self.cluster,
            now: self.now,
            random: 1,
        }) {
            CollectorStep::Wait(_) => return false,
            CollectorStep::Store(request) => self.execute(request),
            CollectorStep::CopyMetadata { key, .. } => self.execute(StoreRequest::Put {
                key,
                parts: Vec::new(),
            }),
            CollectorStep::Commit(change) => self.commit(change),
        };
        self.collector.complete(outcome, self.now);
        true
    }

    pub fn commit(&mut self, change: RemoteChange) -> Outcome {
        let version = self.image.next_offset;
        self.replay(&match change {
            RemoteChange::Log { log, .. } if log.version != self.pointer().version => {
                return Outcome::Rejected;
            }
            RemoteChange::Log { log, .. } => {
                Record::RemoteLogsChanged(vec![(PARTITION, Some(RemoteLog { version, ..log }))])
            }
            RemoteChange::Store(store) => Record::ObjectStoreSet(Some(store)),
            RemoteChange::Wal(WalRequest::RaisePackCutoff(cutoff)) => {
                Record::WalChanged(WalChange::PackCutoff(cutoff.min(self.image.max_pack_cutoff())))
            }
            RemoteChange::Wal(request) => panic!("the fixture has no WAL: {request:?}"),
        });
        Outcome::Done
    }

    pub fn execute(&mut self, request: StoreRequest) -> Outcome {
        match request {
            StoreRequest::Put { key, parts } => assert!(
                self.objects.insert(key, parts.concat().into()).is_none(),
                "a key is used once"
            ),
            StoreRequest::Create { key, bytes } => {
                self.objects.entry(key).or_insert(bytes);
            }
            StoreRequest::Get { key, range } => {
                self.gets += 1;
                return Outcome::Read(
                    self.objects.get(&key).map(|object| {
                        object.slice(range.start as usize..object.len().min(range.end as usize))
                    }),
                );
            }
            StoreRequest::List { prefix, .. } if self.protected.contains(&prefix) => {
                return Outcome::Refused("403".into());
            }
            StoreRequest::List { prefix, after, limit } => {
                self.most_keys_in_a_request = self.most_keys_in_a_request.max(limit);
                let later = self
                    .objects
                    .range((Bound::Excluded(after.unwrap_or(prefix.clone())), Bound::Unbounded));
                return Outcome::Listed(
                    later
                        .map(|(key, _)| key.clone())
                        .take_while(|key| key.starts_with(&prefix))
                        .take(limit)
                        .collect(),
                );
            }
            StoreRequest::ListSizes { prefix, after, limit } => {
                let Outcome::Listed(keys) = self.execute(StoreRequest::List { prefix, after, limit }) else {
                    unreachable!()
                };
                return Outcome::ListedSizes(
                    keys.into_iter()
                        .map(|key| (key.clone(), self.objects[&key].len() as u64))
                        .collect(),
                );
            }
            StoreRequest::ListFolders { prefix } => {
                let mut names: Vec<_> = self
                    .objects
                    .keys()
                    .filter_map(|key| key.strip_prefix(&prefix)?.split('/').next())
                    .collect();
                names.dedup();
                return Outcome::Listed(names.into_iter().map(str::to_owned).collect());
            }
            StoreRequest::Delete { keys } => {
                self.most_keys_in_a_request = self.most_keys_in_a_request.max(keys.len());
                let (left, deleted): (Vec<_>, _) =
                    keys.into_iter().partition(|key| self.protected.contains(key));
                deleted.iter().for_each(|key| drop(self.objects.remove(key)));
                if !left.is_empty() {
                    return Outcome::Undeleted(left.iter().map(|key| denied(key)).collect());
                }
            }
        }
        Outcome::Done
    }
}

pub fn denied(key: &str) -> UndeletedObject {
    UndeletedObject {
        key: key.to_owned(),
        reason: "403".into(),
        is_transient: false,
    }
}

fn topic_records() -> [Record; 3] {
    let state = Partition {
        replicas: vec![BrokerId(1)],
        directories: vec![DirectoryId::UNASSIGNED],
        isr: vec![BrokerId(1)],
        elr: Vec::new(),
        last_known_leader: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        leader: Some(BrokerId(1)),
        recovery: Default::default(),
        leader_epoch: LeaderEpoch(0),
        epoch: Default::default(),
        last_known_elr: Vec::new(),
        last_unclean_epoch: None,
        retained_min_isr: None,
    };
    [
        Record::TopicCreated {
            topic: PARTITION.topic,
            name: "orders".into(),
        },
        Record::PartitionCreated(PartitionCreated {
            partition: PARTITION,
            state,
        }),
        Record::ConfigChanged {
            resource: ConfigResource::Topic("orders".into()),
            key: REMOTE_STORAGE_ENABLE.into(),
            value: Some("true".into()),
        },
    ]
}

/// Returns a partition whose offsets below 80 are committed to the store. The active segment has offset 80.
pub fn copied() -> Fixture {
    let mut fixture = Fixture::new(81);
    fixture.run(30);
    fixture
}

/// Returns a diskless partition with this many records in its local log.
pub fn diskless(records: i64) -> Fixture {
    let mut fixture = Fixture::new(records);
    fixture.replay(&Record::FeatureLevelSet {
        name: "millrace.version".into(),
        level: 6,
    });
    fixture.replay(&Record::ConfigChanged {
        resource: ConfigResource::Topic("orders".into()),
        key: DISKLESS_ENABLE.into(),
        value: Some("true".into()),
    });
    fixture
}
