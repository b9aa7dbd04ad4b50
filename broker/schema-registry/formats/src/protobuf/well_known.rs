//! The types of `google/protobuf` that have their own form in JSON.

use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, ReflectMessage as _};

use super::walk::type_name;

/// The member with the URL of an `Any`.
pub const TYPE_MEMBER: &str = "@type";
/// The member with the bytes of an `Any` that cannot be decoded, in base64. Protobuf has no JSON form for that.
pub const BYTES_MEMBER: &str = "@value";
/// The member with the fields that the schema lacks, in base64. Protobuf's JSON form would drop them.
pub const UNKNOWN_MEMBER: &str = "@unknown";

/// The JSON form of a message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// An object with its fields.
    Object,
    /// The same, but inside an `Any` it is the member `value`.
    Empty,
    Any,
    /// A string: a timestamp, a duration or a field mask.
    Text,
    /// The value of its only field: a wrapper.
    Wrapper,
    /// The same for a struct or a list, which have no other form to fall back on.
    Collection,
    /// Any JSON value.
    Value,
}

/// Returns the form of a type.
pub fn form(message: &MessageDescriptor) -> Form {
    let Some(name) = message.full_name().strip_prefix("google.protobuf.") else {
        return Form::Object;
    };
    let form = match name {
        "Empty" => Form::Empty,
        "Any" => Form::Any,
        "Timestamp" | "Duration" | "FieldMask" => Form::Text,
        "BoolValue" | "BytesValue" | "DoubleValue" | "FloatValue" | "Int32Value" | "Int64Value"
        | "StringValue" | "UInt32Value" | "UInt64Value" => Form::Wrapper,
        "Struct" | "ListValue" => Form::Collection,
        "Value" => Form::Value,
        _ => return Form::Object,
    };
    // A schema can declare a type of this name with other fields.
    let shape = |message: &MessageDescriptor| -> Vec<_> {
        let fields = message.fields();
        fields
            .map(|field| {
                (
                    field.number(),
                    field.cardinality(),
                    type_name(field.field_descriptor_proto()),
                )
            })
            .collect()
    };
    let standard = DescriptorPool::global().get_message_by_name(message.full_name());
    if standard.is_some_and(|standard| shape(&standard) == shape(message)) {
        form
    } else {
        Form::Object
    }
}

/// Returns the message that the URL of an `Any` names.
pub fn packed_type(pool: &DescriptorPool, url: &str) -> Option<MessageDescriptor> {
    pool.get_message_by_name(url.rsplit_once('/')?.1)
}

/// Returns the string for a message, unless that would change it, as for a timestamp with too many nanoseconds.
pub fn to_text(message: &DynamicMessage) -> Option<String> {
    let text = serde_json::to_value(message).ok()?.as_str()?.to_owned();
    let read = from_text(&message.descriptor(), &text).ok()?;
    let is_same = message.unknown_fields().next().is_none()
        && message
            .descriptor()
            .fields()
            .all(|field| message.get_field(&field) == read.get_field(&field));
    is_same.then_some(text)
}

/// Reads a timestamp, a duration or a field mask.
pub fn from_text(kind: &MessageDescriptor, text: &str) -> Result<DynamicMessage, String> {
    let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
    let mut finer = fraction.bytes().take_while(u8::is_ascii_digit).skip(9);
    if finer.any(|digit| digit != b'0') {
        return Err(format!("a {} has no digits below a nanosecond", kind.name()));
    }
    if text.get(16..19) == Some(":60") {
        return Err("a Timestamp has no leap seconds".to_owned());
    }
    DynamicMessage::deserialize(kind.clone(), serde_json::Value::from(text))
        .map_err(|error| error.to_string())
}
