//! The work on the object store that belongs to no partition: verifying its identity, keeping a copy of the metadata in
//! it, and deleting old copies, flushed write-ahead logs, unused packs and the objects of deleted topics.
//!
//! Every broker runs this machine. A broker waits longer the higher its ID is, so the first one whose store works
//! writes each copy, and that broker also cleans up. Two at once do no harm.
//!
//! A sweep passes over the objects that the store keeps, and over a folder that it refuses to list. Another sweep follows
//! soon, so every retry is decided by a new listing.

mod context;
mod identity;
mod packs;
mod schedule;
mod topics;
mod wals;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, MetadataOffset, Moment};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::remote_log::{AttachedStore, RemoteChange};
use metadata::wal::WalImage;

pub use self::context::{ClusterName, CollectorContext, CollectorStep};
use self::identity::IdentityCheck;
use self::packs::PackSweep;
use self::schedule::CopySchedule;
use self::topics::{TopicSweep, kept_below};
use self::wals::WalSweep;
use crate::keys::{METADATA, metadata_copy, parse_metadata_copy};
use crate::mutants::{self, Mutant};
use crate::settings::RemoteSettings;
use crate::step::{Outcome, StoreRequest};

/// The longest time between two searches for leftovers.
const SWEEP_INTERVAL_MAX: Duration = Duration::from_secs(60 * 60);

/// The purpose of the step in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum InFlight {
    Identity,
    Attach,
    Upload,
    Commit,
    OldCopies,
    Topics,
    Wals,
    Packs,
}

/// The progress of deleting the metadata copies before the newest.
#[derive(Debug)]
enum OldCopies {
    /// The store has kept the copy with this key, if any, so the listing starts after it.
    Unlisted(Option<String>),
    Listed(Vec<String>),
    Deleted,
}

/// One broker's collector.
#[derive(Debug)]
pub struct Collector {
    me: BrokerId,
    settings: RemoteSettings,
    in_flight: Option<InFlight>,
    paused_until: Moment,
    identity: IdentityCheck,
    /// Since when the cluster has had tiered topics but no store.
    unattached_since: Option<Moment>,
    problem: Option<String>,
    schedule: CopySchedule,
    /// The image that this broker is copying or has copied last.
    own_copy: Option<Arc<Image>>,
    must_commit: bool,
    old_copies: OldCopies,
    topics: Option<TopicSweep>,
    wals: Option<WalSweep>,
    /// The WALs in the image of the last sweep. `None` if a sweep is due even without a change.
    swept_wals: Option<WalImage>,
    packs: PackSweep,
    sweep_at: Moment,
    /// The times until which a sweep that has left objects lets the others go first.
    pauses: BTreeMap<InFlight, Moment>,
}

impl Collector {
    /// Creates the collector. It sends no request until the cluster has a tiered topic.
    pub fn new(me: BrokerId, settings: RemoteSettings) -> Self {
        Self {
            me,
            settings,
            in_flight: None,
            paused_until: Moment::START,
            identity: IdentityCheck::default(),
            unattached_since: None,
            problem: None,
            schedule: CopySchedule::default(),
            own_copy: None,
            must_commit: false,
            old_copies: OldCopies::Deleted,
            topics: None,
            wals: None,
            swept_wals: None,
            packs: PackSweep::new(settings),
            sweep_at: Moment::START,
            pauses: BTreeMap::new(),
        }
    }

    /// Returns true if this broker's store is the cluster's. Until then, the broker must neither write nor delete there.
    pub fn is_store_verified(&self, image: &Image) -> bool {
        self.identity.is_verified(image)
    }

    /// Returns the reason why this broker does not use its store.
    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// Returns the next step.
    ///
    /// # Panics
    /// If the previous step is not complete.
    pub fn next_step(&mut self, ctx: &CollectorContext<'_>) -> CollectorStep {
        assert!(
            self.in_flight.is_none(),
            "the collector must have at most one step in flight"
        );
        self.schedule.observe(ctx.image, ctx.now);
        self.pauses.retain(|_, until| ctx.now < *until);
        if self.is_store_verified(ctx.image) {
            self.problem = None;
            self.unattached_since = None;
        }
        let planned = match ctx.image.remote.store {
            _ if ctx.now < self.paused_until => Err(self.paused_until),
            // The newest copy may have topics that the operator is about to adopt.
            _ if ctx
                .image
                .rollback
                .last
                .is_some_and(|rollback| !rollback.is_accepted)
                && self.is_store_verified(ctx.image) =>
            {
                Err(ctx.now.after(self.settings.task_interval))
            }
            Some(store) if self.is_store_verified(ctx.image) => self
                .plan_copy(ctx, store)
                .or_else(|at| self.plan_cleanup(ctx, store).map_err(|other| at.min(other)))
                .or_else(|at| self.plan_packs(ctx, at))
                .map_err(|at| self.pauses.values().copied().fold(at, Moment::min)),
            _ => self.plan_identity(ctx),
        };
        planned.map_or_else(CollectorStep::Wait, |(in_flight, step)| {
            self.in_flight = Some(in_flight);
            step
        })
    }

    /// Records the outcome of the step in flight.
    pub fn complete(&mut self, outcome: Outcome, now: Moment) {
        let Some(in_flight) = self.in_flight.take() else {
            return;
        };
        if let Outcome::Undeleted(objects) = &outcome {
            let pause = self.settings.pause_after_undeleted(objects.len());
            self.pauses.insert(in_flight, now.after(pause));
        }
        if matches!(outcome, Outcome::Undeleted(_) | Outcome::Refused(_)) {
            self.sweep_at = self.sweep_at.min(now.after(self.settings.deletion_retry_delay()));
        }
        match (in_flight, outcome) {
            (InFlight::Upload, Outcome::Failed) => self.own_copy = None,
            (_, Outcome::Failed) => {}
            (InFlight::Identity, outcome) => self.identity.complete(&outcome),
            (InFlight::Attach, _) => self.paused_until = now.after(self.settings.failure_pause() / 10),
            (InFlight::Upload, _) => self.must_commit = true,
            (InFlight::Commit, Outcome::Done) => {
                self.must_commit = false;
                self.old_copies = OldCopies::Unlisted(None);
            }
            (InFlight::Commit, _) => {
                // The image shows meanwhile whether an earlier attempt or a newer copy was accepted.
                self.paused_until = now.after(self.settings.failure_pause());
            }
            (InFlight::OldCopies, Outcome::Listed(keys)) => self.old_copies = OldCopies::Listed(keys),
            (InFlight::OldCopies, Outcome::Undeleted(mut objects)) => {
                self.old_copies = OldCopies::Unlisted(objects.pop().map(|object| object.key));
            }
            (InFlight::OldCopies, _) => self.old_copies = OldCopies::Deleted,
            (InFlight::Packs, outcome) => self.packs.complete(outcome, now),
            (InFlight::Wals, outcome) => {
                if let Some(sweep) = &mut self.wals {
                    sweep.complete(outcome);
                }
            }
            (InFlight::Topics, outcome) => {
                if let Some(sweep) = &mut self.topics {
                    sweep.complete(outcome);
                }
            }
        }
    }

    /// Returns how long this broker leaves the work to those with lower IDs.
    fn takeover_delay(&self, image: &Image) -> Duration {
        let before = image
            .brokers
            .iter()
            .filter(|(id, broker)| **id < self.me && broker.is_active() && broker.has_object_store);
        self.settings.takeover_delay.saturating_mul(before.count() as u32)
    }

    fn plan_identity(&mut self, ctx: &CollectorContext<'_>) -> Planned {
        if ctx.image.remote.store.is_none() {
            self.own_copy = None;
            self.must_commit = false;
            if ctx.image.tiered_topics().next().is_none() {
                self.problem = None;
                self.unattached_since = None;
                return Err(ctx.now.after(SWEEP_INTERVAL_MAX));
            }
            let since = *self.unattached_since.get_or_insert(ctx.now);
            wait_until(since.after(self.takeover_delay(ctx.image)), ctx)?;
        }
        match self.identity.next_step(ctx) {
            Ok(step @ CollectorStep::Commit(_)) => Ok((InFlight::Attach, step)),
            Ok(step) => Ok((InFlight::Identity, step)),
            Err(problem) => {
                self.problem = Some(problem);
                self.paused_until = ctx.now.after(self.settings.failure_pause());
                Err(self.paused_until)
            }
        }
    }

    fn plan_copy(&mut self, ctx: &CollectorContext<'_>, store: AttachedStore) -> Planned {
        let never = ctx.now.after(SWEEP_INTERVAL_MAX);
        match self.own_copy.as_ref().map(|image| image.next_offset) {
            Some(copied_offset) if store.copied_offset < copied_offset => {
                let commit = CollectorStep::Commit(RemoteChange::Store(AttachedStore {
                    copied_offset,
                    ..store
                }));
                return if self.must_commit {
                    Ok((InFlight::Commit, commit))
                } else {
                    Err(never)
                };
            }
            // The response to the commit was lost, or another broker was faster.
            _ if self.must_commit => {
                self.must_commit = false;
                self.old_copies = OldCopies::Unlisted(None);
            }
            _ => {}
        }
        let due_at = self.schedule.due_at(self.settings.delete_delay).ok_or(never)?;
        wait_until(due_at.after(self.takeover_delay(ctx.image)), ctx)?;
        let image = Arc::clone(self.own_copy.insert(Arc::clone(ctx.image)));
        Ok((
            InFlight::Upload,
            CollectorStep::CopyMetadata {
                key: metadata_copy(image.next_offset),
                image,
            },
        ))
    }

    fn plan_cleanup(&mut self, ctx: &CollectorContext<'_>, store: AttachedStore) -> Planned {
        let never = ctx.now.after(SWEEP_INTERVAL_MAX);
        self.own_copy
            .take_if(|image| image.next_offset < store.copied_offset);
        match self.own_copy.clone() {
            Some(image) if image.next_offset == store.copied_offset => {
                self.packs.on_copied(&image, ctx.now);
                self.maybe_start_sweep(image, ctx.now);
            }
            Some(_) => return Err(never),
            None => {}
        }
        if let Some(request) = self.old_copies_request(ctx.image, store) {
            return Ok((InFlight::OldCopies, CollectorStep::Store(request)));
        }
        if let Some(request) = self.wals_request(ctx) {
            return Ok((InFlight::Wals, CollectorStep::Store(request)));
        }
        if self.pauses.contains_key(&InFlight::Topics) {
            return Err(never);
        }
        let Some(sweep) = &self.topics else {
            return Err(if self.own_copy.is_some() {
                self.sweep_at
            } else {
                never
            });
        };
        wait_until(sweep.starts_at, ctx)?;
        match sweep.next_request(ctx.image) {
            Some(request) => Ok((InFlight::Topics, CollectorStep::Store(request))),
            None => {
                self.topics = None;
                self.plan_cleanup(ctx, store)
            }
        }
    }

    fn plan_packs(&mut self, ctx: &CollectorContext<'_>, idle_until: Moment) -> Planned {
        if self.pauses.contains_key(&InFlight::Packs) {
            return Err(idle_until);
        }
        match self.packs.next_step(ctx.image, ctx.now) {
            Ok(step) => Ok((InFlight::Packs, step)),
            Err(due_at) => Err(due_at.map_or(idle_until, |at| at.min(idle_until))),
        }
    }

    fn maybe_start_sweep(&mut self, image: Arc<Image>, now: Moment) {
        if self.topics.is_some() {
            return;
        }
        let has_deleted_topics = self
            .schedule
            .topics_deleted_at
            .take_if(|at| *at <= image.next_offset)
            .is_some();
        if has_deleted_topics || self.sweep_at <= now {
            self.sweep_at = now.after(self.settings.sweep_interval.min(SWEEP_INTERVAL_MAX));
            self.old_copies = OldCopies::Unlisted(None);
            self.swept_wals = None;
            self.packs.request_listing();
            self.topics = Some(TopicSweep::new(
                image,
                now.after(self.settings.delete_delay),
                self.settings.request_keys,
            ));
        }
    }

    fn wals_request(&mut self, ctx: &CollectorContext<'_>) -> Option<StoreRequest> {
        if self.pauses.contains_key(&InFlight::Wals) {
            return None;
        }
        if let Some(request) = self.wals.as_ref().and_then(|sweep| sweep.next_request(ctx.image)) {
            return Some(request);
        }
        self.wals = None;
        let copied = self.own_copy.as_ref()?;
        let image = if mutants::is_selected(Mutant::WalDeletedBeforeMetadataCopy) {
            ctx.image
        } else {
            copied
        };
        if self.swept_wals.as_ref() == Some(&image.wal) || !RequiredLevel::FOR_DISKLESS.is_met(image) {
            return None;
        }
        self.swept_wals = Some(image.wal.clone());
        self.wals
            .insert(WalSweep::new(Arc::clone(image), self.settings.request_keys))
            .next_request(ctx.image)
    }

    /// A copy is deleted once the controller has committed a newer one.
    fn old_copies_request(&mut self, image: &Image, store: AttachedStore) -> Option<StoreRequest> {
        match &mut self.old_copies {
            _ if self.pauses.contains_key(&InFlight::OldCopies) => None,
            OldCopies::Unlisted(skipped_to) => Some(StoreRequest::List {
                prefix: METADATA.to_owned(),
                after: kept_below(image)
                    .map(|offset| metadata_copy(MetadataOffset(offset.0 - 1)))
                    .max(skipped_to.clone()),
                limit: self.settings.request_keys,
            }),
            OldCopies::Listed(keys) => {
                keys.retain(|key| {
                    parse_metadata_copy(key).is_some_and(|offset| offset < store.copied_offset)
                });
                (!keys.is_empty()).then(|| StoreRequest::Delete { keys: keys.clone() })
            }
            OldCopies::Deleted => None,
        }
    }
}

/// A step, or the time at which there may be one.
type Planned = Result<(InFlight, CollectorStep), Moment>;

fn wait_until(due_at: Moment, ctx: &CollectorContext<'_>) -> Result<(), Moment> {
    if ctx.now < due_at { Err(due_at) } else { Ok(()) }
}
