//! Tests for `initial.scram.credentials`.

use bytes::Bytes;
use metadata::security::ScramMechanism::{self, Sha256, Sha512};
use proptest::prelude::*;

use super::controller;
use crate::{ControllerSettings, InitialCredential, InitialSecret, Secret};

fn read(text: &str) -> Result<Vec<InitialCredential>, String> {
    let node = controller(&[("initial.scram.credentials", text)]).unwrap();
    let settings = ControllerSettings::from_config(&node);
    let settings = settings.map_err(|errors| errors[0].to_string())?;
    Ok(settings.initial_credentials)
}

fn with_password(
    user: &str,
    mechanism: ScramMechanism,
    password: &str,
    iterations: i32,
) -> InitialCredential {
    InitialCredential {
        user: user.to_owned(),
        mechanism,
        secret: InitialSecret::Password {
            password: Secret::new(password),
            salt: None,
        },
        iterations,
    }
}

#[test]
fn several_users_parse_as_in_kafka_storage() {
    assert_eq!(read(""), Ok(Vec::new()));
    let text = "SCRAM-SHA-512=[name=alice,password=secret,iterations=8192]; SCRAM-SHA-256=[name=bob,password=\"a, b];c\"];";
    let expected = [
        with_password("alice", Sha512, "secret", 8192),
        with_password("bob", Sha256, "a, b];c", 4096),
    ];
    assert_eq!(read(text), Ok(expected.to_vec()));
    let odd = "SCRAM-SHA-512=[password=a]b=\"c,name=alice]";
    assert_eq!(
        read(odd),
        Ok(vec![with_password("alice", Sha512, "a]b=\"c", 4096)])
    );
}

#[test]
fn salt_and_salted_password_are_used_as_given() {
    let text = "SCRAM-SHA-256=[name=alice,salt=\"c2FsdA==\",saltedpassword=cGFzc3dvcmQ=]";
    let with = InitialSecret::Salted {
        salted_password: Bytes::from_static(b"password"),
        salt: Bytes::from_static(b"salt"),
    };
    assert_eq!(read(text).unwrap()[0].secret, with);
    let text = "SCRAM-SHA-256=[name=alice,salt=c2FsdA==,password=hidden]";
    let with = InitialSecret::Password {
        password: Secret::new("hidden"),
        salt: Some(Bytes::from_static(b"salt")),
    };
    assert_eq!(read(text).unwrap()[0].secret, with);
}

#[test]
fn invalid_entry_is_reported_by_number_without_its_value() {
    let cases = [
        ("hidden", "entry 1 has no ["),
        (
            "SCRAM-MD5=[name=a,password=hidden]",
            "entry 1 has a mechanism other than",
        ),
        (
            "SCRAM-SHA-256=[name=a,password=hidden",
            "entry 1 does not end with ]",
        ),
        ("SCRAM-SHA-256=[name=a,password=hi,dden=1]", "needs quotes"),
        ("SCRAM-SHA-256=[name=a,password=x,hidden]", "without ="),
        ("SCRAM-SHA-256=[password=hidden]", "has no name"),
        ("SCRAM-SHA-256=[name=a]", "has no password"),
        (
            "SCRAM-SHA-256=[name=a,password=hidden,password=b]",
            "has password twice",
        ),
        (
            "SCRAM-SHA-256=[name=a,password=hidden,iterations=9]",
            "between 4096 and 16384",
        ),
        (
            "SCRAM-SHA-256=[name=a,password=hidden,salt=?]",
            "salt that is not base64",
        ),
        (
            "SCRAM-SHA-256=[name=a,saltedpassword=aGlkZGVu]",
            "without its salt",
        ),
        (
            "SCRAM-SHA-256=[name=a,password=b];SCRAM-SHA-256=[name=a,password=hidden]",
            "entry 2 repeats the name and mechanism of an earlier entry",
        ),
    ];
    for (text, expected) in cases {
        let reason = read(text).unwrap_err();
        assert!(
            reason.starts_with("initial.scram.credentials: wrong type; entry "),
            "{reason}"
        );
        assert!(reason.contains(expected), "{text}: {reason}");
        assert!(!reason.contains("hidden") && !reason.contains("dden"), "{reason}");
    }
}

#[test]
fn debug_output_hides_the_password() {
    let read = read("SCRAM-SHA-256=[name=alice,password=s3cr3t]").unwrap();
    assert!(!format!("{read:?}").contains("s3cr3t"));
}

proptest! {
    #[test]
    fn every_name_and_password_in_quotes_is_read_back(name in "[^\",=\\]]{1,9}", password in "[^\"]{1,20}") {
        let text = format!("SCRAM-SHA-512=[name=\"{name}\",password=\"{password}\"]");
        prop_assert_eq!(read(&text), Ok(vec![with_password(&name, Sha512, &password, 4096)]));
    }

    #[test]
    fn no_input_makes_the_parser_panic(text in "(SCRAM-SHA-256=\\[|name=|password=|[\",;\\]= ]|a){0,20}") {
        let _ = read(&text);
    }
}
