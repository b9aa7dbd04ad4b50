//! Streams the metadata history from a controller, one change at a time.

use std::time::Duration;

use cli_io::address::Address;
use cli_io::error::CliError;
use futures::future::join_all;
use grpc::v1::follow_event::Event;
use grpc::v1::metadata_client::MetadataClient;
use grpc::v1::{FollowEvent, FollowRequest, SnapshotPiece};
use ids::{MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use metadata::record::Record;
use metadata::snapshot::SnapshotHeader;
use metadata_history::history::Step;
use tonic::Streaming;

use super::connection_config::ConnectionConfig;
use super::controllers;
use super::quorum::Quorum;
use super::timeout::timeout;

/// A controller sends an event twice a second.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// A batch is at most half this size.
const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The amount of history to request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryDepth {
    /// Only what is needed to reach the current state.
    Latest,
    /// All retained history.
    Full,
}

/// A stream of metadata changes.
#[derive(Debug)]
pub struct MetadataHistory {
    address: Address,
    events: Streaming<FollowEvent>,
    peeked: Option<Event>,
    /// The state after the last step.
    pub image: Image,
    /// The offset and records of a partly received snapshot.
    chunks: (i64, Vec<Record>),
    /// The offset at which the stream ends; `None` follows forever.
    pub until: Option<MetadataOffset>,
    /// True once the connection to the controller is lost.
    pub is_disconnected: bool,
}

impl MetadataHistory {
    /// Opens the stream on the controller with the longest history. It ends at the highest offset that any controller
    /// reported as committed.
    ///
    /// # Errors
    /// No controller serves the stream.
    pub async fn open(quorum: &Quorum, depth: HistoryDepth) -> Result<MetadataHistory, CliError> {
        let end = quorum.members.iter().map(|(_, reply)| reply.committed_end).max();
        // A partitioned or quarantined controller would never reach the end offset.
        let has_leader = |member: &&(Address, grpc::v1::StatusReply)| {
            member.1.quarantine.is_none() && member.1.leader.is_some() && quorum.active().is_some()
        };
        let usable = quorum
            .members
            .iter()
            .filter(|member| Some(member.1.committed_end) == end || has_leader(member))
            // A controller without a log sends nothing until it has joined a quorum.
            .filter(|member| !controllers::is_uninitialized(&member.1));
        let candidates = usable.take(if depth == HistoryDepth::Full {
            usize::MAX
        } else {
            1
        });
        let opened = join_all(
            candidates.map(|(address, _)| MetadataHistory::open_at(address, &quorum.conn_config, depth)),
        )
        .await;
        let best = opened
            .into_iter()
            .min_by_key(|history| history.as_ref().map_or(i64::MAX, MetadataHistory::start_offset));
        let no_log = || {
            CliError::Failed(
                "no controller that responds has a metadata log; run `millrace status` for the next step"
                    .to_owned(),
            )
        };
        let history = best.ok_or_else(no_log)??;
        Ok(MetadataHistory {
            until: end.map(MetadataOffset),
            ..history
        })
    }

    /// Reconnects to an available controller and follows from the last step, with no end offset.
    ///
    /// # Errors
    /// As [`MetadataHistory::open`].
    pub async fn resume(&mut self, quorum: &Quorum) -> Result<(), CliError> {
        let other = MetadataHistory::open(quorum, HistoryDepth::Full).await?;
        let image = std::mem::take(&mut self.image);
        *self = MetadataHistory {
            image,
            until: None,
            ..other
        };
        Ok(())
    }

    async fn open_at(
        address: &Address,
        conn_config: &ConnectionConfig,
        depth: HistoryDepth,
    ) -> Result<MetadataHistory, CliError> {
        let request = FollowRequest {
            history: depth == HistoryDepth::Full,
            ..FollowRequest::default()
        };
        let send = async |channel| {
            MetadataClient::new(channel)
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .follow(request)
                .await
        };
        let events = controllers::call(address, conn_config.clone(), IDLE_TIMEOUT, send).await;
        let mut history = MetadataHistory {
            address: address.clone(),
            events: events.map_err(|reason| CliError::Failed(format!("{address}: {reason}")))?,
            peeked: None,
            image: Image::default(),
            chunks: (0, Vec::new()),
            until: None,
            is_disconnected: false,
        };
        history.peeked = Some(history.next_event().await?);
        Ok(history)
    }

    fn start_offset(&self) -> i64 {
        match &self.peeked {
            Some(Event::Snapshot(chunk)) => chunk.next_offset,
            _ => 0,
        }
    }

    /// Returns the next step that changes something, or `None` at the end.
    ///
    /// # Errors
    /// The controller stops responding, or sends data that cannot be decoded.
    pub async fn next_step(&mut self) -> Result<Option<Step>, CliError> {
        while self.until.is_none_or(|until| self.image.next_offset < until) {
            let event = self
                .next_event()
                .await
                .inspect_err(|_| self.is_disconnected = true)?;
            let Some(step) = self.apply_event(event).map_err(|reason| self.error(&reason))? else {
                continue;
            };
            self.image = step.after.clone();
            if !step.delta.is_empty() {
                return Ok(Some(step));
            }
        }
        Ok(None)
    }

    /// Calls `on_step` for every step, and returns the final image.
    ///
    /// # Errors
    /// As [`MetadataHistory::next_step`].
    pub async fn replay(mut self, mut on_step: impl FnMut(&Step)) -> Result<Image, CliError> {
        while let Some(step) = self.next_step().await? {
            on_step(&step);
        }
        Ok(self.image)
    }

    async fn next_event(&mut self) -> Result<Event, CliError> {
        if let Some(first) = self.peeked.take() {
            return Ok(first);
        }
        loop {
            match timeout(IDLE_TIMEOUT, self.events.message()).await {
                Ok(Ok(Some(FollowEvent {
                    event: None | Some(Event::Hello(_)),
                }))) => {}
                Ok(Ok(Some(FollowEvent { event: Some(event) }))) => return Ok(event),
                Ok(Ok(None)) => return Err(self.error("the controller closed the stream")),
                Ok(Err(status)) => return Err(self.error(status.message())),
                Err(_) => return Err(self.error("the controller stopped responding")),
            }
        }
    }

    /// Applies an event. Events older than the image are skipped, because a newly started controller sends them again.
    fn apply_event(&mut self, event: Event) -> Result<Option<Step>, Box<str>> {
        match event {
            Event::Snapshot(chunk) if self.image.next_offset.0 <= chunk.next_offset => {
                self.apply_snapshot_chunk(&chunk)
            }
            Event::Batch(bytes) => {
                let batch = MetadataBatch::decode(&bytes).map_err(error_text)?;
                let is_new = self.image.next_offset <= batch.base_offset;
                is_new
                    .then(|| Step::from_batch(&self.image, &batch).map_err(error_text))
                    .transpose()
            }
            Event::Progress(progress) => {
                self.image.next_offset = self.image.next_offset.max(MetadataOffset(progress.committed_end));
                Ok(None)
            }
            Event::Snapshot(_) | Event::Hello(_) => Ok(None),
        }
    }

    fn apply_snapshot_chunk(&mut self, chunk: &SnapshotPiece) -> Result<Option<Step>, Box<str>> {
        if self.chunks.0 != chunk.next_offset {
            self.chunks = (chunk.next_offset, Vec::new());
        }
        for bytes in &chunk.records {
            self.chunks.1.push(Record::decode(bytes).map_err(error_text)?);
        }
        if !chunk.last {
            return Ok(None);
        }
        let header = SnapshotHeader {
            next_offset: MetadataOffset(chunk.next_offset),
            last_term: Term(chunk.last_term),
        };
        let image = Image::from_snapshot(header, std::mem::take(&mut self.chunks.1)).map_err(error_text)?;
        Ok(Some(Step::from_gap(&self.image, image)))
    }

    fn error(&self, reason: &str) -> CliError {
        CliError::Failed(format!(
            "cannot read the metadata from the controller at {}: {reason}",
            self.address
        ))
    }
}

fn error_text(error: impl std::fmt::Display) -> Box<str> {
    error.to_string().into()
}
