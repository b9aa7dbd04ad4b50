//! Both ends against published and other exchanges, and against each other.

use metadata::access::ScramMechanism::{self, Sha256, Sha512};
use metadata::config::Secret;
use proptest::prelude::*;

use super::messages::{decoded, encoded};
use super::{Challenge, Password, Proving, read_client_first};
use crate::keys::{client_key, credential, hmac, salted_password, xor};

/// Plays both ends with fixed nonces; gives the three messages that depend on the password.
fn played(mechanism: ScramMechanism, salt: &[u8], nonces: (&str, &str)) -> [String; 3] {
    let password = Password::new(mechanism, &Secret::new("pencil"));
    let mut client = Proving::new("user", &password, nonces.0.to_owned());
    let first = read_client_first(&client.first()).unwrap();
    let held = credential("pencil", salt, 4096, mechanism);
    let server = Challenge::new(mechanism, held, first, nonces.1);

    let proof = client.answer(server.text().as_bytes()).unwrap().unwrap();
    let last = server.check(&proof).unwrap();
    assert_eq!(client.answer(last.as_bytes()), Ok(None));
    [server.text().to_owned(), String::from_utf8(proof).unwrap(), last]
}

#[test]
fn the_exchange_of_rfc_7677_has_its_published_messages() {
    let salt = decoded("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let nonces = ("rOprNGfwEbeRWgbNEkqO", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
    let expected = [
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
         p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
        "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
    ];
    assert_eq!(played(Sha256, &salt, nonces), expected);
}

/// No RFC has one for SHA-512: these are what Python's `hashlib` and `hmac` make.
#[test]
fn sha_512_has_the_messages_of_another_implementation() {
    let nonces = ("rOprNGfwEbeRWgbNEkqO", "hvYDpWUa2RaTCAfuxFIlj");
    let expected = [
        "r=rOprNGfwEbeRWgbNEkqOhvYDpWUa2RaTCAfuxFIlj,s=c2FsdCBvZiBhIHRlc3Q=,i=4096",
        "c=biws,r=rOprNGfwEbeRWgbNEkqOhvYDpWUa2RaTCAfuxFIlj,\
         p=/p7CBHjoBfLBgwFjMPxD1pkXURGPMn5iLedT13qEzOuFuDCQOifqIGPCbeYys2cQrZn9nRWiFXcnqFgLpz8cKA==",
        "v=jGy3FoXbBeDW957TuOQiX1cldwg7VbrOI9w6+20y2UZTwbqWSRvHUhokmozZemuayXLg0DeCTl7u2TlsPoWl6g==",
    ];
    assert_eq!(played(Sha512, b"salt of a test", nonces), expected);
}

/// A proof over a last message with this nonce, as a client makes it that knows the password.
fn answered_with(nonce: &str) -> Result<String, &'static str> {
    let held = credential("pencil", b"salt", 4096, Sha256);
    let client_key = client_key(Sha256, &salted_password(Sha256, "pencil", b"salt", 4096));
    let server = Challenge::new(
        Sha256,
        held.clone(),
        read_client_first(b"n,,n=me,r=abc").unwrap(),
        "xyz",
    );
    let last = format!("c=biws,r={nonce}");
    let signed = format!("n=me,r=abc,{},{last}", server.text());
    let proof = xor(&client_key, &hmac(Sha256, &held.stored_key, signed.as_bytes()));
    server.check(format!("{last},p={}", encoded(&proof)).as_bytes())
}

#[test]
fn a_client_may_repeat_its_nonce_but_not_leave_out_ours() {
    assert!(answered_with("abcxyz").is_ok());
    assert!(
        answered_with("abcabcxyz").is_ok(),
        "librdkafka before 2.6.1 does so"
    );
    for wrong in ["abc", "xyz", "abcxyzabc", "abcxy"] {
        let refused = answered_with(wrong);
        assert_eq!(refused, Err("the nonce is not that of this login"), "{wrong}");
    }
}

#[test]
fn first_messages_are_read_as_kafka_writes_them() {
    let read = |text: &str| read_client_first(text.as_bytes());

    let plain = read("n,,n=a=2Cb=3Dc,r=abc").unwrap();
    assert_eq!((plain.user.as_str(), plain.has_token), ("a,b=c", false));
    assert!(read("n,,n=id,r=abc,tokenauth=true").unwrap().has_token);
    assert_eq!(read("y,a=other,n=me,r=abc,x=1").unwrap().acts_as, "other");

    for bad in [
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
        assert!(read(bad).is_err(), "{bad:?} was taken");
    }
    assert!(read_client_first(b"n,,n=\xff,r=abc").is_err());
}

#[test]
fn a_client_believes_only_the_server_that_it_asked() {
    let begun = || {
        Proving::new(
            "user",
            &Password::new(Sha256, &Secret::new("pencil")),
            "abc".to_owned(),
        )
    };
    for (answer, why) in [
        ("r=xyz1,s=c2FsdA==,i=4096", "does not answer this login"),
        ("r=abc,s=c2FsdA==,i=4096", "does not answer this login"),
        ("r=abc1,s=c2FsdA==,i=4095", "4095 iterations"),
        ("r=abc1,s=c2FsdA==,i=2147483647", "2147483647 iterations"),
        ("r=abc1,s=c2FsdA==,i=x", "iterations"),
        ("r=abc1,s=c2FsdA,i=4096", "Base64"),
        ("e=other-error", "other-error"),
        ("", "parts of SCRAM"),
    ] {
        let error = begun().answer(answer.as_bytes()).unwrap_err();
        assert!(error.contains(why), "{answer}: {error}");
    }

    let mut client = begun();
    client.answer(b"r=abc1,s=c2FsdA==,i=4096").unwrap().unwrap();
    let error = client.answer(b"v=AAAA").unwrap_err();
    assert!(error.contains("does not know this user"), "{error}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, ..ProptestConfig::default() })]

    /// Each case hashes a password 4096 times at both ends: eight are enough here, the messages alone get more below.
    #[test]
    fn who_knows_the_password_is_let_in(
        user in "[^\0]{1,12}",
        password in ".{1,12}",
        salt in proptest::collection::vec(any::<u8>(), 0..24),
        is_long in any::<bool>(),
    ) {
        let mechanism = if is_long { Sha512 } else { Sha256 };
        let mut client = Proving::new(&user, &Password::new(mechanism, &Secret::new(&*password)), "abc".to_owned());
        let first = read_client_first(&client.first()).unwrap();
        prop_assert_eq!(&first.user, &user);
        let held = credential(&password, &salt, 4096, mechanism);
        let server = Challenge::new(mechanism, held, first, "xyz");
        let mut proof = client.answer(server.text().as_bytes()).unwrap().unwrap();
        let last = server.check(&proof).unwrap();
        prop_assert_eq!(client.answer(last.as_bytes()), Ok(None));

        // Whatever is changed on its way is noticed.
        let at = proof.len() / 2;
        proof[at] = if proof[at] == b'A' { b'B' } else { b'A' };
        prop_assert!(server.check(&proof).is_err());
    }
}

proptest! {
    #[test]
    fn no_message_makes_either_end_panic(token in proptest::collection::vec(any::<u8>(), 0..64), text in "[nyrsipcv=,A-Z0-9/+]{0,40}") {
        for token in [token.as_slice(), text.as_bytes()] {
            let _ = read_client_first(token);
            let first = read_client_first(b"n,,n=me,r=a").unwrap();
            let held = crate::keys::decoy(Sha256, b"secret", "me");
            prop_assert!(Challenge::new(Sha256, held, first, "b").check(token).is_err());
            let mut client = Proving::new("me", &Password::new(Sha256, &Secret::new("x")), "a".to_owned());
            let _ = client.answer(token);
        }
    }
}
