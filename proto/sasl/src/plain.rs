//! PLAIN (RFC 4616): `authzid \0 user \0 password`.
//!
//! What must never be in it: whether the password is right.

/// What somebody says of himself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct PlainMessage<'a> {
    /// As whom he wants to act; empty where it is himself.
    pub(crate) authzid: &'a str,
    pub(crate) user: &'a str,
    pub(crate) password: &'a str,
}

/// Reads it.
///
/// # Errors
/// What is wrong with it.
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

/// Writes it, for a user who acts as himself.
pub(crate) fn encode(user: &str, password: &str) -> Vec<u8> {
    format!("\0{user}\0{password}").into_bytes()
}
