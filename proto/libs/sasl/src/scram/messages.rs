//! Parsing and escaping for the four SCRAM messages.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

/// The client-first message.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ClientFirstMessage")]
pub(crate) struct ClientFirst {
    /// The GS2 header, which the client-final message repeats.
    pub(super) gs2_header: String,
    /// The rest of the message as received. It is part of the signed data.
    pub(super) bare: String,
    /// The authorization ID. Empty if the client acts as itself.
    pub(crate) authzid: String,
    pub(crate) user: String,
    pub(super) nonce: String,
    /// True if the user name is a delegation token ID.
    pub(crate) is_token_auth: bool,
}

/// The client-final message.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ClientFinalMessage")]
pub(super) struct ClientFinal<'a> {
    pub(super) gs2_header: Vec<u8>,
    pub(super) nonce: &'a str,
    /// The signed part of the message.
    pub(super) without_proof: &'a str,
    pub(super) proof: Vec<u8>,
}

/// The server-first message.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ServerFirstMessage")]
pub(super) struct ServerFirst<'a> {
    pub(super) nonce: &'a str,
    pub(super) salt: Vec<u8>,
    pub(super) iterations: i32,
}

/// Parses a client-first message.
///
/// # Errors
/// The reason why the message is malformed or unsupported.
pub(crate) fn parse_client_first(token: &[u8]) -> Result<ClientFirst, &'static str> {
    let text = parse_utf8(token)?;
    let split_at = text.match_indices(',').nth(1).map(|(at, _)| at + 1);
    let (header, bare) = text.split_at(split_at.ok_or("the client-first message has no GS2 header")?);
    let mut parts = header.split(',');
    // `y` means that the client supports channel binding but believes that the server does not.
    if !matches!(parts.next(), Some("n" | "y")) {
        return Err("the client requested channel binding, which Kafka does not support");
    }
    let authzid = match parts.next().unwrap_or_default() {
        "" => String::new(),
        part => unescape_name(attribute_value(Some(part), "a=")?)?,
    };
    let mut parts = bare.split(',');
    let first = parts.next();
    if first.is_some_and(|part| part.starts_with("m=")) {
        return Err("the client requested a mandatory extension, but none is supported");
    }
    let user = unescape_name(attribute_value(first, "n=")?)?;
    let nonce = attribute_value(parts.next(), "r=")?.to_owned();
    if user.is_empty() || nonce.is_empty() {
        return Err("the user name or the nonce is empty");
    }
    let is_token_auth = parts.any(|part| part.eq_ignore_ascii_case("tokenauth=true"));
    Ok(ClientFirst {
        gs2_header: header.to_owned(),
        bare: bare.to_owned(),
        authzid,
        user,
        nonce,
        is_token_auth,
    })
}

pub(super) fn parse_client_final(token: &[u8]) -> Result<ClientFinal<'_>, &'static str> {
    let text = parse_utf8(token)?;
    let (without_proof, proof) = text
        .rsplit_once(",p=")
        .ok_or("the client-final message has no proof")?;
    let mut parts = without_proof.split(',');
    Ok(ClientFinal {
        gs2_header: base64_decode(attribute_value(parts.next(), "c=")?)?,
        nonce: attribute_value(parts.next(), "r=")?,
        without_proof,
        proof: base64_decode(proof)?,
    })
}

pub(super) fn parse_server_first(text: &str) -> Result<ServerFirst<'_>, &'static str> {
    let mut parts = text.split(',');
    Ok(ServerFirst {
        nonce: attribute_value(parts.next(), "r=")?,
        salt: base64_decode(attribute_value(parts.next(), "s=")?)?,
        iterations: attribute_value(parts.next(), "i=")?
            .parse()
            .map_err(|_| "the number of iterations is not an integer")?,
    })
}

pub(super) fn parse_utf8(token: &[u8]) -> Result<&str, &'static str> {
    std::str::from_utf8(token).map_err(|_| "the message is not valid UTF-8")
}

pub(super) fn attribute_value<'a>(part: Option<&'a str>, key: &str) -> Result<&'a str, &'static str> {
    let value = part.and_then(|part| part.strip_prefix(key));
    value.ok_or("the message lacks a required SCRAM attribute")
}

pub(super) fn base64_encode(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

pub(super) fn base64_decode(text: &str) -> Result<Vec<u8>, &'static str> {
    BASE64_STANDARD
        .decode(text)
        .map_err(|_| "the message contains invalid Base64")
}

/// Escapes commas and equal signs in a user name.
pub(super) fn escape_name(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

fn unescape_name(escaped: &str) -> Result<String, &'static str> {
    let mut name = String::with_capacity(escaped.len());
    let mut parts = escaped.split('=');
    name.push_str(parts.next().unwrap_or_default());
    for part in parts {
        let (ch, rest) = match (part.strip_prefix("2C"), part.strip_prefix("3D")) {
            (Some(rest), _) => (',', rest),
            (_, Some(rest)) => ('=', rest),
            _ => return Err("the user name has an = that is neither =2C nor =3D"),
        };
        name.push(ch);
        name.push_str(rest);
    }
    Ok(name)
}
