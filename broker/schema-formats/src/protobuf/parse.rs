//! Parses a Protobuf schema together with its imports. It opens no file.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::{DynamicMessage, FieldDescriptor, FileDescriptor, OneofDescriptor, Syntax, Value};

use super::declared::{Declared, decode_descriptor, imports};
use super::defaults;
use super::link::{Checks, Linker};
use super::options::{Names, Options, is_confluent_meta};
use super::print::print;
use super::walk::{Path, camel_case, for_each_field, scopes};
use crate::limits::{SchemaError, invalid};
use crate::source::{Import, Normalization};

/// The file name of the schema itself. Clients replace it.
const ROOT_NAME: &str = "default";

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
    relaxed: BTreeSet<String>,
    /// The files whose types are used without an import.
    unimported: BTreeSet<String>,
    flaw: Option<String>,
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

/// Parses a schema and the files that it imports, each of which comes after its own imports.
pub fn parse(text: &str, imports: &[Import<'_>]) -> Result<ProtobufSchema, SchemaError> {
    let mut linker = Linker::default();
    for import in imports.iter().filter(|import| import.name != ROOT_NAME) {
        if linker.pool.get_file_by_name(import.name).is_none()
            && let Err(reason) =
                Declared::read(import.text).and_then(|file| linker.add(import.name, &file, Checks::Stored))
        {
            return invalid(format!("{}: {reason}", import.name));
        }
    }
    Declared::read(text)
        .and_then(|file| link(file, linker))
        .or_else(invalid)
}

/// Returns the oneof of a field, unless it is the one that `optional` makes in proto3, which the schema does not declare.
pub fn declared_oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    if field.field_descriptor_proto().proto3_optional() {
        return None;
    }
    field.containing_oneof()
}

fn link(mut declared: Declared, imported: Linker) -> Result<ProtobufSchema, String> {
    let mut linker = imported.clone();
    let (unimported, flaw) = match linker.add(ROOT_NAME, &declared, Checks::New) {
        Ok(unimported) => (unimported, None),
        Err(flaw) => {
            linker = imported;
            let added = linker.add(ROOT_NAME, &declared, Checks::Stored);
            (added.map_err(|_| flaw.clone())?, Some(flaw))
        }
    };
    let file = linker
        .pool
        .get_file_by_name(ROOT_NAME)
        .expect("the file was added under this name");
    copy_types(file.file_descriptor_proto().clone(), &mut declared.proto);
    check_groups(&declared.proto)?;
    let invalid_default = defaults::resolve(&mut declared, &linker.pool)?;
    if declared.options.values().any(is_confluent_meta) {
        // Connect uses these options without their import. They stay undeclared if the schema has taken their names.
        let mut with_meta = linker.clone();
        if with_meta.open("confluent/meta.proto").is_ok() {
            linker = with_meta;
        }
    }
    let entries = declared
        .options
        .keys()
        .filter(|path| declared.is_implied_entry(path));
    let implied_entries = entries.cloned().collect();
    let names = Names::new(&linker.pool);
    let mut options = BTreeMap::new();
    for (path, written) in declared.options {
        let interpreted = Options::interpret(written, &names)?;
        if !interpreted.is_empty() {
            options.insert(path, interpreted);
        }
    }
    let schema = ProtobufSchema {
        file,
        proto: Box::new(declared.proto),
        options,
        implied_entries,
        relaxed: linker.relaxed,
        unimported,
        flaw: flaw.or(invalid_default),
    };
    if declared.source.is_none() {
        let printed = Declared::read(&print(&schema, Normalization::Off));
        printed.map_err(|reason| format!("the descriptor has no valid text: {reason}"))?;
    }
    Ok(schema)
}

fn copy_types(mut resolved: FileDescriptorProto, declared: &mut FileDescriptorProto) {
    let mut types = BTreeMap::new();
    for_each_field(&mut resolved, |path, _, field| {
        types.insert(
            path,
            (field.r#type, field.type_name.take(), field.extendee.take()),
        );
    });
    for_each_field(declared, |path, _, field| {
        let (kind, type_name, extendee) = types.remove(&path).unwrap_or_default();
        field.r#type = kind;
        field.type_name = type_name;
        field.extendee = extendee;
    });
    declared.service = resolved.service;
}

/// A text declares a group in its field, but a forged descriptor can use any message as one.
fn check_groups(file: &FileDescriptorProto) -> Result<(), String> {
    for scope in scopes(file) {
        let mut unused: BTreeSet<String> = scope
            .messages
            .iter()
            .map(|message| scope.name_of(message.name()))
            .collect();
        for field in scope.fields.iter().chain(scope.extensions) {
            if field.r#type() == Type::Group && !unused.remove(field.type_name()) {
                return Err(format!("the group {} does not declare its type", field.name()));
            }
        }
    }
    Ok(())
}

fn set_options(file: &mut DynamicMessage, path: &[i32], encoded: &[u8]) -> Option<()> {
    let mut declaration = file;
    for step in path.chunks_exact(2) {
        let list = declaration
            .get_field_by_number_mut(step[0] as u32)?
            .as_list_mut()?;
        declaration = list.get_mut(step[1] as usize)?.as_message_mut()?;
    }
    if !encoded.is_empty() {
        let options = declaration
            .get_field_by_name_mut("options")
            .and_then(Value::as_message_mut)?;
        options.merge(encoded).ok()?;
    }
    Some(())
}
