//! Every field of every message and stored record, in every version, at the limits of its type.

use bytes::Bytes;
use wire::internal_topics::{self, ConsumerGroupMemberMetadataValue, RecordKey, RecordPart};
use wire::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use wire::{ApiVersion, DecodeError, EncodeError, Message, Reader, Writer};

use crate::hex;
use crate::samples;
use crate::schema::{self, Field, Item};

const STRING_SIZE_MAX: usize = 32_767;

/// An encoded value of one field.
enum Value {
    /// It must be read, and written back to the same bytes.
    Valid(Vec<u8>),
    /// It is beyond a limit, and must be rejected.
    Invalid(Vec<u8>),
}

/// One version of a schema.
#[derive(Clone, Copy)]
struct Layout<'a> {
    message: &'a schema::Message,
    version: i16,
}

impl<'a> Layout<'a> {
    /// Returns the way to each field of this version, including those of nested structs.
    fn paths(self, fields: &'a [Field]) -> Vec<Vec<&'a Field>> {
        let mut paths = Vec::new();
        for field in fields {
            if !(field.versions.first..=field.versions.last).contains(&self.version) {
                continue;
            }
            paths.push(vec![field]);
            if let Item::Struct(name) = &field.item {
                let nested = self.paths(&self.message.structs[name]);
                paths.extend(nested.into_iter().map(|rest| [vec![field], rest].concat()));
            }
        }
        paths
    }

    fn length(self, length: usize) -> Vec<u8> {
        samples::length(self.message, self.version, length)
    }

    fn values(self, field: &Field) -> Vec<Value> {
        let items = self.items(&field.item);
        if !field.array {
            return items;
        }
        let array = |announced, count| samples::array(self.message, self.version, field, announced, count);
        // A compact length takes a second byte from 127 on. No frame can hold the longest array.
        let mut values = Vec::from([0, 126, 127].map(|count| Value::Valid(array(count, count))));
        values.push(Value::Invalid(array(i32::MAX as usize, 1)));
        values.extend(items.into_iter().map(|item| match item {
            Value::Valid(bytes) => Value::Valid([self.length(1), bytes].concat()),
            Value::Invalid(bytes) => Value::Invalid([self.length(1), bytes].concat()),
        }));
        values
    }

    fn items(self, item: &Item) -> Vec<Value> {
        let with_length = |size: usize| [self.length(size), vec![b'x'; size]].concat();
        let is_flexible = self.message.flexible.is_some_and(|first| first <= self.version);
        match item {
            Item::Int8 => numbers(1),
            Item::Int16 | Item::Uint16 | Item::Error => numbers(2),
            Item::Int32 => numbers(4),
            Item::Int64 | Item::Float64 => numbers(8),
            Item::Uuid => numbers(16),
            Item::String if is_flexible => vec![
                Value::Valid(with_length(0)),
                Value::Valid(with_length(STRING_SIZE_MAX)),
                Value::Invalid(with_length(STRING_SIZE_MAX + 1)),
            ],
            Item::String => vec![
                Value::Valid(vec![0, 0]),
                Value::Valid([vec![0x7f, 0xff], vec![b'x'; STRING_SIZE_MAX]].concat()),
                // The replacement of the invalid byte makes it too long.
                Value::Invalid([vec![0x7f, 0xff, 0xff], vec![b'x'; STRING_SIZE_MAX - 1]].concat()),
            ],
            Item::Bytes | Item::Records => vec![
                Value::Valid(with_length(0)),
                Value::Valid(with_length(STRING_SIZE_MAX + 1)),
                Value::Invalid(self.length(i32::MAX as usize)),
            ],
            Item::Bool | Item::Struct(_) => Vec::new(),
        }
    }
}

/// Returns zero, the signed minimum and maximum, and the unsigned maximum of a number of this size.
fn numbers(size: usize) -> Vec<Value> {
    let number = |(first, rest)| Value::Valid([vec![first], vec![rest; size - 1]].concat());
    Vec::from([(0, 0), (0x80, 0), (0x7f, 0xff), (0xff, 0xff)].map(number))
}

type RoundTrip = fn(i16, Bytes) -> Result<Bytes, DecodeError>;

/// Checks the limits of all fields, and returns the number of checks.
fn check(name: &str, message: &schema::Message, round_trip: RoundTrip) -> usize {
    let mut count = 0;
    for version in message.versions.first..=message.versions.last {
        let layout = Layout { message, version };
        for path in layout.paths(&message.fields) {
            let field = path[path.len() - 1];
            for value in layout.values(field) {
                let (Value::Valid(encoded) | Value::Invalid(encoded)) = &value;
                let body = Bytes::from(samples::body_with_value(message, version, &path, encoded));
                let is_right = match (&value, round_trip(version, body.clone())) {
                    (Value::Valid(_), written) => written == Ok(body),
                    (Value::Invalid(_), written) => written.is_err_and(|error| error.field == field.name),
                };
                let start = &encoded[..encoded.len().min(8)];
                assert!(is_right, "{name} v{version}: {} = {start:02x?}", field.name);
                count += 1;
            }
        }
    }
    count
}

fn encode<M: Message>(message: &M, version: i16) -> Result<Bytes, EncodeError> {
    let mut writer = Writer::new();
    message.encode(ApiVersion(version), &mut writer);
    writer.finish().map(wire::Encoded::into_bytes)
}

fn message_round_trip<M: Message>(version: i16, body: Bytes) -> Result<Bytes, DecodeError> {
    let message = M::decode(ApiVersion(version), &mut Reader::new(body))?;
    Ok(encode(&message, version).unwrap())
}

fn key_round_trip<K: RecordKey>(_: i16, body: Bytes) -> Result<Bytes, DecodeError> {
    let key: K = internal_topics::decode_key([&K::KIND.to_be_bytes()[..], &body].concat().into())?;
    Ok(internal_topics::encode_key(&key).unwrap().slice(2..))
}

fn value_round_trip<K: RecordKey>(version: i16, body: Bytes) -> Result<Bytes, DecodeError> {
    let value: K::Value = internal_topics::decode_value([&version.to_be_bytes()[..], &body].concat().into())?;
    Ok(internal_topics::encode_value(&value, version).unwrap().slice(2..))
}

#[test]
fn every_message_field_round_trips_at_its_limits() {
    let apis = crate::schemas::apis();
    let mut count = 0;
    macro_rules! check_api {
        ($name:ident, $request:path, $response:path) => {
            let api = apis
                .iter()
                .find(|api| api.name == stringify!($name))
                .unwrap();
            count += check(
                <$request>::NAME,
                &api.request,
                message_round_trip::<$request>,
            );
            count += check(
                <$response>::NAME,
                &api.response,
                message_round_trip::<$response>,
            );
        };
    }
    wire::for_each_api!(check_api);
    assert!(count > 10_000, "{count}");
}

#[test]
fn every_stored_field_round_trips_at_its_limits() {
    let kinds = crate::schemas::record_kinds();
    let mut count = 0;
    macro_rules! check_record {
        ($key:path) => {
            let name = <$key>::NAME.trim_end_matches("Key");
            let kind = kinds.iter().find(|kind| kind.name == name).unwrap();
            count += check(name, &kind.key, key_round_trip::<$key>);
            count += check(name, &kind.value, value_round_trip::<$key>);
        };
    }
    wire::for_each_record!(check_record);
    assert!(count > 1_000, "{count}");
}

#[test]
fn a_string_beyond_the_limit_is_not_written() {
    let request = FindCoordinatorRequest {
        key: "k".repeat(STRING_SIZE_MAX + 1),
        ..Default::default()
    };
    for version in [2, 3] {
        let written = encode(&request, version);
        assert!(matches!(written, Err(EncodeError::TooLong { field: "key", .. })));
    }
}

#[test]
fn an_error_message_beyond_the_limit_is_truncated() {
    let response = FindCoordinatorResponse {
        error_message: Some("e".repeat(STRING_SIZE_MAX + 1)),
        ..Default::default()
    };
    for version in [2, 3] {
        let mut reader = Reader::new(encode(&response, version).unwrap());
        let read = FindCoordinatorResponse::decode(ApiVersion(version), &mut reader).unwrap();
        assert_eq!(read.error_message.unwrap().len(), STRING_SIZE_MAX);
    }
}

/// Earlier releases computed the compact length of the longest string in 16 bits.
#[test]
fn a_stored_string_with_an_overflowed_length_is_read() {
    let member = ConsumerGroupMemberMetadataValue {
        client_id: "c".repeat(STRING_SIZE_MAX),
        ..Default::default()
    };
    let stored = internal_topics::encode_value(&member, 0).unwrap();
    let at = stored
        .windows(4)
        .position(|bytes| bytes == hex("808002 63"))
        .unwrap();
    let overflowed = [&stored[..at], &hex("8080feff0f"), &stored[at + 3..]].concat();

    assert_eq!(internal_topics::decode_value(overflowed.into()), Ok(member));
}

#[test]
fn a_stored_record_has_no_memory_budget() {
    let member = ConsumerGroupMemberMetadataValue {
        subscribed_topic_names: vec![String::new(); 3_500_000],
        ..Default::default()
    };
    let stored = internal_topics::encode_value(&member, 0).unwrap();

    let read = internal_topics::decode_value::<ConsumerGroupMemberMetadataValue>(stored);

    assert_eq!(read.map(|read| read == member), Ok(true));
}
