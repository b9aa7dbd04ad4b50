//! The parser for `initial.scram.credentials`, the users of a new cluster, in the notation of `kafka-storage format
//! --add-scram`.
//!
//! This module must not include any part of the value in an error.

use std::fmt;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use metadata::secret::Secret;
use metadata::security::ScramMechanism;
use metadata::security::scram::{ITERATIONS_MAX, ITERATIONS_MIN};

use crate::error::{ConfigError, ConfigErrorKind};
use crate::keys::INITIAL_SCRAM_CREDENTIALS;
use crate::node::NodeConfig;

/// All credentials must fit into one batch of the metadata log.
const TEXT_BYTES_MAX: usize = 100_000;
const EXAMPLE: &str = "SCRAM-SHA-512=[name=alice,password=secret], with semicolons between entries";

/// A SCRAM user that a new cluster starts with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialCredential {
    pub user: String,
    pub mechanism: ScramMechanism,
    pub secret: InitialSecret,
    pub iterations: i32,
}

/// The secret of an initial user.
#[derive(Clone, PartialEq, Eq)]
pub enum InitialSecret {
    /// A plaintext password.
    Password {
        password: Secret,
        /// `None` means a random salt.
        salt: Option<Bytes>,
    },
    /// A password that is already salted and hashed.
    Salted {
        /// The result of all iterations.
        salted_password: Bytes,
        salt: Bytes,
    },
}

impl fmt::Debug for InitialSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// Parses the initial credentials of a configuration.
pub(crate) fn initial_credentials(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> Vec<InitialCredential> {
    let text = config.get(INITIAL_SCRAM_CREDENTIALS).unwrap_or_default();
    parse_credentials(&text).unwrap_or_else(|reason| {
        errors.push(ConfigError::new(
            INITIAL_SCRAM_CREDENTIALS.name,
            None,
            ConfigErrorKind::WrongType,
            reason,
        ));
        Vec::new()
    })
}

/// Parses all entries. An error identifies the entry by its number.
fn parse_credentials(text: &str) -> Result<Vec<InitialCredential>, String> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(format!(
            "the value is longer than {TEXT_BYTES_MAX} bytes: list only the administrators here, and \
             create the other users with `millrace user set`"
        ));
    }
    let mut found: Vec<InitialCredential> = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let number = found.len() + 1;
        let error_at = |reason: &str| format!("entry {number} {reason}; the format is {EXAMPLE}");
        let (credential, after) = parse_credential(rest).map_err(|reason| error_at(&reason))?;
        let is_same = |existing: &InitialCredential| {
            (&existing.user, existing.mechanism) == (&credential.user, credential.mechanism)
        };
        if found.iter().any(is_same) {
            return Err(error_at("repeats the name and mechanism of an earlier entry"));
        }
        found.push(credential);
        rest = after;
    }
    Ok(found)
}

/// Parses the first entry, and returns it with the remaining text.
fn parse_credential(text: &str) -> Result<(InitialCredential, &str), String> {
    let (mechanism, mut rest) = text.split_once("=[").ok_or("has no [ after its mechanism")?;
    let mut mechanisms = ScramMechanism::ALL.into_iter();
    let mechanism = mechanisms.find(|known| known.name() == mechanism.trim());
    let mechanism = mechanism.ok_or("has a mechanism other than SCRAM-SHA-256 or SCRAM-SHA-512")?;
    let mut parts = CredentialFields::default();
    loop {
        let (key, value) = rest.split_once('=').ok_or("has a field without =")?;
        let (value, remainder) = split_value(value).ok_or("does not end with ]")?;
        parts.put(key.trim(), value)?;
        match remainder {
            Remainder::More(more) => rest = more,
            Remainder::End(after) => return Ok((parts.credential(mechanism)?, after)),
        }
    }
}

/// The text that follows a value.
enum Remainder<'a> {
    /// Another field of the same credential.
    More(&'a str),
    /// The next credential, if there is one.
    End(&'a str),
}

/// Splits off a value. A quoted value may contain commas and brackets.
fn split_value(text: &str) -> Option<(&str, Remainder<'_>)> {
    if let Some(quoted) = text.strip_prefix('"') {
        let mut quotes = quoted.match_indices('"');
        let found = quotes.find_map(|(at, _)| Some((&quoted[..at], parse_remainder(&quoted[at + 1..])?)));
        if found.is_some() {
            return found;
        }
    }
    let mut ends = text.match_indices([',', ']']);
    ends.find_map(|(at, _)| Some((&text[..at], parse_remainder(&text[at..])?)))
}

/// Returns the remainder if a value can end here. A password may contain `]`, so only a `]` followed by a semicolon or
/// the end of the text closes a credential.
fn parse_remainder(text: &str) -> Option<Remainder<'_>> {
    if let Some(more) = text.strip_prefix(',') {
        return Some(Remainder::More(more));
    }
    let after = text.strip_prefix(']')?.trim_start();
    match after.strip_prefix(';') {
        Some(next) => Some(Remainder::End(next.trim_start())),
        None => after.is_empty().then_some(Remainder::End("")),
    }
}

/// The fields of one credential.
#[derive(Default)]
struct CredentialFields<'a> {
    name: Option<&'a str>,
    password: Option<&'a str>,
    salt: Option<&'a str>,
    salted_password: Option<&'a str>,
    iterations: Option<&'a str>,
}

impl<'a> CredentialFields<'a> {
    fn put(&mut self, key: &str, value: &'a str) -> Result<(), String> {
        let part = match key {
            "name" => &mut self.name,
            "password" => &mut self.password,
            "salt" => &mut self.salt,
            "saltedpassword" => &mut self.salted_password,
            "iterations" => &mut self.iterations,
            // The key is not shown, because it may be the rest of a password that contains a comma.
            _ => {
                return Err(
                    "has a field other than name, password, salt, saltedpassword or iterations (a \
                     password with a comma needs quotes)"
                        .to_owned(),
                );
            }
        };
        match part.replace(value) {
            None => Ok(()),
            Some(_) => Err(format!("has {key} twice")),
        }
    }

    fn credential(self, mechanism: ScramMechanism) -> Result<InitialCredential, String> {
        let non_empty = |part: Option<&'a str>| part.filter(|value| !value.is_empty());
        let user = non_empty(self.name).ok_or("has no name")?.to_owned();
        let iterations = match self.iterations {
            None => Some(ITERATIONS_MIN),
            Some(text) => text.parse().ok(),
        };
        let iterations = iterations
            .filter(|iterations| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(iterations))
            .ok_or_else(|| format!("needs between {ITERATIONS_MIN} and {ITERATIONS_MAX} iterations"))?;
        let decoded = |part: Option<&str>, key: &str| {
            let bytes = part.map(|text| BASE64_STANDARD.decode(text)).transpose();
            let bytes = bytes.map_err(|_| format!("has a {key} that is not base64"))?;
            Ok::<_, String>(bytes.map(Bytes::from))
        };
        let salt = decoded(non_empty(self.salt), "salt")?;
        let salted = decoded(non_empty(self.salted_password), "saltedpassword")?;
        let secret = match (non_empty(self.password), salted, salt) {
            (Some(password), None, salt) => InitialSecret::Password {
                password: Secret::new(password),
                salt,
            },
            (None, Some(salted_password), Some(salt)) => InitialSecret::Salted {
                salted_password,
                salt,
            },
            (None, Some(_), None) => return Err("has a saltedpassword without its salt".to_owned()),
            (Some(_), Some(_), _) => return Err("has both password and saltedpassword".to_owned()),
            (None, None, _) => return Err("has no password".to_owned()),
        };
        Ok(InitialCredential {
            user,
            mechanism,
            secret,
            iterations,
        })
    }
}
