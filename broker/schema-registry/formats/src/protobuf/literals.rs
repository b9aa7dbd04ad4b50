//! Reads and writes the literals of a schema's text.

use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{FieldDescriptorProto, FileDescriptorProto};
use protox::file::File;

/// Returns a string literal.
pub fn quoted(bytes: &[u8]) -> String {
    let mut literal = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for ch in chunk.valid().chars() {
            match ch {
                '"' | '\\' => literal.extend(['\\', ch]),
                _ if ch.is_ascii_control() => literal.push_str(&format!("\\{:03o}", ch as u8)),
                _ => literal.push(ch),
            }
        }
        literal.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    literal + "\""
}

/// Returns the default of a field as a schema has it.
pub fn literal(field: &FieldDescriptorProto) -> Option<String> {
    let value = field.default_value.as_ref()?;
    Some(match field.r#type() {
        Type::String => quoted(value.as_bytes()),
        // The descriptor has bytes with their escapes.
        Type::Bytes => format!("\"{value}\""),
        _ => value.clone(),
    })
}

/// Returns the text that a string literal stands for.
pub fn string_value(literal: &str) -> Option<String> {
    scalar("string", literal)
}

/// Lets the library read a literal.
pub fn scalar(kind: &str, literal: &str) -> Option<String> {
    let file = File::from_source(
        "",
        &format!("message M {{ optional {kind} f = 1 [default = {literal}]; }}"),
    );
    FileDescriptorProto::from(file.ok()?)
        .message_type
        .pop()?
        .field
        .pop()?
        .default_value
}
