//! Converts Protobuf data to and from Protobuf's JSON form. The data starts with the position of its message in the schema.

use prost_reflect::prost::Message as _;
use prost_reflect::{DynamicMessage, MessageDescriptor, ReflectMessage as _, SerializeOptions};

use super::parse::ProtobufSchema;
use crate::framing::{Framed, read_zigzag, write_zigzag};

/// Decodes a message, with the field names of the schema and with its default values.
pub fn decode(schema: &ProtobufSchema, framed: Framed<'_>) -> Result<String, String> {
    let mut data = framed.data;
    let descriptor = match framed.header_rest {
        Some(mut indexes) => read_message_type(schema, &mut indexes)?,
        None => read_message_type(schema, &mut data)?,
    };
    let message = DynamicMessage::decode(descriptor, data).map_err(|error| error.to_string())?;
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .skip_default_fields(false);
    let mut serializer = serde_json::Serializer::new(Vec::new());
    message
        .serialize_with_options(&mut serializer, &options)
        .map_err(|error| error.to_string())?;
    String::from_utf8(serializer.into_inner()).map_err(|error| error.to_string())
}

/// Appends a message of the type `name`, or of the schema's first type.
pub fn encode(
    schema: &ProtobufSchema,
    name: Option<&str>,
    json: &str,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let descriptor = match name {
        Some(name) => find_message(schema, name)?,
        None => schema.file.messages().next().ok_or("the schema has no message")?,
    };
    // The path alternates between a field of the descriptor and an index in that field.
    let indexes: Vec<i32> = descriptor.path().iter().copied().skip(1).step_by(2).collect();
    let message = DynamicMessage::deserialize(descriptor, &mut serde_json::Deserializer::from_str(json));
    let message = message.map_err(|error| error.to_string())?;
    check_required(&message)?;
    if indexes == [0] {
        out.push(0);
    } else {
        write_zigzag(indexes.len() as i64, out);
        indexes
            .into_iter()
            .for_each(|index| write_zigzag(index.into(), out));
    }
    message.encode(out).map_err(|error| error.to_string())
}

fn read_message_type(schema: &ProtobufSchema, input: &mut &[u8]) -> Result<MessageDescriptor, String> {
    let missing = || "the record names a message that its schema lacks".to_owned();
    let count = read_zigzag(input)?;
    let mut next_index = || usize::try_from(read_zigzag(input)?).map_err(|_| missing());
    let first = if count == 0 { 0 } else { next_index()? };
    let mut message = schema.file.messages().nth(first).ok_or_else(missing)?;
    for _ in 1..count {
        let nested = message.child_messages().nth(next_index()?);
        message = nested.ok_or_else(missing)?;
    }
    Ok(message)
}

fn find_message(schema: &ProtobufSchema, name: &str) -> Result<MessageDescriptor, String> {
    let candidates = [name.to_owned(), format!("{}.{name}", schema.file.package_name())];
    let mut found = candidates
        .iter()
        .filter_map(|name| schema.file.parent_pool().get_message_by_name(name));
    found
        .find(|message| message.parent_file() == schema.file)
        .ok_or_else(|| {
            let names: Vec<String> = schema
                .file
                .messages()
                .map(|message| message.name().to_owned())
                .collect();
            format!("the schema has no message {name}; it has {}", names.join(", "))
        })
}

/// Other libraries reject a message without a required field, but this one would write it.
fn check_required(message: &DynamicMessage) -> Result<(), String> {
    let descriptor = message.descriptor();
    if let Some(missing) = descriptor
        .fields()
        .find(|field| field.is_required() && !message.has_field(field))
    {
        return Err(format!("the required field {} is missing", missing.full_name()));
    }
    for (_, value) in message.fields() {
        let items = value.as_list().unwrap_or(std::slice::from_ref(value));
        let values = value.as_map().into_iter().flat_map(|map| map.values());
        items
            .iter()
            .chain(values)
            .filter_map(|item| item.as_message())
            .try_for_each(check_required)?;
    }
    Ok(())
}
