//! The PLAIN message (RFC 4616): `authzid \0 user \0 password`.
//!
//! This module must not check passwords.

/// A parsed PLAIN message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct PlainMessage<'a> {
    /// The authorization ID. Empty if the client acts as itself.
    pub(crate) authzid: &'a str,
    pub(crate) user: &'a str,
    pub(crate) password: &'a str,
}

/// Parses the message.
///
/// # Errors
/// The reason why the message is malformed.
pub(crate) fn parse(token: &[u8]) -> Result<PlainMessage<'_>, &'static str> {
    let text = std::str::from_utf8(token).map_err(|_| "the PLAIN message is not valid UTF-8")?;
    let mut parts = text.split('\0');
    let (Some(authzid), Some(user), Some(password), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return Err("the PLAIN message does not have three fields");
    };
    if user.is_empty() {
        return Err("no user name was given");
    }
    if password.is_empty() {
        return Err("no password was given");
    }
    Ok(PlainMessage {
        authzid,
        user,
        password,
    })
}

/// Encodes the message without an authorization ID.
pub(crate) fn encode(user: &str, password: &str) -> Vec<u8> {
    format!("\0{user}\0{password}").into_bytes()
}
