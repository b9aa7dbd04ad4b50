//! The end that logs in.

use std::fmt;
use std::sync::Arc;

use host::{OsClock, OsEntropy};
use metadata::config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};

use crate::fetch::Fetch;
use crate::keys::random_text;
use crate::scram::{Password, Proving};
use crate::token_source::Tokens;
use crate::{SaslError, bearer, plain};

/// Logs in wherever it is wanted, always as the same one.
pub struct Login {
    mechanism: SaslMechanism,
    with: With,
}

enum With {
    Plain { user: String, password: Secret },
    Scram { user: String, password: Arc<Password> },
    Token(Box<Tokens>),
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login")
            .field("mechanism", &self.mechanism)
            .finish_non_exhaustive()
    }
}

impl Login {
    /// Gets ready.
    pub fn open(settings: &SaslClientSettings, fetch: &Fetch) -> Arc<Login> {
        let with = match settings.credentials.clone() {
            SaslCredentials::Password { user, password } => match settings.mechanism {
                SaslMechanism::Scram(mechanism) => With::Scram {
                    user,
                    password: Password::new(mechanism, &password),
                },
                _ => With::Plain { user, password },
            },
            SaslCredentials::Token(source) => {
                let tokens = Tokens::new(&source, fetch, Arc::new(OsClock::new()));
                With::Token(Box::new(tokens))
            }
        };
        Arc::new(Login {
            mechanism: settings.mechanism,
            with,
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
    pub async fn begin(&self) -> Result<(LoginExchange, Vec<u8>), SaslError> {
        match (&self.with, self.mechanism) {
            (With::Plain { user, password }, SaslMechanism::Plain) => {
                let first = plain::write(user, password.reveal());
                Ok((LoginExchange(Step::Password), first))
            }
            (With::Scram { user, password }, SaslMechanism::Scram(_)) => {
                let proving = Proving::new(user, password, random_text(&OsEntropy));
                let first = proving.first();
                Ok((LoginExchange(Step::Scram(Box::new(proving))), first))
            }
            (With::Token(tokens), SaslMechanism::OauthBearer) => {
                let token = tokens.token().await.map_err(SaslError)?;
                let first = bearer::write(token.reveal());
                Ok((LoginExchange(Step::Token), first))
            }
            _ => {
                let why = format!("{} does not take what there is to log in with", self.mechanism());
                Err(SaslError(why))
            }
        }
    }
}

/// One login, token by token.
pub struct LoginExchange(Step);

enum Step {
    /// It was shown.
    Password,
    Scram(Box<Proving>),
    /// It was shown.
    Token,
    /// It was refused, for this reason.
    Refused(String),
}

impl fmt::Debug for LoginExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginExchange").finish_non_exhaustive()
    }
}

impl LoginExchange {
    /// Takes an answer of the other end; gives the next token to be sent, or nothing when he is in. Whoever is told by the other
    /// end that the login is done must still hand in what came with it: only then is it known who that other end is.
    ///
    /// # Errors
    /// When the other end is not who it should be, or refuses.
    pub fn answer(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, SaslError> {
        match &mut self.0 {
            Step::Password => Ok(None),
            Step::Scram(proving) => proving.answer(challenge).map_err(SaslError),
            Step::Token if challenge.is_empty() => Ok(None),
            // The reason comes first; the refusal itself follows when it was taken note of.
            Step::Token => {
                let why = String::from_utf8_lossy(challenge).escape_debug().to_string();
                self.0 = Step::Refused(why);
                Ok(Some(bearer::UNDERSTOOD.to_vec()))
            }
            Step::Refused(why) => Err(SaslError(format!("the token is refused: {why}"))),
        }
    }
}
