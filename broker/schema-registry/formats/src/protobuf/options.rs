//! Interprets and prints the options of a declaration. The library's text format is not used for printing, because it prints
//! maps in a random order.

use std::collections::BTreeSet;

use prost_reflect::prost::Message as _;
use prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage as _, Value,
};

use super::assignments::{Assignment, name_parts};
use super::declared::Written;
use super::link::enum_name;
use super::literals::quoted;
use super::walk::candidates;
use crate::comments::{Region, regions};
use crate::source::Normalization;

/// The number of all options in `confluent/meta.proto`.
const META_NUMBER: u32 = 1088;

/// The options of one declaration.
#[derive(Debug)]
pub struct Options {
    pub known: DynamicMessage,
    /// Those that no file declares, or whose values do not fit their declaration. They are served as they were written.
    undeclared: Vec<Assignment>,
    /// The extensions whose names need a leading dot, since they would mean something else in this scope.
    shadowed: BTreeSet<String>,
}

/// The names that options can refer to.
pub struct Names<'a> {
    pool: &'a DescriptorPool,
    /// Each package and its parents, with a dot before each part.
    packages: BTreeSet<String>,
}

impl<'a> Names<'a> {
    /// Collects the packages of a pool.
    pub fn new(pool: &'a DescriptorPool) -> Self {
        let mut packages = BTreeSet::new();
        for file in pool.files() {
            let package = format!(".{}.", file.package_name());
            packages.extend(
                package
                    .match_indices('.')
                    .map(|(end, _)| package[..end].to_owned()),
            );
        }
        Names { pool, packages }
    }

    /// `protoc` looks for the rest of a name only where it has found the first part.
    fn is_shadowed(&self, scope: &str, name: &str) -> bool {
        let first = name.split('.').next().unwrap_or(name);
        let is_member = |full: &str| {
            let parent = full
                .rsplit_once('.')
                .and_then(|(parent, _)| self.pool.get_message_by_name(parent));
            parent.is_some_and(|parent| parent.get_field_by_name(name).is_some())
                || self.pool.get_extension_by_name(full).is_some()
        };
        let mut inner = candidates(scope, first).filter(|full| full[1..] != *first);
        inner.any(|full| {
            self.packages.contains(&full)
                || self.pool.get_message_by_name(&full).is_some()
                || self.pool.get_enum_by_name(&full).is_some()
                || (first == name && is_member(&full))
        })
    }
}

impl Options {
    /// Looks each option up.
    pub fn interpret(written: Written, names: &Names<'_>) -> Result<Options, String> {
        let pool = names.pool;
        let standard = written.encoded.descriptor();
        let extended = pool.get_message_by_name(standard.full_name()).unwrap_or(standard);
        let mut encoded = written.encoded.encode_to_vec();
        let mut undeclared = Vec::new();
        for assignment in written.assignments {
            match parse(&assignment, &written.scope, &extended) {
                Some(option) => encoded.extend(option.encode_to_vec()),
                None => undeclared.push(assignment),
            }
        }
        let known = DynamicMessage::decode(extended, encoded.as_slice());
        let known = known.map_err(|error| format!("an option cannot be read: {error}"))?;
        let extensions = known
            .extensions()
            .map(|(extension, _)| extension.full_name().to_owned());
        let shadowed = extensions
            .filter(|name| names.is_shadowed(&written.scope, name))
            .collect();
        Ok(Options {
            known,
            undeclared,
            shadowed,
        })
    }

    /// Returns true if no option is set.
    pub fn is_empty(&self) -> bool {
        self.known.encoded_len() == 0 && self.undeclared.is_empty()
    }

    /// Returns `name = value` for each option.
    pub fn assignments(&self, normalization: Normalization) -> Vec<String> {
        let mut undeclared: Vec<&Assignment> = self.undeclared.iter().collect();
        if normalization == Normalization::On {
            undeclared.sort_by_key(|option| &option.name);
        }
        let known = entries(&self.known, &|extension| {
            let dot = if self.shadowed.contains(extension) {
                "."
            } else {
                ""
            };
            format!("({dot}{extension})")
        });
        let known = known.iter().map(|(name, value)| (name, value));
        known
            .chain(undeclared.iter().map(|option| (&option.name, &option.value)))
            .map(|(name, value)| format!("{name} = {value}"))
            .collect()
    }
}

/// Returns true if a declaration seems to have an option of `confluent/meta.proto`.
pub fn is_confluent_meta(written: &Written) -> bool {
    written
        .assignments
        .iter()
        .any(|option| option.name.contains("confluent."))
        || written
            .encoded
            .unknown_fields()
            .any(|field| field.number() == META_NUMBER)
}

/// Returns the options that have only this one set. `(a).b = 1` is read as the text `[a] { b: 1 }`.
fn parse(option: &Assignment, scope: &str, options: &MessageDescriptor) -> Option<DynamicMessage> {
    let mut kind = Kind::Message(options.clone());
    let mut names = Vec::new();
    for part in name_parts(&option.name)? {
        let parent = kind.as_message()?.clone();
        if let Some(name) = part.strip_prefix('(') {
            let extension = candidates(scope, name.trim_end_matches(')'))
                .filter_map(|name| parent.parent_pool().get_extension_by_name(&name))
                .find(|extension| extension.containing_message() == parent)?;
            names.push(format!("[{}]", extension.full_name()));
            kind = extension.kind();
        } else if part == "uninterpreted_option" {
            return None;
        } else {
            let field = parent.get_field_by_name(part)?;
            names.push(field_name(&field));
            kind = field.kind();
        }
    }
    // The text format has more spellings of true, which clients take for false in an option.
    if kind == Kind::Bool && !option.value.starts_with('[') && option.value.parse::<bool>().is_err() {
        return None;
    }
    let text = format!(
        "{}: {}{}",
        names.join(" { "),
        with_full_extension_names(&option.value, &kind, scope),
        " }".repeat(names.len() - 1)
    );
    DynamicMessage::parse_text_format(options.clone(), &text).ok()
}

/// The library finds an extension in a value, as in `{ [name]: 1 }`, only by its full name.
fn with_full_extension_names(value: &str, kind: &Kind, scope: &str) -> String {
    let Some(message) = kind.as_message() else {
        return value.to_owned();
    };
    let own_scope = format!(".{}", message.full_name());
    let resolve = |text: &str| {
        let (name, rest) = text.split_once(" ]")?;
        let is_key = rest.trim_start().starts_with([':', '{', '<']);
        if !is_key {
            return None;
        }
        let mut names = candidates(&own_scope, name).chain(candidates(scope, name));
        let extension = names.find_map(|name| message.parent_pool().get_extension_by_name(&name))?;
        Some(format!("{} ]{rest}", extension.full_name()))
    };
    let parts = regions(value).map(|(region, part)| {
        if region != Region::Code {
            return part.to_owned();
        }
        let pieces = part
            .split("[ ")
            .map(|piece| resolve(piece).unwrap_or_else(|| piece.to_owned()));
        pieces.collect::<Vec<_>>().join("[ ")
    });
    parts.collect()
}

/// The text format names a group by its type.
fn field_name(field: &FieldDescriptor) -> String {
    match field.kind() {
        Kind::Message(group) if field.is_group() => group.name().to_owned(),
        _ => field.name().to_owned(),
    }
}

/// Returns the name and the value of each field that is set, and of each item of a repeated one.
fn entries(message: &DynamicMessage, extension_name: &dyn Fn(&str) -> String) -> Vec<(String, String)> {
    let fields = message
        .fields()
        .map(|(field, value)| (field_name(&field), field.kind(), value));
    let extensions = message
        .extensions()
        .map(|(field, value)| (extension_name(field.full_name()), field.kind(), value));
    let mut entries = Vec::new();
    for (name, kind, value) in fields.chain(extensions) {
        entries.extend(
            literals(value, &kind)
                .into_iter()
                .map(|literal| (name.clone(), literal)),
        );
    }
    entries
}

fn literals(value: &Value, kind: &Kind) -> Vec<String> {
    let literal = match value {
        Value::List(items) => return items.iter().flat_map(|item| literals(item, kind)).collect(),
        Value::Map(map) => {
            let value_kind = kind
                .as_message()
                .map_or(Kind::String, |entry| entry.map_entry_value_field().kind());
            let entry = |(key, value): (&prost_reflect::MapKey, &Value)| {
                let key = literals(&key.clone().into(), kind).concat();
                format!(
                    "{{ key: {key} value: {} }}",
                    literals(value, &value_kind).concat()
                )
            };
            let mut sorted: Vec<String> = map.iter().map(entry).collect();
            sorted.sort();
            return sorted;
        }
        Value::Message(message) => {
            let entries = entries(message, &|extension| format!("[{extension}]"));
            let body: String = entries
                .iter()
                .map(|(name, value)| format!("{name}: {value} "))
                .collect();
            format!("{{ {body}}}")
        }
        Value::EnumNumber(number) => {
            let known = kind.as_enum().and_then(|values| enum_name(values, *number));
            known.unwrap_or_else(|| number.to_string())
        }
        Value::String(text) => quoted(text.as_bytes()),
        Value::Bytes(bytes) => quoted(bytes),
        Value::Bool(value) => value.to_string(),
        Value::I32(number) => number.to_string(),
        Value::I64(number) => number.to_string(),
        Value::U32(number) => number.to_string(),
        Value::U64(number) => number.to_string(),
        Value::F32(number) => format!("{number:?}").to_lowercase(),
        Value::F64(number) => format!("{number:?}").to_lowercase(),
    };
    vec![literal]
}
