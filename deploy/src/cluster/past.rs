//! The metadata, step by step as a controller tells it.

use std::time::Duration;

use futures::future::join_all;
use ids::{MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::dump::SnapshotHeader;
use metadata::history::Step;
use metadata::image::Image;
use metadata::record::Record;
use millrace_proto::v1::follow_event::Event;
use millrace_proto::v1::metadata_client::MetadataClient;
use millrace_proto::v1::{FollowEvent, FollowRequest, SnapshotPiece};
use tonic::Streaming;

use super::access::Access;
use super::controllers;
use super::quorum::Quorum;
use crate::address::Address;
use crate::outcome::Failure;

/// A controller says something twice a second.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// A batch is at most half of it.
const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;

/// How far back is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Whatever leads to the present soonest.
    Present,
    /// All that is kept.
    History,
}

/// A stream of steps.
#[derive(Debug)]
pub struct Past {
    from: Address,
    events: Streaming<FollowEvent>,
    first: Option<Event>,
    /// The state after the last step.
    pub image: Image,
    /// Of a snapshot that is not whole yet, with its offset.
    pieces: (i64, Vec<Record>),
    /// The steps end here; `None` is never.
    pub until: Option<MetadataOffset>,
    /// The controller is gone.
    pub is_cut: bool,
}

impl Past {
    /// From the controller that remembers most, up to what any of them had committed when it was asked.
    ///
    /// # Errors
    /// When none tells anything.
    pub async fn open(quorum: &Quorum, depth: Depth) -> Result<Past, Failure> {
        let end = quorum.members.iter().map(|(_, reply)| reply.committed_end).max();
        // One that is cut off, or cannot replay, would never come to the end.
        let is_led = |it: &&(Address, millrace_proto::v1::StatusReply)| {
            it.1.quarantine.is_none() && it.1.leader.is_some() && quorum.active().is_some()
        };
        let able = quorum
            .members
            .iter()
            .filter(|it| Some(it.1.committed_end) == end || is_led(it));
        let asked = able.take(if depth == Depth::History { usize::MAX } else { 1 });
        let opened = join_all(asked.map(|(address, _)| Past::at(address, &quorum.access, depth))).await;
        let best = opened
            .into_iter()
            .min_by_key(|it| it.as_ref().map_or(i64::MAX, Past::begins_at));
        let past = best.expect("somebody has the most")?;
        Ok(Past {
            until: end.map(MetadataOffset),
            ..past
        })
    }

    /// Goes on behind the last step, without end, with whoever is there now.
    ///
    /// # Errors
    /// As [`Past::open`].
    pub async fn resume(&mut self, quorum: &Quorum) -> Result<(), Failure> {
        let other = Past::open(quorum, Depth::History).await?;
        let image = std::mem::take(&mut self.image);
        *self = Past {
            image,
            until: None,
            ..other
        };
        Ok(())
    }

    async fn at(address: &Address, access: &Access, depth: Depth) -> Result<Past, Failure> {
        let request = FollowRequest {
            history: depth == Depth::History,
            ..FollowRequest::default()
        };
        let ask = async |channel| {
            MetadataClient::new(channel)
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .follow(request)
                .await
        };
        let events = controllers::call(address, access.clone(), SILENCE_MAX, ask).await;
        let mut past = Past {
            from: address.clone(),
            events: events.map_err(|why| Failure::Refused(format!("{address}: {why}")))?,
            first: None,
            image: Image::default(),
            pieces: (0, Vec::new()),
            until: None,
            is_cut: false,
        };
        past.first = Some(past.event().await?);
        Ok(past)
    }

    fn begins_at(&self) -> i64 {
        match &self.first {
            Some(Event::Snapshot(piece)) => piece.next_offset,
            _ => 0,
        }
    }

    /// The next one that changes something; `None` at the end.
    ///
    /// # Errors
    /// When the controller falls silent, or what it says cannot be read.
    pub async fn next(&mut self) -> Result<Option<Step>, Failure> {
        while self.until.is_none_or(|until| self.image.next_offset < until) {
            let event = self.event().await.inspect_err(|_| self.is_cut = true)?;
            let Some(step) = self.take_in(event).map_err(|why| self.failure(&why))? else {
                continue;
            };
            self.image = step.after.clone();
            if !step.delta.is_empty() {
                return Ok(Some(step));
            }
        }
        Ok(None)
    }

    /// The state at the end, after every step was shown.
    ///
    /// # Errors
    /// As [`Past::next`].
    pub async fn walk(mut self, mut show: impl FnMut(&Step)) -> Result<Image, Failure> {
        while let Some(step) = self.next().await? {
            show(&step);
        }
        Ok(self.image)
    }

    async fn event(&mut self) -> Result<Event, Failure> {
        if let Some(first) = self.first.take() {
            return Ok(first);
        }
        loop {
            match tokio::time::timeout(SILENCE_MAX, self.events.message()).await {
                Ok(Ok(Some(FollowEvent {
                    event: None | Some(Event::Hello(_)),
                }))) => {}
                Ok(Ok(Some(FollowEvent { event: Some(event) }))) => return Ok(event),
                Ok(Ok(None)) => return Err(self.failure("it has stopped")),
                Ok(Err(status)) => return Err(self.failure(status.message())),
                Err(_) => return Err(self.failure("it has fallen silent")),
            }
        }
    }

    /// What is older than the image is told again by a controller that has just started.
    fn take_in(&mut self, event: Event) -> Result<Option<Step>, Box<str>> {
        match event {
            Event::Snapshot(piece) if self.image.next_offset.0 <= piece.next_offset => self.piece(&piece),
            Event::Batch(bytes) => {
                let batch = MetadataBatch::decode(&bytes).map_err(words)?;
                let is_new = self.image.next_offset <= batch.base_offset;
                is_new
                    .then(|| Step::from_batch(&self.image, &batch).map_err(words))
                    .transpose()
            }
            Event::Progress(progress) => {
                self.image.next_offset = self.image.next_offset.max(MetadataOffset(progress.committed_end));
                Ok(None)
            }
            Event::Snapshot(_) | Event::Hello(_) => Ok(None),
        }
    }

    fn piece(&mut self, piece: &SnapshotPiece) -> Result<Option<Step>, Box<str>> {
        if self.pieces.0 != piece.next_offset {
            self.pieces = (piece.next_offset, Vec::new());
        }
        for bytes in &piece.records {
            self.pieces.1.push(Record::decode(bytes).map_err(words)?);
        }
        if !piece.last {
            return Ok(None);
        }
        let header = SnapshotHeader {
            next_offset: MetadataOffset(piece.next_offset),
            last_term: Term(piece.last_term),
        };
        let image = Image::from_snapshot(header, std::mem::take(&mut self.pieces.1)).map_err(words)?;
        Ok(Some(Step::from_gap(&self.image, image)))
    }

    fn failure(&self, why: &str) -> Failure {
        Failure::Refused(format!("the metadata of the controller at {}: {why}", self.from))
    }
}

fn words(error: impl std::fmt::Display) -> Box<str> {
    error.to_string().into()
}
