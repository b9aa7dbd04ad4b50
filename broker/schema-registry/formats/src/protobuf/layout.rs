//! Orders the declarations of a file or a message so that each message keeps its index.
//!
//! Clients count in two ways. Java's count the `message` statements of the text. The others count in the descriptor, where a
//! map or a group also declares a message at the place of its field. The two agree on a map entry that has its own statement,
//! which is how Java's serializer sends one, and how Confluent's registry stores a descriptor. But when Java's serializer
//! normalizes, it skips the entries, so then they must become `map<>`.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::FieldDescriptorProto as Field;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

use super::schema::ProtobufSchema;
use super::walk::{Scope, camel_case, scopes};
use crate::source::Normalization;

/// A statement, by the index of its declaration in the scope.
pub enum Item {
    Message(usize),
    /// One field, or the members of a oneof.
    Fields(Vec<usize>),
    Enum(usize),
    Extension(usize),
}

/// The statements of a scope.
pub struct Layout<'a> {
    pub items: Vec<Item>,
    /// The index of the message that a map or a group declares, by the name of its field.
    pub implied: BTreeMap<&'a str, usize>,
}

/// Lays out the scopes of one file.
pub struct Planner<'a> {
    schema: &'a ProtobufSchema,
    normalization: Normalization,
    /// How many fields have each type.
    uses: BTreeMap<&'a str, usize>,
}

impl<'a> Planner<'a> {
    /// Counts the uses of each type.
    pub fn new(schema: &'a ProtobufSchema, normalization: Normalization) -> Self {
        let mut uses = BTreeMap::new();
        for scope in scopes(&schema.proto) {
            for field in all_fields(&scope) {
                *uses.entry(field.type_name()).or_default() += 1;
            }
        }
        Planner {
            schema,
            normalization,
            uses,
        }
    }

    /// Returns the statements of a scope in the order in which they are printed.
    pub fn layout(&self, scope: &Scope<'a>) -> Layout<'a> {
        let mut implied = self.implied(scope);
        let mut fields = field_statements(scope.fields, self.normalization);
        // The entries of maps may swap their places, since no record names one. A group may not.
        if moves_a_group(scope, &fields, &implied) {
            fields = field_statements(scope.fields, Normalization::Off);
        }
        if moves_a_group(scope, &fields, &implied) {
            // As a last resort, each entry that had a statement keeps it.
            let groups = all_fields(scope).filter(|field| is_group(field));
            let groups: BTreeSet<&str> = groups.map(|field| field.name()).collect();
            implied.retain(|name, index| groups.contains(name) || !self.had_statement(scope, *index));
        }
        Layout {
            items: interleave(scope, fields, &implied),
            implied,
        }
    }

    /// Chooses the messages that their fields declare: those of groups, and the entries that become `map<>`.
    fn implied(&self, scope: &Scope<'a>) -> BTreeMap<&'a str, usize> {
        let type_names = scope.messages.iter().map(|message| scope.name_of(message.name()));
        let mut unused: BTreeMap<String, usize> = type_names.zip(0..).collect();
        let last_counted = (0..scope.messages.len()).rfind(|index| !self.is_entry(&scope.nested(*index)));
        let mut taken = declared_names(scope);
        let mut implied = BTreeMap::new();
        for field in all_fields(scope) {
            let Some(&index) = unused.get(field.type_name()) else {
                continue;
            };
            if !is_group(field) {
                // Without its statement, Java's clients would count the later messages differently.
                let keeps_statement = self.normalization == Normalization::Off
                    && last_counted.is_some_and(|last| index < last)
                    && self.had_statement(scope, index);
                if keeps_statement || !self.can_be_map(scope, field, index, &taken) {
                    continue;
                }
                taken.insert(map_entry_name(field));
            }
            unused.remove(field.type_name());
            implied.insert(field.name(), index);
        }
        implied
    }

    fn had_statement(&self, scope: &Scope<'_>, index: usize) -> bool {
        !self.schema.implied_entries.contains(&scope.nested(index).path)
    }

    fn is_entry(&self, message: &Scope<'_>) -> bool {
        let found = self.schema.file.parent_pool().get_message_by_name(&message.name);
        found.is_some_and(|message| message.is_map_entry())
    }

    /// Returns true if `map<>` says all that a field and the message at `index` say.
    fn can_be_map(&self, scope: &Scope<'_>, field: &Field, index: usize, taken: &BTreeSet<String>) -> bool {
        let is_repeated_field = field.label() == Label::Repeated && field.extendee.is_none();
        if !is_repeated_field || !self.is_plain_entry(scope, index) {
            return false;
        }
        let name = scope.messages[index].name();
        let map_name = map_entry_name(field);
        // Java names the entry `tagsEntry` if it has built the descriptor from a text.
        let may_rename = self.normalization == Normalization::On || name.eq_ignore_ascii_case(&map_name);
        let is_only_use = self.uses.get(field.type_name()) == Some(&1);
        name == map_name || (may_rename && is_only_use && !taken.contains(&map_name))
    }

    /// Returns true if a message has only a key, a value and the option `map_entry`.
    fn is_plain_entry(&self, scope: &Scope<'_>, index: usize) -> bool {
        let entry = scope.nested(index);
        let proto = &scope.messages[index];
        let is_plain = |(field, name): (&Field, &str)| {
            field.name() == name
                && field.json_name.as_deref().unwrap_or(name) == name
                && field.label() == Label::Optional
                && field.default_value.is_none()
        };
        let options = self.schema.options.range(entry.path.clone()..);
        let options = options.take_while(|(path, _)| path.starts_with(&entry.path));
        let assignments = options.flat_map(|(_, options)| options.assignments(Normalization::Off));
        self.is_entry(&entry)
            && entry.fields.iter().zip(["key", "value"]).all(is_plain)
            && entry.fields[0].number() == 1
            && entry.messages.len() + entry.enums.len() + entry.extensions.len() + proto.oneof_decl.len() == 0
            && proto.reserved_range.len() + proto.reserved_name.len() + proto.extension_range.len() == 0
            && assignments.take(2).count() == 1
    }
}

/// Returns the index of a field's oneof, unless `optional` has made that.
pub fn oneof_index(field: &Field) -> Option<usize> {
    if field.proto3_optional() {
        return None;
    }
    usize::try_from(field.oneof_index?).ok()
}

fn is_group(field: &Field) -> bool {
    field.r#type() == Type::Group
}

fn all_fields<'a>(scope: &Scope<'a>) -> impl Iterator<Item = &'a Field> {
    scope.fields.iter().chain(scope.extensions)
}

fn declared_names(scope: &Scope<'_>) -> BTreeSet<String> {
    let messages = scope.messages.iter().map(|message| message.name());
    let enums = scope.enums.iter().map(|values| values.name());
    let fields = scope.fields.iter().map(|field| field.name());
    messages.chain(enums).chain(fields).map(str::to_owned).collect()
}

/// Returns the name that `map<>` gives to the entry of a field.
fn map_entry_name(field: &Field) -> String {
    camel_case(&format!("_{}_Entry", field.name()))
}

/// Returns the indexes of the fields, with the members of each oneof together.
fn field_statements(fields: &[Field], normalization: Normalization) -> Vec<Vec<usize>> {
    let mut order: Vec<usize> = (0..fields.len()).collect();
    if normalization == Normalization::On {
        order.sort_by_key(|index| fields[*index].number());
    }
    let mut statements: Vec<Vec<usize>> = Vec::new();
    let mut statement_of_oneof: BTreeMap<usize, usize> = BTreeMap::new();
    for index in order {
        let oneof = oneof_index(&fields[index]);
        if let Some(position) = oneof.and_then(|oneof| statement_of_oneof.get(&oneof)) {
            statements[*position].push(index);
        } else {
            statement_of_oneof.extend(oneof.map(|oneof| (oneof, statements.len())));
            statements.push(vec![index]);
        }
    }
    statements
}

/// Returns true if a group would get another index.
fn moves_a_group(scope: &Scope<'_>, statements: &[Vec<usize>], implied: &BTreeMap<&str, usize>) -> bool {
    let fields = statements.iter().flatten().map(|index| &scope.fields[*index]);
    let declaring: Vec<(&Field, usize)> = fields
        .filter_map(|field| Some((field, *implied.get(field.name())?)))
        .collect();
    // The fields declare their messages in the order of the text, so the first of them gets the lowest index.
    let new_indexes: BTreeSet<usize> = declaring.iter().map(|(_, index)| *index).collect();
    let mut moves = declaring.iter().zip(new_indexes);
    moves.any(|((field, index), new_index)| is_group(field) && *index != new_index)
}

/// Puts each message, and each extension that declares a group, after as many maps and groups as came before it.
fn interleave(scope: &Scope<'_>, statements: Vec<Vec<usize>>, implied: &BTreeMap<&str, usize>) -> Vec<Item> {
    let declared_by = |field: &Field| implied.get(field.name()).copied();
    let of_fields: BTreeSet<usize> = scope.fields.iter().filter_map(declared_by).collect();
    let extensions = scope.extensions.iter().zip(0..);
    let of_extensions: BTreeMap<usize, usize> = extensions
        .filter_map(|(field, index)| Some((declared_by(field)?, index)))
        .collect();
    let mut items = Vec::new();
    let mut next_message = 0;
    let mut next_extension = 0;
    let mut declare_up_to = |items: &mut Vec<Item>, end: usize| {
        for index in (next_message..end).filter(|index| !of_fields.contains(index)) {
            if let Some(last) = of_extensions.get(&index) {
                items.extend((next_extension..=*last).map(Item::Extension));
                next_extension = next_extension.max(last + 1);
            } else {
                items.push(Item::Message(index));
            }
        }
        next_message = end;
    };
    let mut new_indexes = of_fields.iter();
    for members in statements {
        let declared = members
            .iter()
            .filter_map(|index| declared_by(&scope.fields[*index]));
        for end in new_indexes.by_ref().take(declared.count()) {
            declare_up_to(&mut items, *end);
        }
        items.push(Item::Fields(members));
    }
    declare_up_to(&mut items, scope.messages.len());
    items.extend((0..scope.enums.len()).map(Item::Enum));
    items.extend((next_extension..scope.extensions.len()).map(Item::Extension));
    items
}
