//! Prints a Protobuf schema from its descriptor, with full type names and without comments.
//!
//! Messages keep their order, because a record names its message by position.

use std::collections::{BTreeSet, VecDeque};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor,
    ServiceDescriptor, Syntax,
};

use super::options::{assignments, quoted};
use super::parse::{ProtobufSchema, declared_oneof};
use crate::source::Normalization;

const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;
const GROUP_DEPTH_MAX: usize = 64;

/// Returns the text of the file.
pub fn print(schema: &ProtobufSchema, normalization: Normalization) -> String {
    let file = &schema.file;
    let mut printer = Printer {
        text: String::new(),
        depth: 0,
        syntax: file.syntax(),
        normalization,
        groups: BTreeSet::new(),
    };
    printer.line(if file.syntax() == Syntax::Proto3 {
        "syntax = \"proto3\";"
    } else {
        "syntax = \"proto2\";"
    });
    if !file.package_name().is_empty() {
        printer.line(&format!("package {};", file.package_name()));
    }
    let proto = file.file_descriptor_proto();
    let imports = (0..).zip(&proto.dependency).map(|(index, name)| {
        let public = if proto.public_dependency.contains(&index) {
            "public "
        } else {
            ""
        };
        format!("import {public}{};", quoted(name.as_bytes()))
    });
    for import in printer.ordered(imports, String::clone) {
        printer.line(&import);
    }
    printer.options(&file.options());
    let groups: BTreeSet<String> = file
        .extensions()
        .filter_map(|field| group_name(field.field_descriptor_proto()))
        .collect();
    for message in file
        .messages()
        .filter(|message| !groups.contains(message.full_name()))
    {
        printer.message(&message);
    }
    file.enums().for_each(|values| printer.enumeration(&values));
    file.extensions()
        .for_each(|extension| printer.extension(&extension));
    file.services().for_each(|service| printer.service(&service));
    printer.text
}

struct Printer {
    text: String,
    depth: usize,
    syntax: Syntax,
    normalization: Normalization,
    /// The groups that are printed.
    groups: BTreeSet<String>,
}

impl Printer {
    fn line(&mut self, line: &str) {
        self.text.extend(std::iter::repeat_n("  ", self.depth));
        self.text.push_str(line);
        self.text.push('\n');
    }

    fn block(&mut self, heading: &str, body: impl FnOnce(&mut Self)) {
        if self.depth == 0 {
            self.text.push('\n');
        }
        self.line(&format!("{heading} {{"));
        self.depth += 1;
        body(self);
        self.depth -= 1;
        self.line("}");
    }

    fn ordered<T, K: Ord>(&self, items: impl Iterator<Item = T>, key: impl Fn(&T) -> K) -> Vec<T> {
        let mut items: Vec<T> = items.collect();
        if self.normalization == Normalization::On {
            items.sort_by_cached_key(key);
        }
        items
    }

    fn options(&mut self, options: &DynamicMessage) {
        for assignment in assignments(options) {
            self.line(&format!("option {assignment};"));
        }
    }

    fn message(&mut self, message: &MessageDescriptor) {
        self.block(&format!("message {}", message.name()), |printer| {
            printer.message_body(message)
        });
    }

    fn message_body(&mut self, message: &MessageDescriptor) {
        let proto = message.descriptor_proto();
        self.options(&message.options());
        let reserved = proto
            .reserved_range
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        self.ranges("reserved", reserved, FIELD_NUMBER_MAX);
        self.reserved_names(&proto.reserved_name);
        let extensible = proto
            .extension_range
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        self.ranges("extensions", extensible, FIELD_NUMBER_MAX);
        let groups: BTreeSet<String> = proto
            .field
            .iter()
            .chain(&proto.extension)
            .filter_map(group_name)
            .collect();
        let is_declared =
            |nested: &MessageDescriptor| !nested.is_map_entry() && !groups.contains(nested.full_name());
        let mut nested: VecDeque<MessageDescriptor> = message.child_messages().collect();
        let mut oneofs = BTreeSet::new();
        let fields = proto
            .field
            .iter()
            .filter_map(|field| message.get_field_by_name(field.name()));
        for field in self.ordered(fields, FieldDescriptor::number) {
            // A map or a group declares a message where it stands, so the messages before that one must come first.
            let implied = field
                .kind()
                .as_message()
                .filter(|implied| !is_declared(implied))
                .cloned();
            let position = implied.and_then(|implied| nested.iter().position(|other| *other == implied));
            for earlier in nested.drain(..position.unwrap_or(0)).filter(is_declared) {
                self.message(&earlier);
            }
            match declared_oneof(&field) {
                None => self.field(field.field_descriptor_proto(), &field.kind(), &field.options()),
                Some(oneof) if oneofs.insert(oneof.name().to_owned()) => {
                    self.block(&format!("oneof {}", oneof.name()), |printer| {
                        printer.options(&oneof.options());
                        for member in printer.ordered(oneof.fields(), FieldDescriptor::number) {
                            printer.field(member.field_descriptor_proto(), &member.kind(), &member.options());
                        }
                    })
                }
                Some(_) => {}
            }
        }
        nested
            .into_iter()
            .filter(is_declared)
            .for_each(|later| self.message(&later));
        message.child_enums().for_each(|values| self.enumeration(&values));
        message
            .child_extensions()
            .for_each(|extension| self.extension(&extension));
    }

    fn field(&mut self, field: &FieldDescriptorProto, kind: &Kind, options: &DynamicMessage) {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if field.proto3_optional() => "optional ",
            Label::Optional if self.syntax == Syntax::Proto3 || field.oneof_index.is_some() => "",
            Label::Optional => "optional ",
        };
        let name = field.name();
        let number = format!(
            "{}{}",
            field.number(),
            bracketed([pseudo_options(field), assignments(options)].concat())
        );
        match kind.as_message() {
            Some(entry) if entry.is_map_entry() => {
                let [key, value] = [entry.map_entry_key_field(), entry.map_entry_value_field()]
                    .map(|part| type_name(part.field_descriptor_proto()));
                self.line(&format!("map<{key}, {value}> {name} = {number};"));
            }
            // Only a forged descriptor uses a group twice, or inside itself.
            Some(group)
                if field.r#type() == Type::Group
                    && self.depth < GROUP_DEPTH_MAX
                    && self.groups.insert(group.full_name().to_owned()) =>
            {
                self.block(&format!("{label}group {} = {number}", group.name()), |printer| {
                    printer.message_body(group)
                });
            }
            _ => self.line(&format!("{label}{} {name} = {number};", type_name(field))),
        }
    }

    fn enumeration(&mut self, values: &EnumDescriptor) {
        self.block(&format!("enum {}", values.name()), |printer| {
            let proto = values.enum_descriptor_proto();
            printer.options(&values.options());
            printer.ranges(
                "reserved",
                proto
                    .reserved_range
                    .iter()
                    .map(|range| (range.start(), range.end())),
                i32::MAX,
            );
            printer.reserved_names(&proto.reserved_name);
            let declared = proto
                .value
                .iter()
                .filter_map(|value| values.get_value_by_name(value.name()));
            // The first value is the default, so it stays first.
            for (_, value) in printer.ordered(declared.enumerate(), |(index, value)| {
                (*index > 0, value.number())
            }) {
                printer.line(&format!(
                    "{} = {}{};",
                    value.name(),
                    value.number(),
                    bracketed(assignments(&value.options()))
                ));
            }
        });
    }

    fn extension(&mut self, extension: &ExtensionDescriptor) {
        self.block(
            &format!("extend .{}", extension.containing_message().full_name()),
            |printer| {
                printer.field(
                    extension.field_descriptor_proto(),
                    &extension.kind(),
                    &extension.options(),
                );
            },
        );
    }

    fn service(&mut self, service: &ServiceDescriptor) {
        let parameter = |is_stream: bool, message: MessageDescriptor| {
            format!(
                "{}.{}",
                if is_stream { "stream " } else { "" },
                message.full_name()
            )
        };
        self.block(&format!("service {}", service.name()), |printer| {
            printer.options(&service.options());
            for method in service.methods() {
                let input = parameter(method.is_client_streaming(), method.input());
                let output = parameter(method.is_server_streaming(), method.output());
                printer.block(
                    &format!("rpc {}({input}) returns ({output})", method.name()),
                    |printer| printer.options(&method.options()),
                );
            }
        });
    }

    /// Prints ranges that include both of their ends.
    fn ranges(&mut self, keyword: &str, ranges: impl Iterator<Item = (i32, i32)>, max: i32) {
        for (first, last) in self.ordered(ranges, |range| *range) {
            self.line(&match last {
                _ if last == first => format!("{keyword} {first};"),
                _ if last >= max => format!("{keyword} {first} to max;"),
                _ => format!("{keyword} {first} to {last};"),
            });
        }
    }

    fn reserved_names(&mut self, names: &[String]) {
        for name in self.ordered(names.iter(), |name| *name) {
            self.line(&format!("reserved {};", quoted(name.as_bytes())));
        }
    }
}

fn group_name(field: &FieldDescriptorProto) -> Option<String> {
    (field.r#type() == Type::Group).then(|| field.type_name().trim_start_matches('.').to_owned())
}

/// Returns the name of a field's type, as a schema has it.
pub fn type_name(field: &FieldDescriptorProto) -> String {
    match field.r#type() {
        Type::Message | Type::Enum | Type::Group => field.type_name().to_owned(),
        scalar => scalar.as_str_name().trim_start_matches("TYPE_").to_lowercase(),
    }
}

/// Returns the settings that are written like options, but that a descriptor has elsewhere.
fn pseudo_options(field: &FieldDescriptorProto) -> Vec<String> {
    let default = field.default_value.as_ref().map(|value| match field.r#type() {
        Type::String => format!("default = {}", quoted(value.as_bytes())),
        // The descriptor has bytes with their escapes.
        Type::Bytes => format!("default = \"{value}\""),
        _ => format!("default = {value}"),
    });
    let json_name = field
        .json_name
        .as_ref()
        .filter(|name| **name != camel_case(field.name()));
    default
        .into_iter()
        .chain(json_name.map(|name| format!("json_name = {}", quoted(name.as_bytes()))))
        .collect()
}

fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut chars = word.chars();
        camel.extend(chars.next().map(|first| first.to_ascii_uppercase()));
        camel.extend(chars);
    }
    camel
}

fn bracketed(options: Vec<String>) -> String {
    if options.is_empty() {
        String::new()
    } else {
        format!(" [{}]", options.join(", "))
    }
}
