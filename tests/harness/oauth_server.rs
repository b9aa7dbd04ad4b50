//! A fake OAuth identity provider: `/token` issues tokens over HTTP, and `/keys` serves the JWKS.
//!
//! The token depends on the client ID: [`OAuthServer::EXPIRED`] and [`OAuthServer::WRONG_AUDIENCE`] get tokens that
//! must be rejected.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use rcgen::{KeyPair, PKCS_ED25519, SigningKey as _};
use serde_json::{Value, json};

const KEY_ID: &str = "first";
/// Timeout for reading a request.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// A server that issues signed tokens.
#[derive(Clone)]
pub struct OAuthServer {
    address: SocketAddr,
    key: Arc<KeyPair>,
}

impl OAuthServer {
    /// The issuer of every token.
    pub const ISSUER: &str = "https://issuer.example";
    /// The audience of valid tokens.
    pub const AUDIENCE: &str = "kafka";
    /// A client ID whose token expired an hour ago.
    pub const EXPIRED: &str = "expired";
    /// A client ID whose token has another audience.
    pub const WRONG_AUDIENCE: &str = "stranger";

    /// Starts a server that runs until the process exits.
    ///
    /// # Errors
    /// No port is free.
    pub fn start() -> Result<OAuthServer> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let server = OAuthServer {
            address: listener.local_addr()?,
            key: Arc::new(KeyPair::generate_for(&PKCS_ED25519)?),
        };
        let serving = server.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let server = serving.clone();
                std::thread::spawn(move || {
                    let (status, response) = match server.handle_request(&stream) {
                        Ok(response) => ("200 OK", response),
                        Err(error) => ("400 Bad Request", json!({ "error": format!("{error:#}") })),
                    };
                    // The client may have disconnected.
                    let _ = write_response(&stream, status, &response.to_string());
                });
            }
        });
        Ok(server)
    }

    /// Returns the URL of the JWKS.
    pub fn jwks_url(&self) -> String {
        format!("http://{}/keys", self.address)
    }

    /// Returns the URL of the token endpoint.
    pub fn token_url(&self) -> String {
        format!("http://{}/token", self.address)
    }

    /// Issues a token for `client`.
    ///
    /// # Errors
    /// The token cannot be signed.
    pub fn token(&self, client: &str) -> Result<String> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
        let issued_at = if client == Self::EXPIRED { now - 7_200 } else { now };
        let audience = if client == Self::WRONG_AUDIENCE {
            "somebody else"
        } else {
            Self::AUDIENCE
        };
        let claims = json!({
            "iss": Self::ISSUER, "aud": audience, "sub": client, "scope": "kafka", "iat": issued_at, "exp": issued_at + 3_600,
        });
        let header = json!({ "typ": "JWT", "alg": "EdDSA", "kid": KEY_ID });
        let message = [header, claims]
            .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()))
            .join(".");
        let signature = BASE64_URL_SAFE_NO_PAD.encode(self.key.sign(message.as_bytes())?);
        Ok(format!("{message}.{signature}"))
    }

    fn jwks(&self) -> Value {
        let key = BASE64_URL_SAFE_NO_PAD.encode(self.key.public_key_raw());
        json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "kid": KEY_ID, "x": key }] })
    }

    fn handle_request(&self, stream: &TcpStream) -> Result<Value> {
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        let mut reader = BufReader::new(stream);
        let (mut head, mut length) = (Vec::new(), 0);
        for line in (&mut reader).lines() {
            let line = line?;
            if line.is_empty() {
                break;
            }
            let (name, value) = line.split_once(':').unwrap_or((&line, ""));
            if name.eq_ignore_ascii_case("content-length") {
                length = value.trim().parse()?;
            }
            head.push(line);
        }
        // Read the whole request, because a client that is reset while sending gets no response.
        let mut form = String::new();
        reader.take(length).read_to_string(&mut form)?;
        let first = head.first().context("the request is empty")?;
        if first.split(' ').nth(1) == Some("/keys") {
            return Ok(self.jwks());
        }
        ensure!(
            form.contains("grant_type=client_credentials"),
            "{form} is not known"
        );
        Ok(
            json!({ "access_token": self.token(&authenticate_client(&head)?)?, "token_type": "Bearer", "expires_in": 3_600 }),
        )
    }
}

fn write_response(mut stream: &TcpStream, status: &str, response: &str) -> std::io::Result<()> {
    let length = response.len();
    write!(
        stream,
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{response}"
    )
}

/// Returns the client ID from basic authentication. The secret must equal the ID.
fn authenticate_client(head: &[String]) -> Result<String> {
    let basic = head.iter().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        let value = value.trim().strip_prefix("Basic ")?;
        name.eq_ignore_ascii_case("authorization").then_some(value)
    });
    let both = BASE64_STANDARD.decode(basic.context("the client sent no credentials")?)?;
    let both = String::from_utf8(both)?;
    let (client, secret) = both.split_once(':').context("there is no secret")?;
    ensure!(client == secret, "the secret of {client} is wrong");
    Ok(client.to_owned())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use net::http::{self, Request};

    use super::*;

    fn send_request(server: &OAuthServer, request: Request<Bytes>) -> Result<Value> {
        let address = ("127.0.0.1", server.address.port());
        let response = http::block_on(http::send_request(
            address,
            None,
            request,
            std::time::Duration::from_mins(1),
            1 << 20,
        ));
        Ok(serde_json::from_slice(
            response.map_err(anyhow::Error::msg)?.body(),
        )?)
    }

    #[test]
    fn authenticated_client_gets_a_token() -> Result<()> {
        let server = OAuthServer::start()?;
        let keys = send_request(&server, Request::get("/keys").body(Bytes::new())?)?;
        assert_eq!(keys["keys"][0]["kid"], KEY_ID);

        let form = "grant_type=client_credentials";
        let post = |basic: &str| {
            Request::post("/token")
                .header("authorization", format!("Basic {basic}"))
                .body(Bytes::from(form))
        };
        let output = send_request(&server, post(&BASE64_STANDARD.encode("me:me"))?)?;
        assert_eq!(
            output["access_token"]
                .as_str()
                .map(|token| token.split('.').count()),
            Some(3)
        );
        let output = send_request(&server, post(&BASE64_STANDARD.encode("me:you"))?)?;
        assert_eq!(output, json!({ "error": "the secret of me is wrong" }));
        Ok(())
    }
}
