//! Reads and writes the indexes by which a record names its message.
//!
//! Java's clients count the `message` statements of the text. The others count in the descriptor, which also has the messages
//! that maps and groups declare. A record does not say who wrote it.

use std::collections::BTreeSet;

use prost_reflect::MessageDescriptor;
use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Type;

use super::schema::ProtobufSchema;
use crate::framing::{read_zigzag, write_zigzag};

/// More levels than a schema can have.
const INDEX_COUNT_MAX: i64 = 128;

/// Takes the indexes, and returns the one or two messages that they can name.
pub fn read(schema: &ProtobufSchema, input: &mut &[u8]) -> Result<Vec<MessageDescriptor>, String> {
    let missing = || "the record names a message that its schema lacks".to_owned();
    let indexes = match read_zigzag(input)? {
        0 => vec![0],
        count @ 1..INDEX_COUNT_MAX => (0..count)
            .map(|_| usize::try_from(read_zigzag(input)?).map_err(|_| missing()))
            .collect::<Result<_, _>>()?,
        _ => return Err(missing()),
    };
    let mut found = Vec::from_iter(in_text(schema, &indexes));
    if let Some(message) = in_descriptor(schema, &indexes)
        && !found.contains(&message)
        && (found.is_empty() || !message.is_map_entry())
    {
        found.push(message);
    }
    if found.is_empty() {
        return Err(missing());
    }
    Ok(found)
}

/// Appends the indexes of a message, if all clients agree on them.
pub fn write(schema: &ProtobufSchema, message: &MessageDescriptor, out: &mut Vec<u8>) -> Result<(), String> {
    // The path alternates between a field of the descriptor and an index in that field.
    let indexes: Vec<usize> = message
        .path()
        .iter()
        .skip(1)
        .step_by(2)
        .map(|index| *index as usize)
        .collect();
    if in_text(schema, &indexes).as_ref() != Some(message) {
        return Err(format!(
            "Java's clients and the others give {} different indexes, so some would read another message; register the \
             schema with its nested messages before the maps and groups",
            message.full_name()
        ));
    }
    if indexes == [0] {
        out.push(0);
    } else {
        write_zigzag(indexes.len() as i64, out);
        indexes
            .into_iter()
            .for_each(|index| write_zigzag(index as i64, out));
    }
    Ok(())
}

fn in_descriptor(schema: &ProtobufSchema, indexes: &[usize]) -> Option<MessageDescriptor> {
    let (first, rest) = indexes.split_first()?;
    let top = schema.file.messages().nth(*first)?;
    rest.iter()
        .try_fold(top, |parent, index| parent.child_messages().nth(*index))
}

fn in_text(schema: &ProtobufSchema, indexes: &[usize]) -> Option<MessageDescriptor> {
    let (first, rest) = indexes.split_first()?;
    let extensions = schema.file.file_descriptor_proto().extension.iter();
    let top = statement(schema, schema.file.messages(), extensions, *first)?;
    rest.iter().try_fold(top, |parent, index| {
        let proto = parent.descriptor_proto();
        statement(
            schema,
            parent.child_messages(),
            proto.field.iter().chain(&proto.extension),
            *index,
        )
    })
}

/// Returns a message of a scope by its index among those that have their own statement.
fn statement<'a>(
    schema: &ProtobufSchema,
    messages: impl Iterator<Item = MessageDescriptor>,
    fields: impl Iterator<Item = &'a FieldDescriptorProto>,
    index: usize,
) -> Option<MessageDescriptor> {
    let groups = fields.filter(|field| field.r#type() == Type::Group);
    let groups: BTreeSet<&str> = groups
        .map(|field| field.type_name().trim_start_matches('.'))
        .collect();
    messages
        .filter(|message| {
            !groups.contains(message.full_name()) && !schema.implied_entries.contains(message.path())
        })
        .nth(index)
}
