//! Reads one file from its text, or from a descriptor in base64, without resolving any name.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::{FileDescriptorProto, SourceCodeInfo};
use prost_reflect::{DynamicMessage, ReflectMessage as _, Value};
use protox::file::File;

use super::assignments::{Assignment, DEPTH_MAX, extract, is_identifier};
use super::literals::string_value;
use super::walk::{Path, for_each_field};
use crate::limits::SCHEMA_BYTES_MAX;

/// Each declaration repeats the name of its scope, so memory grows with the product of the two.
const FULL_NAME_BYTES_MAX: usize = 1024;

/// What a file says.
pub struct Declared {
    /// The declarations, without their options.
    pub proto: FileDescriptorProto,
    pub options: BTreeMap<Path, Written>,
    /// The position of each declaration in the text. A descriptor has no text.
    pub source: Option<SourceCodeInfo>,
}

/// The options of one declaration.
pub struct Written {
    /// The declaration's full name.
    pub scope: String,
    /// Those of a descriptor. In a text, only the entry that `map<>` declares has one here.
    pub encoded: DynamicMessage,
    pub assignments: Vec<Assignment>,
}

impl Declared {
    /// An error in a text starts with its line.
    pub fn read(text: &str) -> Result<Declared, String> {
        let mut reader = Reader::default();
        let (mut file, source) = match STANDARD.decode(text.trim()) {
            Ok(bytes) => (decode_descriptor(&bytes)?, None),
            Err(_) => {
                let (rest, assignments) = extract(text)?;
                reader.assignments = assignments;
                let parsed = File::from_source("", &rest).map_err(|error| describe(&error))?;
                let mut proto = FileDescriptorProto::from(parsed);
                let positions = proto.source_code_info.take().unwrap_or_default();
                (decode_descriptor(&proto.encode_to_vec())?, Some(positions))
            }
        };
        file.clear_field_by_name("source_code_info");
        let package = string_field(&file, "package").unwrap_or_default();
        let scope = if package.is_empty() {
            package
        } else {
            format!(".{package}")
        };
        if !scope
            .split('.')
            .skip(1)
            .enumerate()
            .all(|(depth, part)| depth <= DEPTH_MAX && is_identifier(part))
        {
            return Err("the name of the package is invalid".to_owned());
        }
        reader.take_options(&mut file, &[], &scope)?;
        let mut declared = Declared {
            proto: file.transcode_to().map_err(|error| error.to_string())?,
            options: reader.options,
            source,
        };
        declared.take_json_names();
        Ok(declared)
    }

    /// Returns a standard option that is true or false.
    pub fn flag(&self, path: &[i32], name: &str) -> Option<bool> {
        let written = self.options.get(path)?;
        if written.encoded.has_field_by_name(name) {
            return written.encoded.get_field_by_name(name)?.as_bool();
        }
        let named = written.assignments.iter().filter(|option| option.name == name);
        named.rev().find_map(|option| option.value.parse().ok())
    }

    /// Returns true for a message that a text declares by `map<>`.
    pub fn is_implied_entry(&self, path: &[i32]) -> bool {
        let written = self.options.get(path);
        self.source.is_some() && written.is_some_and(|written| written.encoded.has_field_by_name("map_entry"))
    }

    /// Returns the start of an error about a declaration.
    pub fn position(&self, path: &[i32]) -> String {
        let mut locations = self.source.iter().flat_map(|positions| &positions.location);
        match locations
            .find(|location| location.path == path)
            .map(|location| &location.span[..])
        {
            Some([line, column, ..]) => format!("line {}:{}: ", line + 1, column + 1),
            _ => String::new(),
        }
    }

    /// `json_name` is written like an option, but a descriptor has it in the field.
    fn take_json_names(&mut self) {
        for_each_field(&mut self.proto, |path, _, field| {
            if let Some(written) = self.options.get_mut(&path) {
                written.assignments.retain(|option| {
                    if option.name == "json_name"
                        && let Some(name) = string_value(&option.value)
                    {
                        field.json_name = Some(name);
                        return false;
                    }
                    true
                });
            }
        });
    }
}

/// Returns the first import of each file: its index, and the word before its name.
pub fn imports(file: &FileDescriptorProto) -> Vec<(usize, &'static str, &str)> {
    let [public, weak] = [&file.public_dependency, &file.weak_dependency].map(|indexes| {
        let names = indexes
            .iter()
            .filter_map(|index| file.dependency.get(*index as usize));
        names.collect::<BTreeSet<_>>()
    });
    let mut seen = BTreeSet::new();
    let distinct = file
        .dependency
        .iter()
        .enumerate()
        .filter(|(_, name)| seen.insert(*name));
    distinct
        .map(|(index, name)| match name {
            _ if public.contains(name) => (index, "public ", name.as_str()),
            _ if weak.contains(name) => (index, "weak ", name.as_str()),
            _ => (index, "", name.as_str()),
        })
        .collect()
}

/// The dynamic form keeps the custom options, which the generated type would drop.
pub fn decode_descriptor(bytes: &[u8]) -> Result<DynamicMessage, String> {
    let decoded = DynamicMessage::decode(FileDescriptorProto::default().descriptor(), bytes);
    decoded
        .map_err(|error| format!("the schema is neither Protobuf text nor a descriptor in base64: {error}"))
}

fn describe(error: &protox::Error) -> String {
    // Only this form has the position.
    let located = format!("{error:?}");
    let reason = match located.trim_start_matches([':', ' ']) {
        rest if rest.starts_with(|first: char| first.is_ascii_digit()) => format!("line {rest}"),
        rest => rest.to_owned(),
    };
    if reason.contains("edition") {
        format!("{reason}; editions are not supported, so use the syntax proto2 or proto3")
    } else {
        reason
    }
}

fn string_field(message: &DynamicMessage, name: &str) -> Option<String> {
    Some(message.get_field_by_name(name)?.as_str()?.to_owned())
}

#[derive(Default)]
struct Reader {
    assignments: Vec<Assignment>,
    options: BTreeMap<Path, Written>,
    /// The options of one `extensions` statement are copied to each of its ranges.
    copied_size: usize,
}

impl Reader {
    fn take_options(
        &mut self,
        declaration: &mut DynamicMessage,
        path: &[i32],
        scope: &str,
    ) -> Result<(), String> {
        if scope.len() > FULL_NAME_BYTES_MAX + 1 {
            return Err(format!("a full name has more than {FULL_NAME_BYTES_MAX} bytes"));
        }
        if let Some(Value::Message(mut encoded)) = declaration.take_field_by_name("options") {
            let placeholders = encoded.take_field_by_name("uninterpreted_option");
            let assignments =
                self.look_up(placeholders.as_ref().and_then(Value::as_list).unwrap_or_default())?;
            let written = Written {
                scope: scope.to_owned(),
                encoded,
                assignments,
            };
            self.options.insert(path.to_vec(), written);
        }
        for (field, value) in declaration.fields_mut() {
            let items = value.as_list_mut().into_iter().flatten();
            for (index, item) in (0..).zip(items.filter_map(Value::as_message_mut)) {
                let scope = match string_field(item, "name") {
                    Some(name) if is_identifier(&name) => format!("{scope}.{name}"),
                    Some(name) => return Err(format!("{name:?} is not a valid name")),
                    None => scope.to_owned(),
                };
                self.take_options(item, &[path, &[field.number() as i32, index]].concat(), &scope)?;
            }
        }
        Ok(())
    }

    fn look_up(&mut self, placeholders: &[Value]) -> Result<Vec<Assignment>, String> {
        if self.assignments.is_empty() && !placeholders.is_empty() {
            return Err(
                "the descriptor has options that were not interpreted; send the schema as text".to_owned(),
            );
        }
        let mut found = Vec::new();
        for placeholder in placeholders.iter().filter_map(Value::as_message) {
            let index = placeholder.fields().find_map(|(_, value)| value.as_u64());
            if let Some(assignment) = index.and_then(|index| self.assignments.get(index as usize)) {
                self.copied_size += assignment.name.len() + assignment.value.len();
                if self.copied_size > 2 * SCHEMA_BYTES_MAX {
                    return Err("the options of the extension ranges are too large".to_owned());
                }
                found.push(assignment.clone());
            }
        }
        Ok(found)
    }
}
