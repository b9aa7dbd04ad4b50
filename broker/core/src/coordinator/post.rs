//! A coordinator's post: one partition of an internal topic under one leadership, from the first look into its log
//! until that leadership is over.
//!
//! ```text
//!  Posts::follow ─► Lead ─► Loading ── read, and committed up to there ──► Serving
//!                              └────── it cannot be read ────────────────► Broken
//! ```
//! A post serves only after everything in its log is read and committed: what a former leader acknowledged may lie above
//! the watermark that this one knows of. Until then it says so: an offset that was committed is never unknown (BC-005).
//! Must not: read a log, or know who waits for an answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId, ProducerId, TopicId};
use metadata::image::Image;

use super::kinds::{Effect, Request, Shard};
use super::place::Kind;
use crate::mutants::{self, Mutant};
use crate::offsets::LogFacts;
use crate::produce::{ProduceRefusal, WaitOutcome};
use crate::replica::{Serving, View};
use crate::shard::{Outcome, ReplyId, Stamp, Unwritten, WriteId};
use crate::transaction::{Marked, Version};
use crate::{group, transaction};

/// A pause of a coordinator's shell that is no accident of scheduling.
const PAUSE: Duration = Duration::from_millis(500);

/// Why a coordinator gives no answer (G-1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// Another broker coordinates this.
    Elsewhere,
    /// The log is being read.
    Loading,
    /// The log cannot be read.
    Broken,
}

/// One partition of an internal topic that this broker leads.
#[derive(Clone, Debug)]
pub struct Post {
    under: LeaderEpoch,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    Loading {
        /// What there was when it began.
        image: Arc<Image>,
        /// Topics that have gone since.
        gone: BTreeSet<TopicId>,
    },
    Broken,
    Serving(Shard),
}

impl Post {
    /// A post whose log is about to be read; these topics there are.
    #[must_use]
    pub fn new(under: LeaderEpoch, image: Arc<Image>) -> Self {
        let gone = BTreeSet::new();
        Self {
            under,
            stage: Stage::Loading { image, gone },
        }
    }

    /// Under which leadership.
    #[must_use]
    pub fn under(&self) -> LeaderEpoch {
        self.under
    }

    /// Its log is read and committed, or cannot be read. First of all, what was committed for topics that are no more is
    /// forgotten, and transactions that were decided are finished.
    #[must_use]
    pub fn loaded(&mut self, shard: Option<Shard>, at: Stamp) -> Vec<Effect> {
        let Stage::Loading { image, gone } = &self.stage else {
            return Vec::new();
        };
        let Some(mut shard) = shard else {
            self.stage = Stage::Broken;
            return Vec::new();
        };
        let effects = match &mut shard {
            Shard::Groups(shard) => {
                shard.identify_topics(image);
                shard.begin(at);
                let is_gone = |topic: &TopicId| gone.contains(topic) || !image.topics.contains_key(topic);
                let gone = shard.topics().into_iter().filter(is_gone).collect();
                of(shard.step(group::Event::TopicsDeleted(gone), at))
            }
            Shard::Transactions(shard) => {
                shard.supply(Version::finalized(image), None, || None);
                of(shard.begin(self.under, at))
            }
        };
        self.stage = Stage::Serving(shard);
        effects
    }

    /// Before it is asked, and before a tick: see [`transaction::Shard::supply`].
    pub fn supply(
        &mut self,
        image: &Image,
        request: Option<&Request>,
        new_id: impl FnOnce() -> Option<ProducerId>,
    ) {
        let request = request.and_then(|request| match request {
            Request::Transaction(request) => Some(request),
            Request::Group(_) => None,
        });
        if let Some(Shard::Transactions(shard)) = self.shard() {
            shard.supply(Version::finalized(image), request, new_id);
        }
    }

    /// A client asks.
    ///
    /// # Errors
    /// When it does not serve, or not that.
    pub fn asked(&mut self, to: ReplyId, request: Request, at: Stamp) -> Result<Vec<Effect>, Unanswered> {
        match (&mut self.stage, request) {
            (Stage::Serving(Shard::Groups(shard)), Request::Group(request)) => {
                Ok(of(shard.step(group::Event::Asked(to, request), at)))
            }
            (Stage::Serving(Shard::Transactions(shard)), Request::Transaction(request)) => {
                Ok(of(shard.step(transaction::Event::Asked(to, request), at)))
            }
            (Stage::Serving(_), _) => Err(Unanswered::Elsewhere),
            (Stage::Loading { .. }, _) => Err(Unanswered::Loading),
            (Stage::Broken, _) => Err(Unanswered::Broken),
        }
    }

    /// What became of a write of this leadership.
    #[must_use]
    pub fn written(&mut self, write: WriteId, outcome: Outcome, at: Stamp) -> Vec<Effect> {
        match self.shard() {
            Some(Shard::Groups(shard)) => of(shard.step(group::Event::Written(write, outcome), at)),
            Some(Shard::Transactions(shard)) => {
                of(shard.step(transaction::Event::Written(write, outcome), at))
            }
            None => Vec::new(),
        }
    }

    /// What became of markers that this leadership asked for.
    #[must_use]
    pub fn marked(&mut self, marked: Marked, at: Stamp) -> Vec<Effect> {
        match self.shard() {
            Some(Shard::Transactions(shard)) => of(shard.step(transaction::Event::Marked(marked), at)),
            _ => Vec::new(),
        }
    }

    /// These topics are no more.
    #[must_use]
    pub fn topics_deleted(&mut self, gone: &BTreeSet<TopicId>, at: Stamp) -> Vec<Effect> {
        match &mut self.stage {
            Stage::Serving(Shard::Groups(shard)) => {
                return of(shard.step(group::Event::TopicsDeleted(gone.clone()), at));
            }
            Stage::Loading { gone: held, .. } => held.extend(gone),
            Stage::Serving(Shard::Transactions(_)) | Stage::Broken => {}
        }
        Vec::new()
    }

    /// Time has passed, and nothing that came before waits.
    #[must_use]
    pub fn tick(&mut self, at: Stamp) -> Vec<Effect> {
        let is_due = self.is_due(at.now);
        match self.shard().filter(|_| is_due) {
            Some(Shard::Groups(shard)) => of(shard.step(group::Event::Tick, at)),
            Some(Shard::Transactions(shard)) => of(shard.step(transaction::Event::Tick, at)),
            None => Vec::new(),
        }
    }

    /// When [`Self::tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        match &self.stage {
            Stage::Serving(Shard::Groups(shard)) => shard.next_tick(),
            Stage::Serving(Shard::Transactions(shard)) => shard.next_tick(),
            Stage::Loading { .. } | Stage::Broken => None,
        }
    }

    /// Whether that is now.
    #[must_use]
    pub fn is_due(&self, now: Moment) -> bool {
        self.next_tick().is_some_and(|due| due <= now)
    }

    /// The shell did not run for so long: that time was no member's silence.
    pub fn excuse(&mut self, pause: Duration) {
        if let Some(Shard::Groups(shard)) = self.shard() {
            shard.excuse(pause);
        }
    }

    fn shard(&mut self) -> Option<&mut Shard> {
        match &mut self.stage {
            Stage::Serving(shard) => Some(shard),
            Stage::Loading { .. } | Stage::Broken => None,
        }
    }
}

fn of(effects: Vec<impl Into<Effect>>) -> Vec<Effect> {
    effects.into_iter().map(Into::into).collect()
}

/// How late a shell is that should have gone on at `expected`, if that is a pause to be excused.
#[must_use]
pub fn pause(expected: Moment, now: Moment) -> Option<Duration> {
    Some(now.since(expected)).filter(|late| PAUSE <= *late)
}

/// Whether this replica leads under this epoch, and not merely the image says so.
#[must_use]
pub fn leads(view: &View, under: LeaderEpoch) -> bool {
    view.leader_epoch == under && matches!(view.serving, Serving::Leader { .. })
}

/// Whether a part of a log is committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Committed {
    /// It is.
    Yes,
    /// Replicas lack it.
    NotYet,
    /// The leadership is over: only the next one will know.
    Never,
}

/// Whether everything below `end` is committed, which a leadership may say of its own log only. To be asked again
/// whenever the watermark or the role moves.
#[must_use]
pub fn committed(view: &View, under: LeaderEpoch, watermark: Offset, end: Offset) -> Committed {
    if !leads(view, under) {
        return Committed::Never;
    }
    if end <= watermark {
        Committed::Yes
    } else {
        Committed::NotYet
    }
}

/// Up to where the log of a post is read: to its end. Nothing comes behind it meanwhile, for only the leader appends, and
/// whoever would ask it to is what is being loaded.
#[must_use]
pub fn load_end(log: LogFacts) -> Offset {
    if mutants::is_selected(Mutant::OffsetsLoadedToWatermark) {
        return log.watermark.0;
    }
    log.end.0
}

/// What the end of its wait means to a write that is in the log: it counts as soon as it is committed, whoever still waits.
#[must_use]
pub fn outcome_of(wait: WaitOutcome) -> Outcome {
    match wait {
        WaitOutcome::Replicated => Outcome::Committed,
        _ => Outcome::Overdue,
    }
}

/// Why nothing was appended (G-2).
#[must_use]
pub fn unappended(why: ProduceRefusal) -> Unwritten {
    match why {
        ProduceRefusal::NotEnoughReplicas { .. } => Unwritten::Unavailable,
        ProduceRefusal::NotLeader { .. } | ProduceRefusal::LogOffline => Unwritten::Elsewhere,
    }
}

/// A post that this broker takes up, or gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PostChange {
    /// It does not lead the partition any longer, or under another epoch.
    Leave(PartitionId),
    /// It leads from now on.
    Lead(Kind, PartitionId, LeaderEpoch),
}

/// The posts that this broker has taken up.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Posts(BTreeMap<PartitionId, (Kind, LeaderEpoch)>);

impl Posts {
    /// What the image changes, in order. `leads` says whether the storage has taken up a leadership: one that is behind
    /// will be there with one of the next images.
    #[must_use]
    pub fn follow(
        &mut self,
        image: &Image,
        me: BrokerId,
        mut leads: impl FnMut(PartitionId, LeaderEpoch) -> bool,
    ) -> Vec<PostChange> {
        let mut now = BTreeMap::new();
        for (kind, topic) in Kind::ALL
            .into_iter()
            .filter_map(|kind| Some((kind, image.topic_by_name(kind.topic())?)))
        {
            for (index, partition) in &topic.partitions {
                if partition.leader == Some(me) {
                    let id = PartitionId {
                        topic: topic.id,
                        index: *index,
                    };
                    now.insert(id, (kind, partition.leader_epoch));
                }
            }
        }
        let mut changes = Vec::new();
        self.0.retain(|id, held| {
            let stays = now.get(id) == Some(held);
            if !stays {
                changes.push(PostChange::Leave(*id));
            }
            stays
        });
        for (id, (kind, epoch)) in now {
            if !self.0.contains_key(&id) && leads(id, epoch) {
                self.0.insert(id, (kind, epoch));
                changes.push(PostChange::Lead(kind, id, epoch));
            }
        }
        changes
    }
}
