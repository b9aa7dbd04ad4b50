//! Orders the declarations of a file or a message so that each message keeps its index.
//!
//! Clients count in two ways. Java's count the `message` statements of the text. The others count in the descriptor, where a
//! map or a group also declares a message at the place of its field. The two agree on a map entry that has its own statement,
//! which is how Java's serializer sends one, and how Confluent's registry stores a descriptor. But when Java's serializer
//! normalizes, it skips the entries, so then they must become `map<>`.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::FieldDescriptorProto;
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
            for field in scope.fields.iter().chain(scope.extensions) {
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
            let groups = scope
                .fields
                .iter()
                .chain(scope.extensions)
                .filter(|field| is_group(field));
            let groups: BTreeSet<&str> = groups.map(|field| field.name()).collect();
            implied.retain(|name, index| {
                groups.contains(name) || self.schema.implied_entries.contains(&scope.nested(*index).path)
            });
        }
        Layout {
            items: interleave(scope, fields, &implied),
            implied,
        }
    }

    fn implied(&self, scope: &Scope<'a>) -> BTreeMap<&'a str, usize> {
        let names = scope.messages.iter().map(|message| scope.name_of(message.name()));
        let mut unused: BTreeMap<String, usize> = names.zip(0..).collect();
        let last_counted = (0..scope.messages.len()).rfind(|index| !self.is_entry(&scope.nested(*index)));
        let names = scope.messages.iter().map(|message| message.name());
        let names = names.chain(scope.enums.iter().map(|values| values.name()));
        let names = names.chain(scope.fields.iter().map(|field| field.name()));
        let mut taken: BTreeSet<String> = names.map(str::to_owned).collect();
        let mut implied = BTreeMap::new();
        for field in scope.fields.iter().chain(scope.extensions) {
            let Some(&index) = unused.get(field.type_name()) else {
                continue;
            };
            let keeps_statement = self.normalization == Normalization::Off
                && Some(index) < last_counted
                && !self.schema.implied_entries.contains(&scope.nested(index).path);
            if is_group(field) || (!keeps_statement && self.can_be_map(scope, field, index, &mut taken)) {
                unused.remove(field.type_name());
                implied.insert(field.name(), index);
            }
        }
        implied
    }

    fn is_entry(&self, message: &Scope<'_>) -> bool {
        let found = self.schema.file.parent_pool().get_message_by_name(&message.name);
        found.is_some_and(|message| message.is_map_entry())
    }

    /// Returns true if `map<>` says all that a field and the message at `index` say.
    fn can_be_map(
        &self,
        scope: &Scope<'_>,
        field: &FieldDescriptorProto,
        index: usize,
        taken: &mut BTreeSet<String>,
    ) -> bool {
        if field.label() != Label::Repeated || field.extendee.is_some() || !self.is_plain_entry(scope, index)
        {
            return false;
        }
        let name = scope.messages[index].name();
        let implied_name = camel_case(&format!("_{}_Entry", field.name()));
        // Java names the entry `tagsEntry` if it has built the descriptor from a text.
        let may_rename = self.normalization == Normalization::On || name.eq_ignore_ascii_case(&implied_name);
        name == implied_name
            || (may_rename && self.uses.get(field.type_name()) == Some(&1) && taken.insert(implied_name))
    }

    fn is_plain_entry(&self, scope: &Scope<'_>, index: usize) -> bool {
        let entry = scope.nested(index);
        let proto = &scope.messages[index];
        let is_plain = |(field, name): (&FieldDescriptorProto, &str)| {
            field.name() == name
                && field.json_name.as_deref().unwrap_or(name) == name
                && field.label() == Label::Optional
                && field.default_value.is_none()
        };
        let inner = self.schema.options.range(entry.path.clone()..);
        let inner = inner.take_while(|(path, _)| path.starts_with(&entry.path));
        self.is_entry(&entry)
            && entry.fields.iter().zip(["key", "value"]).all(is_plain)
            && entry.fields[0].number() == 1
            && entry.messages.len() + entry.enums.len() + entry.extensions.len() + proto.oneof_decl.len() == 0
            && proto.reserved_range.len() + proto.reserved_name.len() + proto.extension_range.len() == 0
            && inner
                .flat_map(|(_, options)| options.assignments(Normalization::Off))
                .take(2)
                .count()
                == 1
    }
}

/// Returns the index of a field's oneof, unless `optional` has made that.
pub fn oneof_index(field: &FieldDescriptorProto) -> Option<usize> {
    if field.proto3_optional() {
        return None;
    }
    usize::try_from(field.oneof_index?).ok()
}

fn is_group(field: &FieldDescriptorProto) -> bool {
    field.r#type() == Type::Group
}

/// Returns the indexes of the fields, with the members of each oneof together.
fn field_statements(fields: &[FieldDescriptorProto], normalization: Normalization) -> Vec<Vec<usize>> {
    let mut order: Vec<usize> = (0..fields.len()).collect();
    if normalization == Normalization::On {
        order.sort_by_key(|index| fields[*index].number());
    }
    let mut statements: Vec<Vec<usize>> = Vec::new();
    let mut oneofs = BTreeMap::new();
    for index in order {
        let position = match oneof_index(&fields[index]) {
            Some(oneof) => *oneofs.entry(oneof).or_insert(statements.len()),
            None => statements.len(),
        };
        match statements.get_mut(position) {
            Some(members) => members.push(index),
            None => statements.push(vec![index]),
        }
    }
    statements
}

/// Returns true if a group would get another index.
fn moves_a_group(scope: &Scope<'_>, statements: &[Vec<usize>], implied: &BTreeMap<&str, usize>) -> bool {
    let fields = statements.iter().flatten().map(|index| &scope.fields[*index]);
    let declaring: Vec<(&FieldDescriptorProto, usize)> = fields
        .filter_map(|field| Some((field, *implied.get(field.name())?)))
        .collect();
    let places: BTreeSet<usize> = declaring.iter().map(|(_, index)| *index).collect();
    declaring
        .iter()
        .zip(places)
        .any(|((field, index), place)| is_group(field) && *index != place)
}

/// Puts each message, and each extension that declares a group, after as many maps and groups as came before it.
fn interleave(scope: &Scope<'_>, statements: Vec<Vec<usize>>, implied: &BTreeMap<&str, usize>) -> Vec<Item> {
    let place = |field: &FieldDescriptorProto| implied.get(field.name()).copied();
    let of_fields: BTreeSet<usize> = scope.fields.iter().filter_map(place).collect();
    let extensions = scope.extensions.iter().zip(0..);
    let of_extensions: BTreeMap<usize, usize> = extensions
        .filter_map(|(field, index)| Some((place(field)?, index)))
        .collect();
    let mut items = Vec::new();
    let mut next_message = 0;
    let mut next_extension = 0;
    let mut fill = |items: &mut Vec<Item>, end: usize| {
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
    let mut places = of_fields.iter();
    for members in statements {
        let declaring = members.iter().filter_map(|index| place(&scope.fields[*index]));
        for (_, end) in declaring.zip(&mut places) {
            fill(&mut items, *end);
        }
        items.push(Item::Fields(members));
    }
    fill(&mut items, scope.messages.len());
    items.extend((0..scope.enums.len()).map(Item::Enum));
    items.extend((next_extension..scope.extensions.len()).map(Item::Extension));
    items
}
