//! A parsed Protobuf schema.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, FieldDescriptor, FileDescriptor, OneofDescriptor, Syntax, Value};

use super::declared::{decode_descriptor, imports};
use super::options::Options;
use super::walk::{Path, camel_case, for_each_field};
use crate::limits::{SchemaError, invalid};

/// The file name of the schema itself. Clients replace it.
pub(super) const ROOT_NAME: &str = "default";

/// A file whose imports and names are resolved.
#[derive(Debug)]
pub struct ProtobufSchema {
    /// The file as the pool has it, for comparing schemas and converting records.
    pub(super) file: FileDescriptor,
    /// The declarations as they were written, with full type names and without options.
    pub(super) proto: Box<FileDescriptorProto>,
    pub(super) options: BTreeMap<Path, Options>,
    /// The messages that the text declares by `map<>`.
    pub(super) implied_entries: BTreeSet<Path>,
    /// The proto3 files that the pool has as proto2.
    pub(super) relaxed: BTreeSet<String>,
    /// The files whose types are used without an import.
    pub(super) unimported: BTreeSet<String>,
    pub(super) flaw: Option<String>,
}

impl ProtobufSchema {
    /// Returns the descriptor in base64. It has no place for undeclared options, and imports exactly the files that exist and
    /// that clients need to load it.
    pub fn descriptor(&self) -> Option<String> {
        let mut proto = FileDescriptorProto {
            name: Some(ROOT_NAME.to_owned()),
            dependency: Vec::new(),
            public_dependency: Vec::new(),
            weak_dependency: Vec::new(),
            ..*self.proto.clone()
        };
        let existing = imports(&self.proto).into_iter().filter(|(_, _, name)| {
            *name != ROOT_NAME && self.file.parent_pool().get_file_by_name(name).is_some()
        });
        for (index, (_, modifier, name)) in (0..).zip(existing) {
            proto.dependency.push(name.to_owned());
            match modifier {
                "public " => proto.public_dependency.push(index),
                "weak " => proto.weak_dependency.push(index),
                _ => {}
            }
        }
        proto.dependency.extend(self.unimported.iter().cloned());
        for_each_field(&mut proto, |_, _, field| {
            field.json_name = Some(field.json_name.take().unwrap_or_else(|| camel_case(field.name())));
        });
        let mut descriptor = decode_descriptor(&proto.encode_to_vec()).ok()?;
        for (path, options) in &self.options {
            set_options(&mut descriptor, path, &options.known.encode_to_vec())?;
        }
        Some(STANDARD.encode(descriptor.encode_to_vec()))
    }

    /// Rejects a schema that was parsed only because another registry may have stored it.
    pub fn check_new(&self) -> Result<(), SchemaError> {
        self.flaw.as_ref().map_or(Ok(()), invalid)
    }

    /// Returns true if a field that is not set differs from one with its default value.
    pub(super) fn has_presence(&self, field: &FieldDescriptor) -> bool {
        let file = field.parent_file();
        let is_proto2 = file.syntax() == Syntax::Proto2 && !self.relaxed.contains(file.name());
        field.supports_presence()
            && (is_proto2 || field.containing_oneof().is_some() || field.kind().as_message().is_some())
    }
}

/// Returns the oneof of a field, unless it is the one that `optional` makes in proto3, which the schema does not declare.
pub fn declared_oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    if field.field_descriptor_proto().proto3_optional() {
        return None;
    }
    field.containing_oneof()
}

fn set_options(file: &mut DynamicMessage, path: &[i32], encoded: &[u8]) -> Option<()> {
    let mut declaration = file;
    for &[field, index] in path.as_chunks().0 {
        let list = declaration.get_field_by_number_mut(field as u32)?.as_list_mut()?;
        declaration = list.get_mut(index as usize)?.as_message_mut()?;
    }
    if !encoded.is_empty() {
        let options = declaration
            .get_field_by_name_mut("options")
            .and_then(Value::as_message_mut)?;
        options.merge(encoded).ok()?;
    }
    Some(())
}
