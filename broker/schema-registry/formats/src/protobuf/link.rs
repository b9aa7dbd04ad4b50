//! Resolves the types of files in the library's pool.
//!
//! The library is as strict as `protoc`, and Confluent's registry is not. So the pool gets a copy of each file with only what
//! the wire format needs, in which names that `protoc` would confuse are distinct.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumOptions, EnumValueDescriptorProto, FieldOptions, FileDescriptorProto, MessageOptions,
};
use prost_reflect::{DescriptorError, DescriptorPool, EnumDescriptor};
use protox::file::{FileResolver as _, GoogleFileResolver};

use super::builtin;
use super::declared::{Declared, imports};
use super::walk::{
    FILE_IMPORT, MESSAGE_FIELD, ScopeMut, camel_case, candidates, child, for_each_field, for_each_scope,
    package_scope, scopes, tags,
};

/// Follows a name in the pool that another declaration has too. No identifier contains it.
const SUFFIX_MARK: char = '#';

/// What a file must satisfy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Checks {
    /// Its imports exist and declare its types, and its numbers are not reserved or, in an enum, repeated.
    New,
    /// Only that its types exist somewhere.
    Stored,
}

/// The files that are resolved.
#[derive(Clone, Debug, Default)]
pub struct Linker {
    pub pool: DescriptorPool,
    /// The proto3 files that the pool has as proto2, where it accepts more.
    pub relaxed: BTreeSet<String>,
    /// The public imports of each file. The library follows only one level of them.
    exports: BTreeMap<String, Vec<String>>,
}

impl Linker {
    /// Adds a file, and returns those whose types it uses without importing them. After an error, the pool is unusable.
    pub fn add(&mut self, name: &str, file: &Declared, checks: Checks) -> Result<BTreeSet<String>, String> {
        let mut visible = self.open_imports(name, file, checks)?;
        let mut copy = FileDescriptorProto {
            name: Some(name.to_owned()),
            public_dependency: Vec::new(),
            weak_dependency: Vec::new(),
            ..file.proto.clone()
        };
        let mut unimported = BTreeSet::new();
        if checks == Checks::Stored {
            unimported = self.resolve_types(&mut copy, &visible)?;
            // The library searches its files for each dependency, which is cubic for a chain of public imports.
            visible = self.used_files(&mut copy);
        }
        copy.dependency = visible.into_iter().collect();
        let is_proto3 = copy.syntax() == "proto3";
        if is_proto3 && needs_proto2(&copy, checks) {
            copy.syntax = None;
            self.relaxed.insert(name.to_owned());
        }
        for_each_scope(&mut copy, |scope| {
            copy_wire_options(scope, file, checks);
            make_names_distinct(scope);
        });
        let added = self.pool.add_file_descriptor_proto(copy);
        added.map_err(|error| describe(&error, name, file))?;
        Ok(unimported)
    }

    /// Returns false if the file is neither in the pool nor built in.
    pub fn open(&mut self, name: &str) -> Result<bool, String> {
        if self.pool.get_file_by_name(name).is_some() {
            return Ok(true);
        }
        let failed = |reason: String| format!("{name}: {reason}");
        if let Some(text) = builtin::source(name) {
            self.add(name, &Declared::read(&text)?, Checks::New)
                .map_err(failed)?;
        } else if let Ok(file) = GoogleFileResolver::new().open_file(name) {
            let proto = FileDescriptorProto::from(file);
            for import in &proto.dependency {
                self.open(import)?;
            }
            let added = self.pool.add_file_descriptor_proto(proto);
            added.map_err(|error| failed(error.to_string()))?;
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// Returns the files whose types a file may use.
    fn open_imports(
        &mut self,
        name: &str,
        file: &Declared,
        checks: Checks,
    ) -> Result<BTreeSet<String>, String> {
        let mut pending = Vec::new();
        let mut exports = Vec::new();
        for (index, modifier, import) in imports(&file.proto) {
            if self.open(import)? {
                pending.push(import.to_owned());
                if modifier == "public " {
                    exports.push(import.to_owned());
                }
            } else if checks == Checks::New {
                let position = file.position(&child(&[], FILE_IMPORT, index));
                return Err(format!(
                    "{position}import '{import}' not found; add a reference with that name"
                ));
            }
        }
        self.exports.insert(name.to_owned(), exports);
        let mut visible = BTreeSet::new();
        while let Some(import) = pending.pop() {
            if !visible.contains(&import)
                && let Some(exports) = self.exports.get(&import)
            {
                pending.extend_from_slice(exports);
            }
            visible.insert(import);
        }
        Ok(visible)
    }

    /// Gives each type its full name. Unlike `protoc`, Confluent's registry tries the whole name in every scope, and looks in
    /// all references and built-in files.
    fn resolve_types(
        &mut self,
        file: &mut FileDescriptorProto,
        visible: &BTreeSet<String>,
    ) -> Result<BTreeSet<String>, String> {
        let mut own = BTreeSet::new();
        for scope in scopes(file) {
            own.extend(scope.messages.iter().map(|message| scope.name_of(message.name())));
            own.extend(scope.enums.iter().map(|values| scope.name_of(values.name())));
        }
        let mut unimported = BTreeSet::new();
        let mut failure = None;
        let mut resolve = |scope: &str, name: &mut String| {
            let is_visible = |full: &String| {
                own.contains(full) || self.file_of(full).is_some_and(|file| visible.contains(&file))
            };
            let found = candidates(scope, name).find(is_visible);
            if let Some(full) = found {
                *name = full;
            } else if failure.is_none() {
                match self.find_unimported(scope, name) {
                    Ok(Some((full, file))) => {
                        *name = full;
                        unimported.insert(file);
                    }
                    Ok(None) => {}
                    Err(reason) => failure = Some(reason),
                }
            }
        };
        for_each_field(file, |_, scope, field| {
            let names = field.type_name.iter_mut().chain(&mut field.extendee);
            names
                .filter(|name| !name.is_empty())
                .for_each(|name| resolve(scope, name));
        });
        let package = package_scope(file);
        for method in file.service.iter_mut().flat_map(|service| &mut service.method) {
            let names = method.input_type.iter_mut().chain(&mut method.output_type);
            names.for_each(|name| resolve(&package, name));
        }
        failure.map_or(Ok(unimported), Err)
    }

    /// Returns the full name of a type, and its file.
    fn find_unimported(&mut self, scope: &str, name: &str) -> Result<Option<(String, String)>, String> {
        for full in candidates(scope, name) {
            if self.file_of(&full).is_none()
                && let Some(file) = builtin::file_of(&full)
            {
                self.open(&file)?;
            }
            if let Some(file) = self.file_of(&full) {
                return Ok(Some((full, file)));
            }
        }
        Ok(None)
    }

    /// Returns the files in the pool whose types a resolved file uses.
    fn used_files(&self, file: &mut FileDescriptorProto) -> BTreeSet<String> {
        let mut used = BTreeSet::new();
        for_each_field(file, |_, _, field| {
            let names = field.type_name.iter().chain(&field.extendee);
            used.extend(names.filter_map(|name| self.file_of(name)));
        });
        for method in file.service.iter().flat_map(|service| &service.method) {
            let names = method.input_type.iter().chain(&method.output_type);
            used.extend(names.filter_map(|name| self.file_of(name)));
        }
        used
    }

    fn file_of(&self, type_name: &str) -> Option<String> {
        let file = match self.pool.get_message_by_name(type_name) {
            Some(message) => message.parent_file(),
            None => self.pool.get_enum_by_name(type_name)?.parent_file(),
        };
        Some(file.name().to_owned())
    }
}

/// Returns the number of an enum's value.
pub fn enum_number(values: &EnumDescriptor, name: &str) -> Option<i32> {
    let suffixed = || values.get_value_by_name(&format!("{name}{SUFFIX_MARK}{}", values.name()));
    Some(values.get_value_by_name(name).or_else(suffixed)?.number())
}

/// Returns the name of an enum's value.
pub fn enum_name(values: &EnumDescriptor, number: i32) -> Option<String> {
    Some(
        values
            .get_value(number)?
            .name()
            .split(SUFFIX_MARK)
            .next()?
            .to_owned(),
    )
}

/// The pool gets no positions, because the library would search all of them for each error.
fn describe(error: &DescriptorError, name: &str, file: &Declared) -> String {
    if file.proto.syntax() == "editions" {
        return "editions are not supported, so use the syntax proto2 or proto3".to_owned();
    }
    match error.path() {
        Some(path) if error.file() == Some(name) => format!("{}{error}", file.position(path)),
        _ => error.to_string(),
    }
}

/// In proto3, the library wants field names that differ in more than case and underscores, and enums that start with zero.
fn needs_proto2(file: &FileDescriptorProto, checks: Checks) -> bool {
    scopes(file).iter().any(|scope| {
        let folded = scope
            .fields
            .iter()
            .map(|field| field.name().replace('_', "").to_ascii_lowercase());
        let mut first_values = scope.enums.iter().filter_map(|values| values.value.first());
        folded.collect::<BTreeSet<_>>().len() < scope.fields.len()
            || (checks == Checks::Stored && first_values.any(|value| value.number() != 0))
    })
}

fn copy_wire_options(scope: &mut ScopeMut<'_>, file: &Declared, checks: Checks) {
    let tags = tags(scope.path);
    for (index, message) in scope.messages.iter_mut().enumerate() {
        let is_entry = file.flag(&child(scope.path, tags.message, index), "map_entry") == Some(true);
        message.options = Some(MessageOptions {
            map_entry: Some(is_entry && has_key_and_value(message)),
            ..Default::default()
        });
        if checks == Checks::Stored {
            message.reserved_range.clear();
        }
    }
    for (tag, fields) in [
        (MESSAGE_FIELD, &mut *scope.fields),
        (tags.extension, &mut *scope.extensions),
    ] {
        for (index, field) in fields.iter_mut().enumerate() {
            let packed = file.flag(&child(scope.path, tag, index), "packed");
            field.default_value = None;
            field.options = Some(FieldOptions {
                packed: Some(packed.unwrap_or(file.proto.syntax() == "proto3")),
                ..Default::default()
            });
        }
    }
    for (index, values) in scope.enums.iter_mut().enumerate() {
        let mut allow_alias = file.flag(&child(scope.path, tags.enumeration, index), "allow_alias");
        if checks == Checks::Stored {
            allow_alias = Some(true);
            values.reserved_range.clear();
            if values.value.is_empty() {
                values.value.push(EnumValueDescriptorProto {
                    name: Some(format!("0{SUFFIX_MARK}{}", values.name())),
                    ..Default::default()
                });
            }
        }
        values.options = Some(EnumOptions {
            allow_alias,
            ..Default::default()
        });
    }
}

/// The library panics on a map entry of another shape.
fn has_key_and_value(entry: &DescriptorProto) -> bool {
    let [key, value] = &entry.field[..] else {
        return false;
    };
    let (key, value) = if key.number() == 1 {
        (key, value)
    } else {
        (value, key)
    };
    [key.number(), value.number()] == [1, 2]
        && key.type_name().is_empty()
        && !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes)
        && value.r#type() != Type::Group
        && entry.field.iter().all(|field| field.label() != Label::Repeated)
}

/// Java accepts fields with the same name in JSON, and gives each enum its own scope for its values.
fn make_names_distinct(scope: &mut ScopeMut<'_>) {
    let mut json_names = BTreeSet::new();
    for field in scope.fields.iter_mut() {
        let mut json_name = field.json_name.take().unwrap_or_else(|| camel_case(field.name()));
        if !json_names.insert(json_name.clone()) {
            json_name = format!("{json_name}{SUFFIX_MARK}{}", field.number());
        }
        field.json_name = Some(json_name);
    }
    let names = scope.messages.iter().map(|message| message.name());
    let names = names.chain(scope.enums.iter().map(|values| values.name()));
    let names = names.chain(scope.fields.iter().map(|field| field.name()));
    let mut taken: BTreeSet<String> = names.map(str::to_owned).collect();
    for values in scope.enums.iter_mut() {
        let enum_name = values.name().to_owned();
        for value in values
            .value
            .iter_mut()
            .filter(|value| taken.contains(value.name()))
        {
            value.name = Some(format!("{}{SUFFIX_MARK}{enum_name}", value.name()));
        }
        taken.extend(values.value.iter().map(|value| value.name().to_owned()));
    }
}
