//! Serves the fetches of the share group's workers. A fetch waits for its acknowledgements, but not for records.

use std::ops::Range;

use broker_core::group::MemberId;
use broker_core::share::{
    AcknowledgeType, Acknowledgement, AcquireBudget, AcquiredRecords, Availability, ChangeId, FetchBounds,
    MemoryPressure, SessionEpoch, SessionKey, SessionRefusal,
};
use ids::{Moment, Offset, PartitionId};

use super::Broker;
use super::pending::RequestKey;
use super::share_state::{PendingFetch, STATE_TIMEOUT, list_batches};
use crate::coverage::Mark;
use crate::message::{ResponseBody, SHARE_GROUP, ShareFetch, ShareFetched, StreamKey};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::share_event::ShareEvent;

fn session_key(member: &MemberId) -> SessionKey {
    SessionKey {
        group: SHARE_GROUP.into(),
        member: member.clone(),
    }
}

fn observe(event: ShareEvent, out: &mut Vec<Output>) {
    out.push(Output::Observe(Observation::Share(event)));
}

impl Broker {
    pub(super) fn on_share_fetch(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        request: ShareFetch,
        out: &mut Vec<Output>,
    ) {
        let Ok(partitions) = self.join_share_session(handle.connection, &request) else {
            return self.respond(at, handle, ResponseBody::ShareFetch(None), out);
        };
        let acknowledgements = request.acknowledgements.iter();
        let applied = acknowledgements
            .filter_map(|(id, all)| self.acknowledge(at, *id, &request.member, all, out))
            .collect();
        for id in &partitions {
            self.load_share_partition(at, *id);
            if let Some(led) = self.share.partitions.get_mut(id)
                && led.members.insert(request.member.clone())
                && let Some(partition) = &mut led.active
            {
                partition.revalidate();
            }
        }
        self.share.requests.push(PendingFetch {
            handle,
            request,
            arrived_at: self.now(at),
            partitions,
            applied,
        });
    }

    /// Closes the sessions of a connection, and releases their records.
    pub(super) fn close_share_sessions(&mut self, connection: StreamKey, out: &mut Vec<Output>) {
        let share = &mut self.share;
        share
            .requests
            .retain(|pending| pending.handle.connection != connection);
        for (member, _) in share.connections.extract_if(.., |_, known| *known == connection) {
            share.sessions.close(&session_key(&member));
            for led in share.partitions.values_mut() {
                led.members.remove(&member);
                led.active
                    .iter_mut()
                    .for_each(|partition| partition.release_member(&member));
            }
            observe(ShareEvent::SessionClosed(self.config.me, member), out);
        }
    }

    /// Responds to the fetches whose acknowledgements are stored, have failed, or have timed out.
    pub(super) fn complete_share_fetches(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let now = self.now(at);
        while let Some(index) = self
            .share
            .requests
            .iter()
            .position(|pending| self.is_decided(pending, now))
        {
            let mut pending = self.share.requests.remove(index);
            let confirmed = pending
                .applied
                .iter()
                .filter(|it| self.is_stored(it) == Some(true));
            let mut response = ShareFetched {
                confirmed: confirmed.map(|(id, ..)| *id).collect(),
                acquired: Vec::new(),
            };
            let (member, budget) = (&pending.request.member, &mut pending.request.budget);
            for id in &pending.partitions {
                let acquired = self
                    .acquire(at, *id, (member, pending.arrived_at), budget)
                    .unwrap_or_default();
                for records in acquired {
                    self.report_delivery(at, *id, member, &records, out);
                    response.acquired.push((*id, records));
                }
            }
            self.respond(at, pending.handle, ResponseBody::ShareFetch(Some(response)), out);
        }
    }

    fn join_share_session(
        &mut self,
        connection: StreamKey,
        request: &ShareFetch,
    ) -> Result<Vec<PartitionId>, SessionRefusal> {
        let key = session_key(&request.member);
        if request.epoch == SessionEpoch::OPEN {
            self.share.sessions.open(key.clone(), connection)?;
            self.share.connections.insert(request.member.clone(), connection);
        } else {
            self.share.sessions.advance(&key, request.epoch)?;
        }
        self.share
            .sessions
            .update_partitions(&key, &request.partitions, &[])
    }

    /// Returns `None` if the share partition has been dropped.
    fn is_stored(&self, (id, number, change): &(PartitionId, u64, ChangeId)) -> Option<bool> {
        let led = self
            .share
            .partitions
            .get(id)
            .filter(|led| led.number == *number)?;
        Some(*change <= led.stored)
    }

    fn is_decided(&self, pending: &PendingFetch, now: Moment) -> bool {
        pending.arrived_at.after(STATE_TIMEOUT) <= now
            || pending.applied.iter().all(|it| self.is_stored(it) != Some(false))
    }

    fn acknowledge(
        &mut self,
        at: SimTime,
        id: PartitionId,
        member: &MemberId,
        acknowledgements: &[Acknowledgement],
        out: &mut Vec<Output>,
    ) -> Option<(PartitionId, u64, ChangeId)> {
        let (now, epoch) = (self.now(at), self.led_epoch(id)?);
        let led = self
            .share
            .partitions
            .get_mut(&id)
            .filter(|led| led.epoch == epoch)?;
        let change = led
            .active
            .as_mut()?
            .acknowledge(member, acknowledgements, now)
            .ok()?;
        let applied = (id, led.number, change.unwrap_or_default());
        for Acknowledgement { offsets, kind } in acknowledgements {
            let scope = (self.config.me, self.incarnation.boot, epoch);
            let event = match kind {
                // A renewal below the start offset succeeds and locks nothing.
                AcknowledgeType::Renew => self.lock_event(
                    at,
                    id,
                    member,
                    offsets.start.max(self.share_start_offset(id)?)..offsets.end,
                ),
                _ => Some(ShareEvent::Unlocked {
                    scope,
                    member: member.clone(),
                    records: (id, offsets.clone()),
                }),
            };
            event.into_iter().for_each(|event| observe(event, out));
        }
        Some(applied)
    }

    fn acquire(
        &mut self,
        at: SimTime,
        id: PartitionId,
        (member, arrived_at): (&MemberId, Moment),
        budget: &mut AcquireBudget,
    ) -> Option<Vec<AcquiredRecords>> {
        let (now, log) = (self.now(at), self.partitions.get(&id)?.log.view());
        let led = self
            .share
            .partitions
            .get_mut(&id)
            .filter(|led| led.members.contains(member) && 0 < budget.records_left())?;
        let partition = led.active.as_mut()?;
        let bounds = FetchBounds {
            readable: log.bounds().log_start..log.bounds().last_stable,
            memory: MemoryPressure::Normal,
        };
        let Availability::From(from) = partition.availability(&bounds, arrived_at) else {
            return None;
        };
        let offsets = from..bounds.readable.end;
        let batches = match (bounds.readable.start..log.local_start()).contains(&from) {
            true => self.list_remote(at, id, offsets, budget.records_left())?,
            false => list_batches(&log, offsets, budget.records_left())?,
        };
        let partition = self.share.partitions.get_mut(&id)?.active.as_mut()?;
        Some(partition.acquire(member, &batches, bounds.memory, budget, now))
    }

    fn report_delivery(
        &self,
        at: SimTime,
        id: PartitionId,
        member: &MemberId,
        records: &AcquiredRecords,
        out: &mut Vec<Output>,
    ) {
        self.lock_event(at, id, member, records.offsets.clone())
            .into_iter()
            .for_each(|event| observe(event, out));
        out.extend((1 < records.delivery_count).then_some(Output::Mark(Mark::ShareRedelivered)));
        let config = self
            .coordinators
            .as_ref()
            .and_then(|it| it.config.share_config.as_ref());
        if config.is_some_and(|config| config.delivery.delivery_count_limit <= records.delivery_count) {
            observe(ShareEvent::LastAttempt((id, records.offsets.clone())), out);
        }
    }

    fn lock_event(
        &self,
        at: SimTime,
        id: PartitionId,
        member: &MemberId,
        offsets: Range<Offset>,
    ) -> Option<ShareEvent> {
        let led = self.share.partitions.get(&id).filter(|_| !offsets.is_empty())?;
        Some(ShareEvent::Locked {
            scope: (self.config.me, self.incarnation.boot, led.epoch),
            member: member.clone(),
            records: (id, offsets),
            during: at.elapsed..at.elapsed + led.active.as_ref()?.config.delivery.lock_duration,
        })
    }
}
