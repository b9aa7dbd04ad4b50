//! The client side of SASL.

use std::fmt;
use std::sync::Arc;

use config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};
use host::{OsClock, OsEntropy};
use metadata::principal::Principal;

use crate::gssapi::{GssError, Initiator, InitiatorExchange};
use crate::scram::{SaltedPasswordCache, ScramClient};
use crate::scram_keys::random_string;
use crate::token_source::TokenProvider;
use crate::url_fetch::FetchFn;
use crate::{SaslError, oauthbearer, plain};

/// A SASL client with fixed credentials, usable for any number of connections.
#[doc(alias = "SaslClientAuthenticator")]
pub struct SaslClient {
    mechanism: SaslMechanism,
    credentials: ClientCredentials,
}

enum ClientCredentials {
    Plain {
        user: String,
        password: Secret,
    },
    Scram {
        user: String,
        password: Arc<SaltedPasswordCache>,
        is_delegation_token: bool,
    },
    Kerberos(Result<Arc<Initiator>, GssError>),
    Token {
        tokens: Box<TokenProvider>,
        extensions: Vec<(String, String)>,
    },
}

impl fmt::Debug for SaslClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslClient")
            .field("mechanism", &self.mechanism)
            .finish_non_exhaustive()
    }
}

impl SaslClient {
    /// Creates a client from its settings.
    pub fn open(settings: &SaslClientSettings, fetch: &FetchFn) -> Arc<SaslClient> {
        let credentials = match settings.credentials.clone() {
            SaslCredentials::Kerberos(kerberos) => ClientCredentials::Kerberos(Initiator::open(&kerberos)),
            SaslCredentials::Password { user, password }
            | SaslCredentials::DelegationToken {
                id: user,
                hmac: password,
            } => match settings.mechanism {
                SaslMechanism::Scram(mechanism) => ClientCredentials::Scram {
                    user,
                    password: SaltedPasswordCache::new(mechanism, &password),
                    is_delegation_token: matches!(
                        settings.credentials,
                        SaslCredentials::DelegationToken { .. }
                    ),
                },
                _ => ClientCredentials::Plain { user, password },
            },
            SaslCredentials::Token(source) => {
                let tokens = TokenProvider::new(&source, fetch, Arc::new(OsClock::new()));
                ClientCredentials::Token {
                    tokens: Box::new(tokens),
                    extensions: source.extensions,
                }
            }
        };
        Arc::new(SaslClient {
            mechanism: settings.mechanism,
            credentials,
        })
    }

    /// Returns the name of the mechanism to request.
    pub fn mechanism(&self) -> &'static str {
        self.mechanism.name()
    }

    /// Returns the principal as which the client authenticates, if its settings show that.
    pub fn principal(&self) -> Option<Principal> {
        match &self.credentials {
            ClientCredentials::Plain { user, .. }
            | ClientCredentials::Scram {
                user,
                is_delegation_token: false,
                ..
            } => Some(Principal::user(user)),
            ClientCredentials::Kerberos(initiator) => initiator.as_ref().ok()?.user(),
            _ => None,
        }
    }

    /// Starts an exchange with a host, and returns it with the first token to send.
    ///
    /// # Errors
    /// The first token cannot be built, for example because no OAuth token can be fetched.
    pub async fn start(&self, host: &str) -> Result<(ClientExchange, Vec<u8>), SaslError> {
        match (&self.credentials, self.mechanism) {
            (ClientCredentials::Plain { user, password }, SaslMechanism::Plain) => {
                let first = plain::encode(user, password.reveal());
                Ok((ClientExchange(ExchangeState::PasswordSent), first))
            }
            (ClientCredentials::Kerberos(initiator), SaslMechanism::Gssapi) => {
                let (exchange, first) = initiator.clone()?.start(host).await?;
                Ok((ClientExchange(ExchangeState::Kerberos(Box::new(exchange))), first))
            }
            (
                ClientCredentials::Scram {
                    user,
                    password,
                    is_delegation_token,
                },
                SaslMechanism::Scram(_),
            ) => {
                let mut scram = ScramClient::new(user, password, random_string(&OsEntropy));
                if *is_delegation_token {
                    scram.use_delegation_token();
                }
                let first = scram.client_first();
                Ok((ClientExchange(ExchangeState::Scram(Box::new(scram))), first))
            }
            (ClientCredentials::Token { tokens, extensions }, SaslMechanism::OauthBearer) => {
                let token = tokens.token().await.map_err(SaslError)?;
                let first = oauthbearer::encode(token.reveal(), extensions);
                Ok((ClientExchange(ExchangeState::TokenSent), first))
            }
            _ => {
                let reason = format!(
                    "the configured credentials cannot be used with SASL mechanism {}",
                    self.mechanism()
                );
                Err(SaslError(reason))
            }
        }
    }
}

/// The client state of one SASL exchange.
pub struct ClientExchange(ExchangeState);

enum ExchangeState {
    PasswordSent,
    Scram(Box<ScramClient>),
    Kerberos(Box<InitiatorExchange>),
    TokenSent,
    /// The server rejected the token for this reason.
    Rejected(String),
}

impl fmt::Debug for ClientExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientExchange").finish_non_exhaustive()
    }
}

impl ClientExchange {
    /// Processes a server challenge. Returns the next token to send, or `None` when authentication is complete. The
    /// caller must also pass in the server's final success message, because it proves the server's identity.
    ///
    /// # Errors
    /// The server rejects the client, or fails to prove its identity.
    pub fn evaluate_challenge(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, SaslError> {
        match &mut self.0 {
            ExchangeState::PasswordSent => Ok(None),
            ExchangeState::Kerberos(exchange) => Ok(exchange.evaluate(challenge)?),
            ExchangeState::Scram(scram) => scram.evaluate_challenge(challenge).map_err(SaslError),
            ExchangeState::TokenSent if challenge.is_empty() => Ok(None),
            // The server sends the reason first, and the failure only after the client acknowledges it.
            ExchangeState::TokenSent => {
                let reason = String::from_utf8_lossy(challenge).escape_debug().to_string();
                self.0 = ExchangeState::Rejected(reason);
                Ok(Some(oauthbearer::ERROR_ACK.to_vec()))
            }
            ExchangeState::Rejected(reason) => {
                Err(SaslError(format!("the server rejected the token: {reason}")))
            }
        }
    }
}
