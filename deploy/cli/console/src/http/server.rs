//! Accepts connections, with or without TLS.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use net::{Listener, PendingHandshakes, Stream, TlsAcceptError};
use tls::Tls;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::task::AbortHandle;

use super::routes::router;
use crate::request::Console;

/// A new connection displaces the oldest, so that idle ones cannot block new clients. Browsers reconnect.
const CONNECTIONS_MAX: usize = 512;
/// This also closes an idle connection.
const HEADER_TIMEOUT: Duration = Duration::from_secs(30);
const HEADER_BYTES_MAX: usize = 64 << 10;
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

const USE_HTTPS: &[u8] =
    b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\nThis console uses TLS. Open it with https://.\n";

/// Serves forever. It must run in a `LocalSet`.
pub async fn serve(console: Arc<Console>, mut listener: Listener) {
    let tls = console.settings.tls.clone();
    let router = router(console);
    task::spawn(Tls::reload_loop(Vec::from_iter(tls.clone())));
    let handshakes = Rc::new(PendingHandshakes::default());
    let mut connections = Vec::<AbortHandle>::new();
    loop {
        let Ok((socket, peer)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_BACKOFF).await;
            continue;
        };
        connections.retain(|connection| !connection.is_finished());
        if connections.len() == CONNECTIONS_MAX {
            connections.remove(0).abort();
        }
        let router = router.clone().layer(axum::Extension(peer.ip()));
        let connection = serve_connection(socket, tls.clone(), Rc::clone(&handshakes), router);
        connections.push(task::spawn_local_isolated(connection).abort_handle());
    }
}

async fn serve_connection(
    socket: TcpStream,
    tls: Option<Arc<Tls>>,
    handshakes: Rc<PendingHandshakes>,
    router: Router,
) {
    let stream = match &tls {
        None => Stream::Plain(socket),
        Some(tls) => match handshakes.accept_tls(socket, tls).await {
            Ok((stream, _)) => stream,
            Err(TlsAcceptError::PlainText(mut socket)) => {
                // Closing with unread input would reset the connection before the browser shows the message.
                let _ = socket.try_read(&mut [0; 4096]);
                return drop(socket.write_all(USE_HTTPS).await);
            }
            Err(TlsAcceptError::Failed(_)) => return,
        },
    };
    // An error concerns only this client, which has gone or does not speak HTTP.
    let _ = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(HEADER_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(router))
        .await;
}
