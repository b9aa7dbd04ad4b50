//! Decides whether a Protobuf reader understands all data of a writer. Fields match by number, and messages by name.

use std::collections::BTreeSet;

use prost_reflect::{Cardinality, FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax};

use super::schema::{ProtobufSchema, declared_oneof};
use super::walk::type_name;
use crate::incompatibility::{Comparison, Differences, incompatible, within};
use crate::limits::Budget;

/// Compares the writer's messages, and the imported ones that their fields use.
pub fn compare(reader: &ProtobufSchema, writer: &ProtobufSchema, budget: &mut Budget) -> Comparison {
    let package = reader.file.package_name();
    let written_package = writer.file.package_name();
    if package != written_package {
        return incompatible(format!(
            "the reader has the package {package:?}, and the writer {written_package:?}"
        ));
    }
    let mut pending: Vec<MessageDescriptor> = writer.file.messages().collect();
    pending.reverse();
    let mut compared = BTreeSet::new();
    let mut differences = Differences::new(budget);
    while let Some(written) = pending.pop() {
        if written.is_map_entry() || !compared.insert(written.full_name().to_owned()) {
            continue;
        }
        budget.spend(1 + written.fields().len())?;
        let result = match reader.file.parent_pool().get_message_by_name(written.full_name()) {
            Some(message) => compare_messages(&message, &written, &mut pending, Differences::new(budget)),
            None => incompatible("the reader lacks this message"),
        };
        differences.add(within(written.full_name(), result))?;
        if written.parent_file() == writer.file {
            pending.extend(written.child_messages());
        }
    }
    differences.finish()
}

fn compare_messages(
    reader: &MessageDescriptor,
    writer: &MessageDescriptor,
    pending: &mut Vec<MessageDescriptor>,
    mut differences: Differences,
) -> Comparison {
    for field in reader.fields() {
        let written = writer.get_field(field.number());
        let result = match &written {
            _ if is_required(&field) && !written.as_ref().is_some_and(is_required) => {
                incompatible("the reader requires this field, and the writer may omit it")
            }
            Some(written) => compare_fields(&field, written, pending),
            None => Ok(()),
        };
        differences.add(within(field.name(), result))?;
    }
    for written in writer
        .fields()
        .filter(|written| reader.get_field(written.number()).is_none())
    {
        if is_required(&written) {
            let reason = "the writer requires this field, and the reader lacks it";
            differences.add(within(written.name(), incompatible(reason)))?;
        }
        if let Some(oneof) = declared_oneof(&written)
            && oneof
                .fields()
                .any(|member| reader.get_field(member.number()).is_some())
        {
            let reason = format!(
                "the reader lacks this member of the oneof {}, and would take the oneof for unset",
                oneof.name()
            );
            differences.add(within(written.name(), incompatible(reason)))?;
        }
    }
    for oneof in reader.oneofs() {
        differences.add(within(oneof.name(), compare_oneof(&oneof, writer)))?;
    }
    differences.finish()
}

/// A reader keeps only one member of a oneof, so the writer must not be able to set two.
fn compare_oneof(oneof: &OneofDescriptor, writer: &MessageDescriptor) -> Comparison {
    let mut written = oneof
        .fields()
        .filter_map(|member| writer.get_field(member.number()));
    let Some(first) = written.next() else {
        return Ok(());
    };
    match written.find(|other| {
        other.containing_oneof().is_none() || other.containing_oneof() != first.containing_oneof()
    }) {
        Some(other) => incompatible(format!(
            "the writer may set both {} and {}, and the reader's oneof keeps only one",
            first.name(),
            other.name()
        )),
        None => Ok(()),
    }
}

fn compare_fields(
    reader: &FieldDescriptor,
    writer: &FieldDescriptor,
    pending: &mut Vec<MessageDescriptor>,
) -> Comparison {
    let is_repeated = |field: &FieldDescriptor| field.cardinality() == Cardinality::Repeated;
    match (reader.kind(), writer.kind()) {
        (Kind::Message(entry), Kind::Message(written)) if entry.is_map_entry() && written.is_map_entry() => {
            within(
                "key",
                compare_types(
                    &entry.map_entry_key_field(),
                    &written.map_entry_key_field(),
                    pending,
                ),
            )?;
            within(
                "value",
                compare_types(
                    &entry.map_entry_value_field(),
                    &written.map_entry_value_field(),
                    pending,
                ),
            )
        }
        (Kind::Message(_) | Kind::String | Kind::Bytes, _) => compare_types(reader, writer, pending),
        _ if is_repeated(reader) != is_repeated(writer) => {
            incompatible("only one side repeats this number, and the other cannot read a packed list")
        }
        _ => compare_types(reader, writer, pending),
    }
}

fn compare_types(
    reader: &FieldDescriptor,
    writer: &FieldDescriptor,
    pending: &mut Vec<MessageDescriptor>,
) -> Comparison {
    let is_varint = |kind: &Kind| {
        matches!(
            kind,
            Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_)
        )
    };
    let is_readable = match (reader.kind(), writer.kind()) {
        (Kind::Message(message), Kind::Message(written)) => {
            let is_same = message.full_name() == written.full_name()
                && message.is_map_entry() == written.is_map_entry()
                && reader.is_group() == writer.is_group();
            pending.push(written);
            is_same
        }
        // A proto2 reader treats an unknown value as a missing field.
        (Kind::Enum(values), written)
            if is_required(reader) && values.parent_file().syntax() == Syntax::Proto2 =>
        {
            written.as_enum().is_some_and(|written| {
                written.parent_file().syntax() == Syntax::Proto2
                    && written
                        .values()
                        .all(|value| values.get_value(value.number()).is_some())
            })
        }
        (Kind::String, Kind::Bytes) => {
            return incompatible(
                "the reader's string rejects those of the writer's bytes that are not UTF-8",
            );
        }
        (Kind::Bytes, Kind::String)
        | (Kind::Sint32 | Kind::Sint64, Kind::Sint32 | Kind::Sint64)
        | (Kind::Fixed32 | Kind::Sfixed32, Kind::Fixed32 | Kind::Sfixed32)
        | (Kind::Fixed64 | Kind::Sfixed64, Kind::Fixed64 | Kind::Sfixed64) => true,
        (kind, written) => kind == written || (is_varint(&kind) && is_varint(&written)),
    };
    if is_readable {
        return Ok(());
    }
    let [read, written] = [reader, writer].map(|field| type_name(field.field_descriptor_proto()));
    incompatible(format!(
        "the reader's {read} cannot read the writer's {written} in field {}",
        reader.number()
    ))
}

fn is_required(field: &FieldDescriptor) -> bool {
    field.cardinality() == Cardinality::Required
}
