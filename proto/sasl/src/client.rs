//! The end that logs in.

use std::fmt;
use std::sync::Arc;

use host::{OsClock, OsEntropy};
use metadata::config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};

use crate::fetch::FetchFn;
use crate::scram::{SaltedPasswordCache, ScramClient};
use crate::scram_keys::random_string;
use crate::token_source::TokenProvider;
use crate::{SaslError, oauthbearer, plain};

/// Logs in wherever it is wanted, always as the same one.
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
    },
    Token(Box<TokenProvider>),
}

impl fmt::Debug for SaslClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslClient")
            .field("mechanism", &self.mechanism)
            .finish_non_exhaustive()
    }
}

impl SaslClient {
    /// Gets ready.
    pub fn open(settings: &SaslClientSettings, fetch: &FetchFn) -> Arc<SaslClient> {
        let credentials = match settings.credentials.clone() {
            SaslCredentials::Password { user, password } => match settings.mechanism {
                SaslMechanism::Scram(mechanism) => ClientCredentials::Scram {
                    user,
                    password: SaltedPasswordCache::new(mechanism, &password),
                },
                _ => ClientCredentials::Plain { user, password },
            },
            SaslCredentials::Token(source) => {
                let tokens = TokenProvider::new(&source, fetch, Arc::new(OsClock::new()));
                ClientCredentials::Token(Box::new(tokens))
            }
        };
        Arc::new(SaslClient {
            mechanism: settings.mechanism,
            credentials,
        })
    }

    /// The mechanism to ask for.
    pub fn mechanism(&self) -> &'static str {
        self.mechanism.name()
    }

    /// Begins: with the first token to be sent.
    ///
    /// # Errors
    /// Why there is none, as when no token can be fetched.
    pub async fn start(&self) -> Result<(ClientExchange, Vec<u8>), SaslError> {
        match (&self.credentials, self.mechanism) {
            (ClientCredentials::Plain { user, password }, SaslMechanism::Plain) => {
                let first = plain::encode(user, password.reveal());
                Ok((ClientExchange(ExchangeState::PasswordSent), first))
            }
            (ClientCredentials::Scram { user, password }, SaslMechanism::Scram(_)) => {
                let scram = ScramClient::new(user, password, random_string(&OsEntropy));
                let first = scram.client_first();
                Ok((ClientExchange(ExchangeState::Scram(Box::new(scram))), first))
            }
            (ClientCredentials::Token(tokens), SaslMechanism::OauthBearer) => {
                let token = tokens.token().await.map_err(SaslError)?;
                let first = oauthbearer::encode(token.reveal());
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

/// One login, token by token.
pub struct ClientExchange(ExchangeState);

enum ExchangeState {
    /// It was shown.
    PasswordSent,
    Scram(Box<ScramClient>),
    /// It was shown.
    TokenSent,
    /// It was refused, for this reason.
    Rejected(String),
}

impl fmt::Debug for ClientExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientExchange").finish_non_exhaustive()
    }
}

impl ClientExchange {
    /// Takes an answer of the other end; gives the next token to be sent, or nothing when he is in. Whoever is told by the other
    /// end that the login is done must still hand in what came with it: only then is it known who that other end is.
    ///
    /// # Errors
    /// When the other end is not who it should be, or refuses.
    pub fn evaluate_challenge(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, SaslError> {
        match &mut self.0 {
            ExchangeState::PasswordSent => Ok(None),
            ExchangeState::Scram(scram) => scram.evaluate_challenge(challenge).map_err(SaslError),
            ExchangeState::TokenSent if challenge.is_empty() => Ok(None),
            // The reason comes first; the refusal itself follows when it was taken note of.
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
