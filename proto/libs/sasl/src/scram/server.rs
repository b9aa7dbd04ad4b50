//! The server side of SCRAM, which verifies the client's proof.

use metadata::security::{ScramCredential, ScramMechanism};

use super::messages::{ClientFirst, base64_encode, parse_client_final};
use crate::scram_keys::{constant_time_eq, hash, hmac, xor};

/// The server state of one SCRAM exchange.
#[doc(alias = "ScramSaslServer")]
pub(crate) struct ScramServer {
    mechanism: ScramMechanism,
    credential: ScramCredential,
    client_first: ClientFirst,
    nonce: String,
    server_first: String,
}

impl ScramServer {
    /// Builds the challenge for a client. `nonce` must be fresh each time.
    pub(crate) fn new(
        mechanism: ScramMechanism,
        credential: ScramCredential,
        client: ClientFirst,
        nonce: &str,
    ) -> ScramServer {
        let nonce = format!("{}{nonce}", client.nonce);
        let text = format!(
            "r={nonce},s={},i={}",
            base64_encode(&credential.salt),
            credential.iterations
        );
        ScramServer {
            mechanism,
            credential,
            client_first: client,
            nonce,
            server_first: text,
        }
    }

    /// Returns the server-first message.
    pub(crate) fn server_first(&self) -> &str {
        &self.server_first
    }

    /// Returns true if the user name is the ID of a delegation token.
    pub(crate) fn is_token_auth(&self) -> bool {
        self.client_first.is_token_auth
    }

    /// Returns the user name that the client claims.
    pub(crate) fn user(&self) -> &str {
        &self.client_first.user
    }

    /// Verifies the client's proof, and returns the server-final message with the server's signature.
    ///
    /// # Errors
    /// The reason why verification failed.
    pub(crate) fn verify_client_final(&self, token: &[u8]) -> Result<String, &'static str> {
        let final_message = parse_client_final(token)?;
        if final_message.gs2_header != self.client_first.gs2_header.as_bytes() {
            return Err(
                "the client-final message does not repeat the GS2 header of the client-first message",
            );
        }
        // librdkafka before 2.6.1 prepends its nonce a second time. Apache Kafka accepts that, because the server's
        // nonce is intact.
        if !final_message.nonce.ends_with(&self.nonce) {
            return Err("the nonce does not match this exchange");
        }
        let auth_message = format!(
            "{},{},{}",
            self.client_first.bare, self.server_first, final_message.without_proof
        );
        let signature = hmac(
            self.mechanism,
            &self.credential.stored_key,
            auth_message.as_bytes(),
        );
        if final_message.proof.len() != signature.len() {
            return Err("the proof has the wrong length for this mechanism");
        }
        let client_key = xor(&final_message.proof, &signature);
        if !constant_time_eq(&hash(self.mechanism, &client_key), &self.credential.stored_key) {
            return Err("wrong password");
        }
        let proof = hmac(
            self.mechanism,
            &self.credential.server_key,
            auth_message.as_bytes(),
        );
        Ok(format!("v={}", base64_encode(&proof)))
    }
}
