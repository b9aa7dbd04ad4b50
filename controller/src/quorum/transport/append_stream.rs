//! The append stream to one peer. Responses arrive in request order.
//!
//! The leader stops waiting for a heartbeat after one interval, but the stream stays open. Opening a new stream takes a round
//! trip, so if a round trip took half an interval, on busy or distant machines, no heartbeat would ever be sent. Must
//! not resend anything: openraft does.

use std::collections::VecDeque;

use futures::future::TryFutureExt;
use futures::stream::{BoxStream, StreamExt};
use grpc::v1::quorum_client::QuorumClient;
use grpc::v1::{Addressed, Answer};
use openraft::type_config::TypeConfigExt;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

use crate::quorum::types::{RaftInstant, TypeConfig};

/// The maximum number of requests in flight on a stream. A peer with more is not keeping up, and its backlog must stay
/// small.
pub const IN_FLIGHT_MAX: usize = 8;

/// An append stream that is open or opening. Requests sent meanwhile are buffered.
pub struct AppendStream {
    requests: mpsc::Sender<Addressed>,
    /// The lock only makes the stream `Sync`; it is never contended.
    responses: Mutex<BoxStream<'static, Result<Answer, Status>>>,
    /// The send time of each request without a response, including abandoned ones.
    in_flight: VecDeque<RaftInstant>,
}

impl AppendStream {
    /// Creates a stream. It connects while the first response is awaited.
    pub fn open(mut client: QuorumClient<Channel>) -> AppendStream {
        let (requests, outbound) = mpsc::channel(IN_FLIGHT_MAX);
        let opening = async move {
            let response = client.append(ReceiverStream::new(outbound)).await;
            response.map(tonic::Response::into_inner)
        };
        AppendStream::new(requests, opening.try_flatten_stream().boxed())
    }

    fn new(
        requests: mpsc::Sender<Addressed>,
        responses: BoxStream<'static, Result<Answer, Status>>,
    ) -> AppendStream {
        AppendStream {
            requests,
            responses: Mutex::new(responses),
            in_flight: VecDeque::new(),
        }
    }

    /// Sends a request and waits for its response. Dropping the future abandons the response, but the request is still
    /// sent.
    ///
    /// # Errors
    /// The reason why there is no response. The stream is unusable afterwards.
    pub async fn call(&mut self, message: Addressed) -> Result<Answer, Status> {
        self.send(message)?;
        loop {
            let (_, response) = self.receive().await?;
            if self.in_flight.is_empty() {
                return Ok(response);
            }
        }
    }

    /// Sends a request without waiting for its response.
    ///
    /// # Errors
    /// The stream is full or closed.
    pub fn send(&mut self, message: Addressed) -> Result<(), Status> {
        if self.is_full() {
            return Err(Status::deadline_exceeded(
                "too many append requests are awaiting a response",
            ));
        }
        let sent = self.requests.try_send(message);
        sent.map_err(|_| Status::unavailable("the append stream is closed"))?;
        self.in_flight.push_back(TypeConfig::now());
        Ok(())
    }

    /// Waits for the next response, and returns it with the time at which its request was sent.
    ///
    /// # Errors
    /// The reason why there is no response. The stream is unusable afterwards.
    pub async fn receive(&mut self) -> Result<(RaftInstant, Answer), Status> {
        let next = self.responses.get_mut().next().await;
        let response = next.unwrap_or_else(|| Err(Status::unavailable("the append stream ended")))?;
        let sent_at = self.in_flight.pop_front();
        Ok((
            sent_at.ok_or_else(|| Status::internal("the response has no request"))?,
            response,
        ))
    }

    /// Returns true if no request can be sent until a response arrives.
    pub fn is_full(&self) -> bool {
        self.in_flight.len() >= IN_FLIGHT_MAX
    }

    /// Returns the send time of the oldest request without a response.
    pub fn oldest_in_flight(&self) -> Option<RaftInstant> {
        self.in_flight.front().copied()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    struct Peer {
        requests_rx: mpsc::Receiver<Addressed>,
        responses_tx: mpsc::Sender<Result<Answer, Status>>,
    }

    fn stream() -> (AppendStream, Peer) {
        let (requests, requests_rx) = mpsc::channel(IN_FLIGHT_MAX);
        let (responses_tx, responses) = mpsc::channel(IN_FLIGHT_MAX);
        let stream = AppendStream::new(requests, ReceiverStream::new(responses).boxed());
        (
            stream,
            Peer {
                requests_rx,
                responses_tx,
            },
        )
    }

    fn message(number: u8) -> Addressed {
        Addressed {
            payload: vec![number].into(),
            ..Addressed::default()
        }
    }

    fn response(number: u8) -> Result<Answer, Status> {
        Ok(Answer {
            payload: vec![number].into(),
            ..Answer::default()
        })
    }

    /// Sends a request without waiting for the response.
    fn send(stream: &mut AppendStream, number: u8) {
        assert!(stream.call(message(number)).now_or_never().is_none());
    }

    #[test]
    fn abandoned_response_is_not_mistaken_for_the_next_one() {
        let (mut stream, mut peer) = stream();
        send(&mut stream, 1);
        assert_eq!(
            peer.requests_rx.try_recv().unwrap(),
            message(1),
            "it was sent all the same"
        );

        peer.responses_tx.try_send(response(1)).unwrap();
        peer.responses_tx.try_send(response(2)).unwrap();
        let result = stream.call(message(2)).now_or_never().unwrap();
        assert_eq!(result.unwrap(), response(2).unwrap());

        peer.responses_tx.try_send(response(3)).unwrap();
        let result = stream.call(message(3)).now_or_never().unwrap();
        assert_eq!(result.unwrap(), response(3).unwrap());
    }

    #[test]
    fn stream_fails_when_the_peer_never_responds() {
        let (mut stream, _peer) = stream();
        (0..8).for_each(|number| send(&mut stream, number));
        let error = stream.call(message(8)).now_or_never().unwrap().unwrap_err();
        assert_eq!(error.code(), tonic::Code::DeadlineExceeded);
    }

    #[test]
    fn closed_stream_returns_unavailable() {
        let (mut stream, peer) = stream();
        drop(peer.responses_tx);
        let ended = stream.call(message(1)).now_or_never().unwrap().unwrap_err();
        assert_eq!(ended.code(), tonic::Code::Unavailable);
    }
}
