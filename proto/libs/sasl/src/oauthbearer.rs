//! The OAUTHBEARER messages (RFC 7628), as Kafka implements them.
//!
//! This module must not validate tokens.

use std::fmt::Write as _;

/// The field separator. On its own, it is the client's acknowledgement of an error.
const SEPARATOR: char = '\x01';
/// The client's response to an error challenge.
pub(crate) const ERROR_ACK: &[u8] = b"\x01";

/// The client's first message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(alias = "OAuthBearerClientInitialResponse")]
pub(crate) struct ClientInitialResponse<'a> {
    /// The authorization ID. Empty if the client acts as itself.
    pub(crate) authzid: &'a str,
    pub(crate) token: &'a str,
}

/// Parses the message. Extensions are accepted and ignored.
///
/// # Errors
/// The reason why the message is malformed.
pub(crate) fn parse(message: &[u8]) -> Result<ClientInitialResponse<'_>, &'static str> {
    let text = std::str::from_utf8(message).map_err(|_| "the message is not valid UTF-8")?;
    let (header, pairs) = text
        .split_once(SEPARATOR)
        .ok_or("the message is not in OAUTHBEARER format")?;
    let authzid = header.strip_prefix("n,").and_then(|rest| rest.strip_suffix(','));
    let authzid = match authzid.ok_or("the message does not begin with n,,")? {
        "" => "",
        named => named
            .strip_prefix("a=")
            .ok_or("the message has a malformed authorization ID")?,
    };
    let pairs = pairs
        .strip_suffix("\x01\x01")
        .ok_or("the message does not end with two 0x01 separators")?;
    let mut token = None;
    for pair in pairs.split(SEPARATOR) {
        match pair
            .split_once('=')
            .ok_or("the message has a field without a value")?
        {
            ("auth", value) => token = token.or(Some(value)),
            (key, _) if !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphabetic()) => {}
            _ => return Err("the message has an extension with an invalid name"),
        }
    }
    let (scheme, token) = token
        .and_then(|value| value.split_once(' '))
        .ok_or("the message has no token")?;
    if scheme.eq_ignore_ascii_case("bearer") {
        Ok(ClientInitialResponse {
            authzid,
            token: token.trim_start_matches(' '),
        })
    } else {
        Err("the message's authentication scheme is not Bearer")
    }
}

/// Encodes the message without an authorization ID.
pub(crate) fn encode(token: &str, extensions: &[(String, String)]) -> Vec<u8> {
    let mut text = format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}");
    for (name, value) in extensions {
        // Writing to a `String` cannot fail.
        let _ = write!(text, "{name}={value}{SEPARATOR}");
    }
    text.push(SEPARATOR);
    text.into_bytes()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn parses_token_authzid_and_extensions() {
        assert_eq!(encode("a.b.c", &[]), b"n,,\x01auth=Bearer a.b.c\x01\x01");
        let extensions = [("tenant".to_owned(), "7".to_owned())];
        assert_eq!(
            encode("a", &extensions),
            b"n,,\x01auth=Bearer a\x01tenant=7\x01\x01"
        );
        let message = encode("a.b.c", &[]);
        let parsed = parse(&message).unwrap();
        assert_eq!((parsed.authzid, parsed.token), ("", "a.b.c"));
        let parsed = parse(b"n,a=me,\x01logicalCluster=x=y\x01auth=bearer  a.b.c\x01\x01").unwrap();
        assert_eq!((parsed.authzid, parsed.token), ("me", "a.b.c"));

        for malformed in [
            &b""[..],
            ERROR_ACK,
            b"n,,\x01\x01",
            b"n,,\x01auth=Bearer a.b.c\x01",
            b"n,,\x01auth=Basic a.b.c\x01\x01",
            b"n,,\x01auth=a.b.c\x01\x01",
            b"n,,\x01auth\x01\x01",
            b"n,,\x01a1=x\x01auth=Bearer a.b.c\x01\x01",
            b"n,b=me,\x01auth=Bearer a.b.c\x01\x01",
            b"y,,\x01auth=Bearer a.b.c\x01\x01",
            b"n,,\x01auth=Bearer \xff\x01\x01",
        ] {
            assert!(parse(malformed).is_err(), "{malformed:?} was taken");
        }
    }

    proptest! {
        #[test]
        fn every_token_round_trips(token in "[-_.a-zA-Z0-9]{1,80}", noise in "[n,a=uthBer \x01]{0,40}") {
            let message = encode(&token, &[]);
            prop_assert_eq!(parse(&message).unwrap().token, &token);
            let _ = parse(noise.as_bytes());
        }
    }
}
