//! Tests for the hints about common formatting mistakes.

use super::{broker, pairs};
use crate::typed_key::keys;
use crate::{ClientSettings, ConfigErrorKind, NodeConfig, Scope, catalogue};

#[test]
fn integer_overflow_error_names_the_maximum() {
    let keys = [Scope::Node, Scope::Topic]
        .into_iter()
        .flat_map(|scope| catalogue().keys(scope));
    for key in keys.filter(|key| key.value_type.bounds().is_some()) {
        let error = key.parse("99999999999999999999").unwrap_err();
        assert_eq!(error.kind, ConfigErrorKind::OutOfRange);
        let largest = error
            .allowed
            .split(" to ")
            .nth(1)
            .unwrap()
            .split(',')
            .next()
            .unwrap();
        assert!(key.parse(largest).is_ok(), "{error}");
        assert!(
            key.parse(&(largest.parse::<i128>().unwrap() + 1).to_string())
                .is_err(),
            "{error}"
        );
    }
}

#[test]
fn errors_hint_at_common_formatting_mistakes() {
    let spelled = ["1,000", "1.000", "1e6", "1GB", "1\u{a0}000", "１２"]
        .map(|text| ("log.retention.bytes", text, "digits 0 to 9 only"));
    let others = [
        ("log.cleaner.min.cleanable.ratio", "0,5", "as in 0.5"),
        ("num.partitions", "3 # for now", "a line of its own"),
        ("compression.type", "\"zstd\"", "quotes"),
        ("process.roles", "“broker”", "quotes"),
    ];
    for (key, text, words) in spelled.into_iter().chain(others) {
        let message = broker(&[(key, text)]).unwrap_err()[0].to_string();
        assert!(message.contains(words), "{message}");
    }
}

#[test]
fn quotes_around_a_value_are_kept_with_a_warning() {
    let node = broker(&[("broker.rack", "\"a\"")]).unwrap();
    assert_eq!(node.get(keys::BROKER_RACK).unwrap(), "\"a\"");
    assert_eq!(
        node.warnings()[0].to_string(),
        "broker.rack: quotes count as part of the value"
    );
}

#[test]
fn empty_variable_is_unset_except_for_endpoint_identification() {
    let empty = pairs(&[
        ("MILLRACE_CONF_BROKER_RACK", ""),
        ("MILLRACE_CONF_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM", ""),
    ]);
    let node = NodeConfig::resolve(
        Some("process.roles=broker\nnode.id=1\nbroker.rack=a"),
        &empty,
        &[],
    )
    .unwrap();
    assert_eq!(node.get(keys::BROKER_RACK).unwrap(), "a");
    assert_eq!(node.get(keys::SSL_ENDPOINT_IDENTIFICATION_ALGORITHM), None);
}

/// If the key were ignored, the client would connect in plaintext.
#[test]
fn non_breaking_spaces_before_a_security_key_are_ignored() {
    assert!(
        ClientSettings::parse("\u{a0}\u{a0}security.protocol=SSL")
            .unwrap()
            .tls
            .is_some()
    );
}
