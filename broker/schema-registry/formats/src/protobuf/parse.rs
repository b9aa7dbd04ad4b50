//! Parses a Protobuf schema together with its imports. It opens no file.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Type;

use super::declared::Declared;
use super::defaults;
use super::link::{Checks, Linker};
use super::options::{Names, Options, is_confluent_meta};
use super::print::print;
use super::schema::{ProtobufSchema, ROOT_NAME};
use super::walk::{for_each_field, scopes};
use crate::limits::{SchemaError, invalid};
use crate::source::{Import, Normalization};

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
