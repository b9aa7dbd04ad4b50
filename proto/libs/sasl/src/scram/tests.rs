//! Tests of both SCRAM sides against published exchanges, another implementation and each other.

use config::Secret;
use metadata::security::ScramMechanism::{self, Sha256, Sha512};
use proptest::prelude::*;

use super::messages::{base64_decode, base64_encode};
use super::{SaltedPasswordCache, ScramClient, ScramServer, parse_client_first};
use crate::scram_keys::{client_key, derive_credential, hmac, salted_password, xor};

/// Runs both sides with fixed nonces, and returns the last three messages.
fn run_exchange(mechanism: ScramMechanism, salt: &[u8], nonces: (&str, &str)) -> [String; 3] {
    let password = SaltedPasswordCache::new(mechanism, &Secret::new("pencil"));
    let mut client = ScramClient::new("user", &password, nonces.0.to_owned());
    let first = parse_client_first(&client.client_first()).unwrap();
    let stored = derive_credential("pencil", salt, 4096, mechanism);
    let server = ScramServer::new(mechanism, stored, first, nonces.1);

    let proof = client
        .evaluate_challenge(server.server_first().as_bytes())
        .unwrap()
        .unwrap();
    let final_message = server.verify_client_final(&proof).unwrap();
    assert_eq!(client.evaluate_challenge(final_message.as_bytes()), Ok(None));
    [
        server.server_first().to_owned(),
        String::from_utf8(proof).unwrap(),
        final_message,
    ]
}

#[test]
fn exchange_matches_rfc_7677() {
    let salt = base64_decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let nonces = ("rOprNGfwEbeRWgbNEkqO", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
    let expected = [
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
         p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
        "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
    ];
    assert_eq!(run_exchange(Sha256, &salt, nonces), expected);
}

/// No RFC has an example for SHA-512. These values come from Python's `hashlib` and `hmac`.
#[test]
fn sha_512_exchange_matches_another_implementation() {
    let nonces = ("rOprNGfwEbeRWgbNEkqO", "hvYDpWUa2RaTCAfuxFIlj");
    let expected = [
        "r=rOprNGfwEbeRWgbNEkqOhvYDpWUa2RaTCAfuxFIlj,s=c2FsdCBvZiBhIHRlc3Q=,i=4096",
        "c=biws,r=rOprNGfwEbeRWgbNEkqOhvYDpWUa2RaTCAfuxFIlj,\
         p=/p7CBHjoBfLBgwFjMPxD1pkXURGPMn5iLedT13qEzOuFuDCQOifqIGPCbeYys2cQrZn9nRWiFXcnqFgLpz8cKA==",
        "v=jGy3FoXbBeDW957TuOQiX1cldwg7VbrOI9w6+20y2UZTwbqWSRvHUhokmozZemuayXLg0DeCTl7u2TlsPoWl6g==",
    ];
    assert_eq!(run_exchange(Sha512, b"salt of a test", nonces), expected);
}

/// Verifies a client-final message with this nonce and a proof from the correct password.
fn verify_with_nonce(nonce: &str) -> Result<String, &'static str> {
    let stored = derive_credential("pencil", b"salt", 4096, Sha256);
    let client_key = client_key(Sha256, &salted_password(Sha256, "pencil", b"salt", 4096));
    let server = ScramServer::new(
        Sha256,
        stored.clone(),
        parse_client_first(b"n,,n=me,r=abc").unwrap(),
        "xyz",
    );
    let final_message = format!("c=biws,r={nonce}");
    let auth_message = format!("n=me,r=abc,{},{final_message}", server.server_first());
    let proof = xor(
        &client_key,
        &hmac(Sha256, &stored.stored_key, auth_message.as_bytes()),
    );
    server.verify_client_final(format!("{final_message},p={}", base64_encode(&proof)).as_bytes())
}

#[test]
fn client_may_repeat_its_nonce_but_not_omit_the_servers() {
    assert!(verify_with_nonce("abcxyz").is_ok());
    assert!(
        verify_with_nonce("abcabcxyz").is_ok(),
        "librdkafka before 2.6.1 does so"
    );
    for wrong in ["abc", "xyz", "abcxyzabc", "abcxy"] {
        let rejected = verify_with_nonce(wrong);
        assert_eq!(rejected, Err("the nonce does not match this exchange"), "{wrong}");
    }
}

#[test]
fn first_messages_are_read_as_kafka_writes_them() {
    let read = |text: &str| parse_client_first(text.as_bytes());

    let plain = read("n,,n=a=2Cb=3Dc,r=abc").unwrap();
    assert_eq!((plain.user.as_str(), plain.is_token_auth), ("a,b=c", false));
    assert!(read("n,,n=id,r=abc,tokenauth=true").unwrap().is_token_auth);
    assert_eq!(read("y,a=other,n=me,r=abc,x=1").unwrap().authzid, "other");

    for malformed in [
        "",
        "n",
        "n,",
        "n,,",
        "n,,n=,r=abc",
        "n,,n=me,r=",
        "n,,r=abc,n=me",
        "n,,m=x,n=me,r=abc",
        "n,,n=a=2cb,r=abc",
        "n,,n=a=,r=abc",
        "n,b=me,n=me,r=abc",
        "p=tls-unique,,n=me,r=abc",
    ] {
        assert!(read(malformed).is_err(), "{malformed:?} was taken");
    }
    assert!(parse_client_first(b"n,,n=\xff,r=abc").is_err());
}

#[test]
fn client_rejects_invalid_server_messages() {
    let exchange = || {
        ScramClient::new(
            "user",
            &SaltedPasswordCache::new(Sha256, &Secret::new("pencil")),
            "abc".to_owned(),
        )
    };
    for (response, reason) in [
        ("r=xyz1,s=c2FsdA==,i=4096", "does not extend the client's nonce"),
        ("r=abc,s=c2FsdA==,i=4096", "does not extend the client's nonce"),
        ("r=abc1,s=c2FsdA==,i=4095", "4095 iterations"),
        ("r=abc1,s=c2FsdA==,i=2147483647", "2147483647 iterations"),
        ("r=abc1,s=c2FsdA==,i=x", "iterations"),
        ("r=abc1,s=c2FsdA,i=4096", "Base64"),
        ("e=other-error", "other-error"),
        ("", "lacks a required SCRAM attribute"),
    ] {
        let error = exchange().evaluate_challenge(response.as_bytes()).unwrap_err();
        assert!(error.contains(reason), "{response}: {error}");
    }

    let mut client = exchange();
    client
        .evaluate_challenge(b"r=abc1,s=c2FsdA==,i=4096")
        .unwrap()
        .unwrap();
    let error = client.evaluate_challenge(b"v=AAAA").unwrap_err();
    assert!(error.contains("SCRAM signature is invalid"), "{error}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, ..ProptestConfig::default() })]

    /// Each case hashes a password 4096 times on both sides, so eight cases suffice. The parsers get more cases below.
    #[test]
    fn correct_password_authenticates(
        user in "[^\0]{1,12}",
        password in ".{1,12}",
        salt in proptest::collection::vec(any::<u8>(), 0..24),
        is_long in any::<bool>(),
    ) {
        let mechanism = if is_long { Sha512 } else { Sha256 };
        let mut client = ScramClient::new(&user, &SaltedPasswordCache::new(mechanism, &Secret::new(&*password)), "abc".to_owned());
        let first = parse_client_first(&client.client_first()).unwrap();
        prop_assert_eq!(&first.user, &user);
        let stored = derive_credential(&password, &salt, 4096, mechanism);
        let server = ScramServer::new(mechanism, stored, first, "xyz");
        let mut proof = client.evaluate_challenge(server.server_first().as_bytes()).unwrap().unwrap();
        let final_message = server.verify_client_final(&proof).unwrap();
        prop_assert_eq!(client.evaluate_challenge(final_message.as_bytes()), Ok(None));

        // Any modification in transit is detected.
        let at = proof.len() / 2;
        proof[at] = if proof[at] == b'A' { b'B' } else { b'A' };
        prop_assert!(server.verify_client_final(&proof).is_err());
    }
}

proptest! {
    #[test]
    fn no_message_makes_either_end_panic(token in proptest::collection::vec(any::<u8>(), 0..64), text in "[nyrsipcv=,A-Z0-9/+]{0,40}") {
        for token in [token.as_slice(), text.as_bytes()] {
            let _ = parse_client_first(token);
            let first = parse_client_first(b"n,,n=me,r=a").unwrap();
            let stored = crate::scram_keys::decoy_credential(Sha256, b"secret", "me");
            prop_assert!(ScramServer::new(Sha256, stored, first, "b").verify_client_final(token).is_err());
            let mut client = ScramClient::new("me", &SaltedPasswordCache::new(Sha256, &Secret::new("x")), "a".to_owned());
            let _ = client.evaluate_challenge(token);
        }
    }
}
