//! Fetches from the leaders of partitions, one turn with each at a time, and gives records as they come. No leader is waited
//! for while another has something.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use host::{Clock as _, OsClock};
use ids::Moment;
use tokio::time::{sleep, timeout};
use wire::ErrorCode;
use wire::batch::Batch;
use wire::messages::fetch::{FetchPartition, FetchTopic};
use wire::messages::{FetchRequest, FetchResponse};

use super::aborted::Aborted;
use super::args::ConsumeArgs;
use super::patience::Patience;
use super::record::{Fetched, Record, records_of};
use super::track::Track;
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::client::Client;
use crate::cluster::offsets::{self, Isolation, Place, Span, Told};
use crate::cluster::refusal::refuse;
use crate::cluster::shortage::no_leader;
use crate::cluster::{Cluster, Topic};
use crate::outcome::Failure;
use crate::terminal::tell;

/// How long a broker may wait for something to give.
const WAIT_MS: i32 = 500;

/// After how long a leader is silent, and others are asked whether it still leads.
const SILENT_AFTER: Duration = Duration::from_millis(1500);

/// How much one partition, and one answer, may give at once.
const PARTITION_BYTES: i32 = 1 << 20;
const ANSWER_BYTES: i32 = 50 << 20;

/// What a leader is asked in one turn.
#[derive(Default)]
struct Asked {
    /// How long it was waited for; not while records were printed, which may take any time.
    waited: Duration,
    /// What these partitions hold.
    spans: Vec<i32>,
    /// For the records of these, from these offsets.
    records: BTreeMap<i32, i64>,
}

type Answered = Result<(Client, Told<Span>, FetchResponse), Failure>;

/// Reads partitions of one topic.
pub struct Reader {
    cluster: Cluster,
    topic: Topic,
    start: Place,
    stops_at_end: bool,
    isolation: Isolation,
    tracks: BTreeMap<i32, Track>,
    /// By leader.
    asked: BTreeMap<i32, Asked>,
    turns: FuturesUnordered<LocalBoxFuture<'static, (i32, Answered)>>,
    /// Batches that were fetched and are not read to their end, with their partitions.
    unread: VecDeque<(i32, Result<Fetched, String>)>,
    /// All damage that was met, also in partitions that others read now.
    damage: Vec<String>,
    clock: OsClock,
    /// When leaders were last looked up.
    looked_up: Moment,
    again: Again,
    patience: Rc<Patience>,
}

impl Reader {
    /// Of this topic, from where and how far the options say.
    pub fn new(cluster: Cluster, topic: Topic, args: &ConsumeArgs, patience: Rc<Patience>) -> Self {
        Self {
            cluster,
            topic,
            start: args.start(),
            stops_at_end: args.exit_at_end,
            isolation: args.isolation,
            tracks: BTreeMap::new(),
            asked: BTreeMap::new(),
            turns: FuturesUnordered::new(),
            unread: VecDeque::new(),
            damage: Vec::new(),
            clock: OsClock::new(),
            looked_up: Moment::default(),
            again: Again::every(PAUSE),
            patience,
        }
    }

    /// From now on these partitions, from these offsets; where none is given, from where the options say.
    pub fn read_from(&mut self, partitions: &[i32], committed: &BTreeMap<i32, i64>) {
        let track = |one: &i32| Track::new(committed.get(one).copied(), self.start, self.stops_at_end);
        self.tracks = partitions.iter().map(|one| (*one, track(one))).collect();
        self.unread.clear();
        self.asked.clear();
        // The connections go with the questions on them.
        self.turns.clear();
    }

    /// The offsets that are read next, as far as they may be committed: a typing error must not become a group's place.
    pub fn positions(&self) -> impl Iterator<Item = (i32, i64)> {
        let known = self.tracks.iter().filter(|(_, track)| track.is_confirmed);
        known.filter_map(|(partition, track)| Some((*partition, track.position?)))
    }

    /// Whether something is left of the last answer.
    pub fn has_unread(&self) -> bool {
        !self.unread.is_empty()
    }

    /// Whether nothing more is to be read, or can be.
    pub fn is_at_end(&self) -> bool {
        let is_done = |track: &Track| track.is_damaged || self.stops_at_end && track.is_at_end();
        // A member without partitions may get some.
        (self.stops_at_end || !self.tracks.is_empty()) && self.tracks.values().all(is_done)
    }

    /// Whether everything could be read.
    ///
    /// # Errors
    /// With what is damaged.
    pub fn expect_sound(&self) -> Result<(), Failure> {
        match self.damage.is_empty() {
            true => Ok(()),
            false => Err(Failure::Refused(self.damage.join("\n"))),
        }
    }

    /// The next records, of one partition; none where none came for a moment.
    ///
    /// # Errors
    /// When the topic is gone, or a leader refuses for good.
    pub async fn next(&mut self) -> Result<Vec<Record>, Failure> {
        if self.unread.is_empty() {
            self.mind_trouble().await?;
            self.ask_idle_leaders();
            let began = self.clock.now();
            let turn = timeout(PAUSE, self.turns.next()).await;
            let waited = self.clock.now().since(began);
            self.asked.values_mut().for_each(|asked| asked.waited += waited);
            match turn {
                Ok(Some((leader, answered))) => self.take_in(leader, answered)?,
                Ok(None) => sleep(PAUSE).await,
                Err(_) => {}
            }
        }
        Ok(self.read_on())
    }

    /// Says what is waited for, and meanwhile looks now and then who leads.
    async fn mind_trouble(&mut self) -> Result<(), Failure> {
        let trouble = |(partition, track): (&i32, &Track)| {
            let silent = || {
                let leader = self.topic.leader(*partition)?;
                let is_silent = SILENT_AFTER < self.asked.get(&leader)?.waited;
                is_silent.then(|| {
                    format!(
                        "broker {leader}, which leads {}-{partition}, is silent",
                        self.topic.name
                    )
                })
            };
            track.trouble.clone().or_else(silent)
        };
        let why = self.tracks.iter().find_map(trouble);
        let held =
            |(partition, track): (&i32, &Track)| Some(held(&self.topic.name, *partition, track.held_from?));
        self.patience
            .is_busy_with(why.clone().or_else(|| self.tracks.iter().find_map(held)));
        let Some(why) = why else {
            self.again.is_well();
            return Ok(());
        };
        self.again.still(&why);
        if self.clock.now().since(self.looked_up) < PAUSE {
            return Ok(());
        }
        match self.cluster.topic(&self.topic.name).await {
            Ok(topic) => self.follow(topic),
            Err(failure) if failure.is_passing() => {}
            Err(failure) => return Err(failure),
        }
        self.looked_up = self.clock.now();
        self.tracks.values_mut().for_each(|track| track.rests = false);
        Ok(())
    }

    fn follow(&mut self, topic: Topic) {
        if topic.id != self.topic.id {
            tell(&format!(
                "{} was deleted and made anew; going on at its beginning",
                topic.name
            ));
            let partitions: Vec<i32> = self
                .tracks
                .keys()
                .copied()
                .filter(|one| topic.leaders.contains_key(one))
                .collect();
            self.start = Place::Beginning;
            self.read_from(&partitions, &BTreeMap::new());
        }
        self.topic = topic;
    }

    fn ask_idle_leaders(&mut self) {
        let mut by_leader: BTreeMap<i32, Asked> = BTreeMap::new();
        for (partition, track) in self
            .tracks
            .iter_mut()
            .filter(|(_, track)| !track.rests && !track.is_damaged)
        {
            match (
                self.topic.leader(*partition),
                track.position.filter(|_| !track.needs_span),
            ) {
                (None, _) => track.put_off(no_leader(&self.topic.name, *partition)),
                (Some(leader), _) if self.asked.contains_key(&leader) => {}
                (Some(leader), None) => by_leader.entry(leader).or_default().spans.push(*partition),
                (Some(leader), Some(offset)) => drop(
                    by_leader
                        .entry(leader)
                        .or_default()
                        .records
                        .insert(*partition, offset),
                ),
            }
        }
        for (leader, asked) in by_leader {
            let (client, name, start) = (self.cluster.take(leader), self.topic.name.clone(), self.start);
            let (unknown, isolation) = (asked.spans.clone(), self.isolation);
            let question = question(&self.topic, &asked.records, isolation);
            let turn = async move {
                let mut client = client.await?;
                let spans = offsets::spans(&mut client, &name, &unknown, start, isolation).await?;
                let fetched = match question {
                    Some(question) => client.ask(17, &question).await?.1,
                    None => FetchResponse::default(),
                };
                Ok((client, spans, fetched))
            };
            self.turns.push(Box::pin(async move { (leader, turn.await) }));
            self.asked.insert(leader, asked);
        }
    }

    fn take_in(&mut self, leader: i32, answered: Answered) -> Result<(), Failure> {
        let mut asked = self.asked.remove(&leader).unwrap_or_default();
        // While it was silent another may have taken its place.
        asked.spans.retain(|one| self.tracks[one].needs_span);
        asked
            .records
            .retain(|one, offset| self.tracks[one].position == Some(*offset) && !self.tracks[one].is_damaged);
        let why = match answered {
            Ok((client, mut spans, fetched)) if !fetched.error_code.is_error() => {
                self.cluster.give_back(leader, client);
                spans.retain(|one, _| self.tracks[one].needs_span);
                self.locate(spans)?;
                return self.keep(&fetched, &asked.records);
            }
            Ok((_, _, fetched)) => format!(
                "{}: {}; `millrace status` shows more",
                self.topic.name, fetched.error_code
            ),
            Err(failure) if failure.is_passing() => failure.to_string(),
            Err(failure) => return Err(failure),
        };
        for partition in asked.spans.iter().chain(asked.records.keys()) {
            self.track(*partition).put_off(why.clone());
        }
        Ok(())
    }

    fn track(&mut self, partition: i32) -> &mut Track {
        self.tracks
            .get_mut(&partition)
            .expect("only what is read is asked for")
    }

    fn locate(&mut self, spans: Told<Span>) -> Result<(), Failure> {
        let (start, name) = (self.start, self.topic.name.clone());
        let mut surprises = Vec::new();
        for (partition, span) in spans {
            if let Ok(span) = &span
                && self.stops_at_end
                && span.readable_end < span.end
            {
                surprises.push(held(&name, partition, span.readable_end));
            }
            let track = self.track(partition);
            match span {
                Ok(span) => surprises.extend(
                    track
                        .locate(span, start)
                        .map(|what| format!("{name}-{partition}: {what}")),
                ),
                Err(why) => track.put_off(why),
            }
        }
        if let Place::At(offset) = start
            && self.tracks.values().all(|track| track.is_too_short)
        {
            let end = self
                .tracks
                .values()
                .filter_map(|track| track.end)
                .max()
                .unwrap_or(0);
            return Err(Failure::Refused(format!(
                "{name}: there is no offset {offset}, the end is at {end}; --offset end waits there, --offset -10 shows the last ten"
            )));
        }
        surprises.iter().for_each(|line| tell(line));
        Ok(())
    }

    fn keep(&mut self, fetched: &FetchResponse, asked: &BTreeMap<i32, i64>) -> Result<(), Failure> {
        let all = || fetched.responses.iter().flat_map(|topic| &topic.partitions);
        let first = all().position(|data| data.records.bytes().is_some_and(|bytes| !bytes.is_empty()));
        for (place, data) in all().enumerate() {
            let partition = data.partition_index;
            let Some((offset, track)) = asked.get(&partition).zip(self.tracks.get_mut(&partition)) else {
                continue;
            };
            let what = || format!("{}-{partition}", self.topic.name);
            (track.trouble, track.rests) = (None, false);
            match data.error_code {
                ErrorCode::NONE => {
                    let batches = track.batches(data, *offset, first == Some(place));
                    let mut aborted = Aborted::of(data);
                    let mut judged = |batch: Batch| Fetched {
                        is_aborted: aborted.covers(&batch.header),
                        batch,
                    };
                    self.unread.extend(
                        batches
                            .into_iter()
                            .map(|batch| (partition, batch.map(&mut judged))),
                    );
                    let is_held = self.isolation == Isolation::ReadCommitted
                        && (0..data.high_watermark).contains(&data.last_stable_offset);
                    track.held_from = is_held.then_some(data.last_stable_offset);
                }
                ErrorCode::OFFSET_OUT_OF_RANGE => track.needs_span = true,
                code @ ErrorCode::CORRUPT_MESSAGE => {
                    self.unread.push_back((partition, Err(code.to_string())))
                }
                code if code.is_retriable() => {
                    track.put_off(format!("{}: {code}; `millrace status` shows more", what()))
                }
                code => refuse(code, None, &what())?,
            }
        }
        Ok(())
    }

    /// The next records of what was fetched. Nothing is waited for in here: records that were counted as read are given in
    /// any case.
    fn read_on(&mut self) -> Vec<Record> {
        let mut records = Vec::new();
        while records.is_empty()
            && let Some((partition, batch)) = self.unread.pop_front()
        {
            let position = self.track(partition).position.unwrap_or(0);
            let read = batch.and_then(|batch| {
                let reached = records_of(&self.topic.name, partition, &batch, position, &mut records);
                Ok((reached.map_err(|error| error.to_string())?, batch))
            });
            match read {
                Ok((reached, fetched)) => {
                    self.track(partition).position = Some(reached);
                    if reached <= fetched.batch.header.last_offset() {
                        self.unread.push_front((partition, Ok(fetched)));
                    }
                }
                Err(why) => {
                    records.clear();
                    self.give_up(partition, position, &why);
                }
            }
        }
        records
    }

    fn give_up(&mut self, partition: i32, position: i64, why: &str) {
        let what = format!("{}-{partition} is damaged at offset {position}", self.topic.name);
        tell(&format!("{what}, and is read no further: {why}"));
        self.damage.push(format!(
            "{what}; `millrace log dump` shows where the next batch begins, --offset goes on there"
        ));
        self.track(partition).is_damaged = true;
        self.unread.retain(|(of, _)| *of != partition);
    }
}

fn held(topic: &str, partition: i32, offset: i64) -> String {
    format!(
        "{topic}-{partition}: an open transaction holds back offset {offset} and all behind it; `millrace transaction list` \
         shows it, --isolation read_uncommitted reads on"
    )
}

fn question(topic: &Topic, offsets: &BTreeMap<i32, i64>, isolation: Isolation) -> Option<FetchRequest> {
    let partition = |(index, offset): (&i32, &i64)| FetchPartition {
        partition: *index,
        fetch_offset: *offset,
        partition_max_bytes: PARTITION_BYTES,
        ..Default::default()
    };
    (!offsets.is_empty()).then(|| FetchRequest {
        max_wait_ms: WAIT_MS,
        min_bytes: 1,
        max_bytes: ANSWER_BYTES,
        isolation_level: isolation.number(),
        topics: vec![FetchTopic {
            topic: topic.name.clone(),
            topic_id: topic.id,
            partitions: offsets.iter().map(partition).collect(),
        }],
        ..Default::default()
    })
}
