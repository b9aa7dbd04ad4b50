//! A worker's share session with one broker, and what the worker does with the records that it gets there.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{Offset, PartitionId};
use share_groups_core::{AcknowledgeType, Acknowledgement, SessionEpoch};

use crate::message::{ShareFetched, StreamKey};
use crate::node::Output;
use crate::observation::Observation;
use crate::rng::Rng;
use crate::share_event::ShareEvent;

type Acknowledgements = Vec<(PartitionId, Vec<Acknowledgement>)>;

pub(super) struct Session {
    pub connection: StreamKey,
    pub epoch: SessionEpoch,
    /// The correlation ID of the request in flight, when it was sent, and its acknowledgements.
    pub in_flight: Option<(u64, Duration, Acknowledgements)>,
    /// The records that the worker holds, by their first offset, with the time at which it acknowledges them.
    held: BTreeMap<(PartitionId, Offset), (Duration, Acknowledgement)>,
}

impl Session {
    /// Creates a session that its first request opens.
    pub fn new(connection: StreamKey) -> Self {
        Self {
            connection,
            epoch: SessionEpoch::OPEN,
            in_flight: None,
            held: BTreeMap::new(),
        }
    }

    /// Removes the acknowledgements that are due. The worker accepts a renewed record with its next request.
    pub fn take_due(&mut self, now: Duration, out: &mut Vec<Output>) -> Acknowledgements {
        let mut due: BTreeMap<PartitionId, Vec<Acknowledgement>> = BTreeMap::new();
        let taken: Vec<_> = self.held.extract_if(.., |_, (at, _)| *at <= now).collect();
        for (key, (_, acknowledgement)) in taken {
            let Acknowledgement { offsets, kind } = acknowledgement.clone();
            if kind == AcknowledgeType::Renew {
                self.held.insert(
                    key,
                    (
                        now,
                        Acknowledgement {
                            offsets: offsets.clone(),
                            kind: AcknowledgeType::Accept,
                        },
                    ),
                );
            }
            out.push(Output::Observe(Observation::Share(ShareEvent::Submitted(
                (key.0, offsets),
                kind,
            ))));
            due.entry(key.0).or_default().push(acknowledgement);
        }
        due.into_iter().collect()
    }

    /// Handles the response to the request in flight. A worker that is settling accepts everything at once.
    pub fn on_response(
        &mut self,
        now: Duration,
        response: ShareFetched,
        mut rng: Option<&mut Rng>,
        out: &mut Vec<Output>,
    ) {
        let Some((_, requested_at, sent)) = self.in_flight.take() else {
            return;
        };
        let mut observe = |event| out.push(Output::Observe(Observation::Share(event)));
        self.epoch.0 += 1;
        for (id, records) in response.acquired {
            observe(ShareEvent::Delivered {
                records: (id, records.offsets.clone()),
                requested_at,
            });
            self.held.retain(|(other, _), (_, held)| {
                *other != id
                    || held.offsets.end <= records.offsets.start
                    || records.offsets.end <= held.offsets.start
            });
            let mut rest = records.offsets;
            while !rest.is_empty() {
                let (length, kind, delay) = rng.as_deref_mut().map_or(
                    (i64::from(i32::MAX), AcknowledgeType::Accept, Duration::ZERO),
                    decide,
                );
                let offsets = rest.start..rest.end.min(Offset(rest.start.0 + length));
                rest.start = offsets.end;
                self.held.insert(
                    (id, offsets.start),
                    (now + delay, Acknowledgement { offsets, kind }),
                );
            }
        }
        for (id, acknowledgements) in sent.into_iter().filter(|(id, _)| response.confirmed.contains(id)) {
            let is_final = |acknowledgement: &Acknowledgement| {
                matches!(
                    acknowledgement.kind,
                    AcknowledgeType::Accept | AcknowledgeType::Reject
                )
            };
            for acknowledgement in acknowledgements.into_iter().filter(is_final) {
                observe(ShareEvent::Confirmed((id, acknowledgement.offsets), now));
            }
        }
    }
}

/// Returns the length of the next run of records, what the worker says about it, and when. The longest delay exceeds the
/// lock duration.
fn decide(rng: &mut Rng) -> (i64, AcknowledgeType, Duration) {
    let kind = match rng.below(20) {
        0..=2 => AcknowledgeType::Release,
        3 => AcknowledgeType::Reject,
        4 => AcknowledgeType::Renew,
        _ => AcknowledgeType::Accept,
    };
    let longest_ms = *rng.pick(&[0, 0, 0, 0, 0, 0, 0, 300, 300, 2_500]);
    (
        *rng.pick(&[1, 3, 20, 100]),
        kind,
        rng.duration(Duration::ZERO, Duration::from_millis(longest_ms)),
    )
}
