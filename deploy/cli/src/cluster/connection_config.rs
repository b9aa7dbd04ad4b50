//! How the brokers of a cluster are reached: where, and in plain text or by TLS, and who logs in, as `--command-config` says.
//!
//! What must never be in it: a question to a broker.

use std::io::{Error, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use net::Stream;
use sasl::SaslClient;
use tls::Tls;
use tokio::time::timeout;

use crate::address::Address;

/// Where brokers are, how connections to them are protected, and who logs in.
#[derive(Debug, Clone)]
pub struct ConnectionConfig {
    /// Whom to ask; the first that answers is taken.
    pub brokers: Vec<Address>,
    /// What protects connections; `None` is plain text.
    pub tls: Option<Arc<Tls>>,
    /// What logs in; `None` where listeners do not want it.
    pub sasl: Option<Arc<SaslClient>>,
}

impl ConnectionConfig {
    /// In plain text.
    pub const fn plaintext(brokers: Vec<Address>) -> Self {
        Self {
            brokers,
            tls: None,
            sasl: None,
        }
    }

    /// To others of the same cluster.
    pub fn with_brokers(&self, brokers: Vec<Address>) -> Self {
        Self {
            brokers,
            tls: self.tls.clone(),
            sasl: self.sasl.clone(),
        }
    }

    /// Opens a connection to one broker: each address of its name is tried for up to `patience`, and TLS may take as long.
    ///
    /// # Errors
    /// Why there is none, with the next step.
    pub async fn dial(&self, address: &Address, max_wait: Duration) -> Result<Stream, String> {
        let stream = net::dial(&address.host, address.port, max_wait).await;
        let stream = stream.map_err(|error| error.to_string())?;
        let Some(tls) = &self.tls else {
            return Ok(Stream::Plain(stream));
        };
        match timeout(
            max_wait,
            Stream::connect_tls(stream, address.tls_server_name(), tls),
        )
        .await
        {
            Ok(Ok((stream, _))) => Ok(stream),
            Ok(Err(error)) => Err(describe_tls_error(&error)),
            Err(_) => Err(format!(
                "the TLS handshake timed out after {} s; {PLAINTEXT_HINT}",
                max_wait.as_secs_f32()
            )),
        }
    }

    /// Why a connection that was open is lost, in words.
    pub fn describe_io_error(&self, error: &Error) -> String {
        match (&self.tls, error.kind()) {
            // The library speaks to programmers of a missing farewell.
            (Some(_), ErrorKind::UnexpectedEof) => "the connection was closed".to_owned(),
            // Whoever is not taken for a client is told so only now.
            (Some(_), _) => tls::describe_error(error),
            (None, _) => error.to_string(),
        }
    }
}

const PLAINTEXT_HINT: &str =
    "if the listener is plaintext, set security.protocol=PLAINTEXT or connect to a TLS listener";

/// Why there is no TLS, and what to change where the reason does not name it.
fn describe_tls_error(error: &Error) -> String {
    use rustls::{CertificateError, Error as Tls};

    let is_closed = matches!(
        error.kind(),
        ErrorKind::ConnectionReset
            | ErrorKind::ConnectionAborted
            | ErrorKind::UnexpectedEof
            | ErrorKind::BrokenPipe
    );
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<Tls>());
    let hint = match inner {
        Some(Tls::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) => "; connect with a host name that is in the broker's certificate, or set an empty \
             ssl.endpoint.identification.algorithm to skip host name verification"
            .to_owned(),
        Some(Tls::InvalidMessage(_)) => format!("; {PLAINTEXT_HINT}"),
        _ if is_closed => format!("; {PLAINTEXT_HINT}"),
        _ => String::new(),
    };
    format!("TLS handshake failed: {}{hint}", tls::describe_error(error))
}
