//! The settings for connecting to brokers: addresses, and the TLS and SASL settings from `--command-config`.
//!
//! This module must not send requests to a broker.

use std::io::{Error, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use cli_io::address::Address;
use net::Stream;
use sasl::SaslClient;
use tls::Tls;

use super::timeout::timeout;

/// The broker addresses and the security settings.
#[derive(Debug, Clone)]
pub struct ConnectionConfig {
    /// The bootstrap brokers. The first that responds is used.
    pub brokers: Vec<Address>,
    /// `None` means plaintext.
    pub tls: Option<Arc<Tls>>,
    /// `None` if the listeners do not require SASL.
    pub sasl: Option<Arc<SaslClient>>,
    pub client_id: &'static str,
    /// The timeout for connecting to a broker and negotiating API versions.
    pub connect_timeout: Duration,
}

impl ConnectionConfig {
    /// Returns a plaintext configuration.
    pub const fn plaintext(brokers: Vec<Address>) -> Self {
        Self {
            brokers,
            tls: None,
            sasl: None,
            client_id: "millrace",
            connect_timeout: Duration::from_secs(5),
        }
    }

    /// Returns the same security settings with other brokers.
    pub fn with_brokers(&self, brokers: Vec<Address>) -> Self {
        Self {
            brokers,
            tls: self.tls.clone(),
            sasl: self.sasl.clone(),
            client_id: self.client_id,
            connect_timeout: self.connect_timeout,
        }
    }

    /// Connects to one broker. Each resolved address is tried for up to `max_wait`, and the TLS handshake has the same
    /// timeout.
    ///
    /// # Errors
    /// A message with the cause and the next step.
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

    /// Describes an error on an open connection.
    pub fn describe_io_error(&self, error: &Error) -> String {
        match (&self.tls, error.kind()) {
            // The TLS library's message about a missing close_notify is meant for programmers.
            (Some(_), ErrorKind::UnexpectedEof) => "the connection was closed".to_owned(),
            // A rejected client certificate is reported only after the handshake.
            (Some(_), _) => tls::describe_error(error),
            (None, _) => error.to_string(),
        }
    }
}

const PLAINTEXT_HINT: &str =
    "if the listener is plaintext, set security.protocol=PLAINTEXT or connect to a TLS listener";

/// Describes a failed TLS handshake, with a hint if the error itself has none.
fn describe_tls_error(error: &Error) -> String {
    use rustls::{AlertDescription, CertificateError, Error as Tls};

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
        Some(Tls::InvalidMessage(_) | Tls::AlertReceived(AlertDescription::ProtocolVersion)) => {
            format!("; {PLAINTEXT_HINT}")
        }
        _ if is_closed => format!("; {PLAINTEXT_HINT}"),
        _ => String::new(),
    };
    format!("TLS handshake failed: {}{hint}", tls::describe_error(error))
}
