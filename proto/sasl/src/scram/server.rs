//! The end that checks a proof.

use metadata::security::{ScramCredential, ScramMechanism};

use super::messages::{ClientFirst, base64_encode, parse_client_final};
use crate::scram_keys::{constant_time_eq, hash, hmac, xor};

/// What a client was asked to prove.
#[doc(alias = "ScramSaslServer")]
pub(crate) struct ScramServer {
    mechanism: ScramMechanism,
    credential: ScramCredential,
    client_first: ClientFirst,
    nonce: String,
    server_first: String,
}

impl ScramServer {
    /// Asks for a proof. `nonce` must be new each time.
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

    /// As it is sent.
    pub(crate) fn server_first(&self) -> &str {
        &self.server_first
    }

    /// Who is to prove it.
    pub(crate) fn user(&self) -> &str {
        &self.client_first.user
    }

    /// Checks the proof; gives what proves to the client that this end knows him.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(crate) fn verify_client_final(&self, token: &[u8]) -> Result<String, &'static str> {
        let final_message = parse_client_final(token)?;
        if final_message.gs2_header != self.client_first.gs2_header.as_bytes() {
            return Err(
                "the client-final message does not repeat the GS2 header of the client-first message",
            );
        }
        // librdkafka before 2.6.1 repeats its own nonce in front, and Apache Kafka lets it: what this end chose is there in full.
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
