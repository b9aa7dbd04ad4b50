//! Runs a SASL exchange over a client connection of the broker.

use std::io;
use std::sync::Arc;

use audit::Event;
use broker_network::sockets::reader::{FrameReader, ReadOutcome};
use broker_network::sockets::response::Response;
use broker_network::sockets::socket::Socket;
use broker_network::sockets::writer;
use broker_requests::context::{ConnectionContext, RequestContext};
use broker_requests::dispatch::Dispatcher;
use broker_requests::quotas::QuotaMeter;
use broker_requests::session::ClientSession;
use bytes::Bytes;
use sasl::SaslServer;
use server::cluster::api_versions;
use server::sasl::{
    AuthFailure, AuthFailureReason, Authenticated, SaslExchange, SaslTransport, not_authenticated,
};
use wire::{Encoded, Reader, RequestHeader};

/// A client that is authenticating or re-authenticating.
pub struct UnauthenticatedPeer<'a> {
    pub socket: &'a mut Socket,
    pub frame_reader: &'a mut FrameReader,
    pub dispatcher: &'a Dispatcher,
    /// The client's identity before this exchange.
    pub client: &'a ConnectionContext,
}

/// A request header and its undecoded body.
pub type Request = (RequestHeader, Reader);

impl UnauthenticatedPeer<'_> {
    /// Runs until the client is authenticated or rejected. `first` is a request that was already read.
    ///
    /// # Errors
    /// Socket errors.
    pub async fn run_exchange(
        &mut self,
        server: &Arc<SaslServer>,
        first: Option<Request>,
    ) -> io::Result<Result<ClientSession, AuthFailure>> {
        let current = &self.client.session;
        let previous = current.sasl_session().map(|session| Authenticated {
            principal: current.peer().principal.clone(),
            session: *session,
            token_id: current.token_id().map(str::to_owned),
            kerberos_principal: None,
        });
        let exchange = SaslExchange::new(server, self.dispatcher.storage.node.clock.as_ref(), previous);
        let result = exchange.run(self, first).await?;
        self.audit(&result);
        Ok(result.map(|authenticated| current.authenticated(authenticated)))
    }

    fn audit(&self, result: &Result<Authenticated, AuthFailure>) {
        let log = &self.dispatcher.storage.node.audit;
        let ConnectionContext { listener, host, .. } = self.client;
        match result {
            Ok(authenticated) => log.record(|| authenticated.audit_event(listener, *host)),
            Err(AuthFailure {
                reason: AuthFailureReason::Rejected(_, detail),
                user,
                mechanism,
                ..
            }) => log.record(|| Event::rejected(listener, *host, user.as_deref(), mechanism, detail)),
            Err(_) => {}
        }
    }
}

impl SaslTransport for UnauthenticatedPeer<'_> {
    async fn read_frame(&mut self) -> io::Result<Result<Bytes, AuthFailureReason>> {
        loop {
            match self.frame_reader.take_frame() {
                Ok(Some(frame)) => return Ok(Ok(frame)),
                Ok(None) => {}
                Err(_) if self.frame_reader.begins_with_tls() => {
                    return Ok(Err(AuthFailureReason::UnexpectedTls));
                }
                Err(error) => {
                    return Ok(Err(not_authenticated(format!(
                        "the client sent an invalid frame: {error}"
                    ))));
                }
            }
            if self.frame_reader.fill(self.socket).await? == ReadOutcome::Eof {
                return Ok(Err(AuthFailureReason::Disconnected));
            }
        }
    }

    async fn send(&mut self, response: Encoded) -> io::Result<()> {
        let idle = self.dispatcher.storage.node.settings.limits.idle_timeout;
        writer::send(self.socket, &Response::new(response), idle, None).await?;
        Ok(())
    }

    fn api_versions(&self, header: &RequestHeader, body: Reader) -> Option<Encoded> {
        self.client.session.record_requested_apis(header, &body);
        let ctx = RequestContext::new(
            &self.dispatcher.storage,
            self.client,
            header,
            QuotaMeter::default(),
        );
        api_versions::respond(&ctx, header, body, self.dispatcher.advertised_apis(&ctx.image))
    }

    fn is_tls(&self) -> bool {
        matches!(self.socket, Socket::Tls(_))
    }
}
