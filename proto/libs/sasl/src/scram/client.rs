//! The client side of SCRAM, which proves knowledge of a password without sending it.

use std::sync::Arc;

use metadata::security::scram::{ITERATIONS_MAX, ITERATIONS_MIN};

use super::messages::{attribute_value, base64_encode, escape_name, parse_server_first, parse_utf8};
use super::password::SaltedPasswordCache;
use crate::scram_keys::{client_key, constant_time_eq, hmac, scram_keys, xor};

/// No channel binding and no authorization ID.
const GS2_HEADER: &str = "n,,";

/// The client state of one SCRAM exchange.
#[doc(alias = "ScramSaslClient")]
pub(crate) struct ScramClient {
    password: Arc<SaltedPasswordCache>,
    nonce: String,
    client_first_bare: String,
    /// The signature that the server must return.
    server_signature: Option<String>,
}

impl ScramClient {
    /// Starts an exchange. `nonce` must be fresh each time.
    pub(crate) fn new(user: &str, password: &Arc<SaltedPasswordCache>, nonce: String) -> ScramClient {
        ScramClient {
            password: Arc::clone(password),
            client_first_bare: format!("n={},r={nonce}", escape_name(user)),
            nonce,
            server_signature: None,
        }
    }

    /// Marks the user name as the ID of a delegation token.
    pub(crate) fn use_delegation_token(&mut self) {
        self.client_first_bare += ",tokenauth=true";
    }

    /// Returns the client-first message.
    pub(crate) fn client_first(&self) -> Vec<u8> {
        format!("{GS2_HEADER}{}", self.client_first_bare).into_bytes()
    }

    /// Processes a server message. Returns the client-final message, or `None` once the server's signature is verified.
    ///
    /// # Errors
    /// The message is malformed, reports an error, or fails verification.
    pub(crate) fn evaluate_challenge(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, String> {
        let text = parse_utf8(token)?;
        if let Some(reason) = text.strip_prefix("e=") {
            return Err(format!(
                "the server rejected authentication: {}",
                reason.escape_debug()
            ));
        }
        match self.server_signature.take() {
            None => self.client_final(text).map(Some),
            Some(expected) => {
                let is_server =
                    constant_time_eq(attribute_value(Some(text), "v=")?.as_bytes(), expected.as_bytes());
                let mismatch = "the server's SCRAM signature is invalid: the server does not have this user's \
                 credential and may be an impostor";
                is_server.then_some(None).ok_or_else(|| mismatch.to_owned())
            }
        }
    }

    fn client_final(&mut self, text: &str) -> Result<Vec<u8>, String> {
        let server_first = parse_server_first(text)?;
        if !server_first.nonce.starts_with(&self.nonce) || server_first.nonce.len() == self.nonce.len() {
            return Err("the server's nonce does not extend the client's nonce".to_owned());
        }
        // Fewer iterations would let an eavesdropper guess the password, and more would waste the client's CPU.
        if !(ITERATIONS_MIN..=ITERATIONS_MAX).contains(&server_first.iterations) {
            return Err(format!(
                "the server asks for {} iterations, but only {ITERATIONS_MIN} to {ITERATIONS_MAX} are accepted",
                server_first.iterations
            ));
        }
        let mechanism = self.password.mechanism;
        let salted = self.password.salted(&server_first.salt, server_first.iterations);
        let client_key = client_key(mechanism, &salted);
        let (stored_key, server_key) = scram_keys(mechanism, &salted);

        let final_message = format!(
            "c={},r={}",
            base64_encode(GS2_HEADER.as_bytes()),
            server_first.nonce
        );
        let auth_message = format!("{},{text},{final_message}", self.client_first_bare);
        let signature = hmac(mechanism, &stored_key, auth_message.as_bytes());
        self.server_signature = Some(base64_encode(&hmac(
            mechanism,
            &server_key,
            auth_message.as_bytes(),
        )));
        Ok(format!(
            "{final_message},p={}",
            base64_encode(&xor(&client_key, &signature))
        )
        .into_bytes())
    }
}
