//! Prints a Protobuf schema from its descriptor, with full type names and without comments.

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, ServiceDescriptorProto};

use super::declared::imports;
use super::layout::{Item, Layout, Planner, oneof_index};
use super::literals::{literal, quoted};
use super::schema::ProtobufSchema;
use super::walk::{
    ENUM_VALUE, FILE_SERVICE, MESSAGE_EXTENSION_RANGE, MESSAGE_FIELD, MESSAGE_ONEOF, SERVICE_METHOD, Scope,
    camel_case, child, tags, type_name,
};
use crate::source::Normalization;

const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;

/// Returns the text of the file.
pub fn print(schema: &ProtobufSchema, normalization: Normalization) -> String {
    let file = &schema.proto;
    let mut printer = Printer {
        schema,
        planner: Planner::new(schema, normalization),
        normalization,
        text: String::new(),
        depth: 0,
    };
    printer.line(if file.syntax() == "proto3" {
        "syntax = \"proto3\";"
    } else {
        "syntax = \"proto2\";"
    });
    if !file.package().is_empty() {
        printer.line(&format!("package {};", file.package()));
    }
    let imports = imports(file).into_iter();
    let imports = imports.map(|(_, modifier, name)| format!("import {modifier}{};", quoted(name.as_bytes())));
    for import in printer.ordered(imports, String::clone) {
        printer.line(&import);
    }
    printer.options(&[]);
    printer.declarations(&Scope::of_file(file), &DescriptorProto::default());
    for (index, service) in file.service.iter().enumerate() {
        printer.service(service, &child(&[], FILE_SERVICE, index));
    }
    printer.text
}

struct Printer<'a> {
    schema: &'a ProtobufSchema,
    planner: Planner<'a>,
    normalization: Normalization,
    text: String,
    depth: usize,
}

impl<'a> Printer<'a> {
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

    fn assignments(&self, path: &[i32]) -> Vec<String> {
        let options = self.schema.options.get(path);
        options
            .map(|options| options.assignments(self.normalization))
            .unwrap_or_default()
    }

    fn options(&mut self, path: &[i32]) {
        for assignment in self.assignments(path) {
            self.line(&format!("option {assignment};"));
        }
    }

    fn message_body(&mut self, parent: &Scope<'a>, index: usize) {
        let proto = &parent.messages[index];
        let scope = parent.nested(index);
        self.options(&scope.path);
        let reserved = proto.reserved_range.iter();
        let reserved = reserved.map(|range| (range.start(), range.end().saturating_sub(1), String::new()));
        self.ranges("reserved", reserved.collect(), FIELD_NUMBER_MAX);
        self.reserved_names(&proto.reserved_name);
        let extensible = proto.extension_range.iter().enumerate().map(|(index, range)| {
            let options = self.assignments(&child(&scope.path, MESSAGE_EXTENSION_RANGE, index));
            (range.start(), range.end().saturating_sub(1), bracketed(options))
        });
        self.ranges("extensions", extensible.collect(), FIELD_NUMBER_MAX);
        self.declarations(&scope, proto);
    }

    /// `message` has the oneofs of the scope.
    fn declarations(&mut self, scope: &Scope<'a>, message: &DescriptorProto) {
        let layout = self.planner.layout(scope);
        for item in &layout.items {
            match item {
                Item::Message(index) => {
                    let heading = format!("message {}", scope.messages[*index].name());
                    self.block(&heading, |printer| printer.message_body(scope, *index));
                }
                Item::Fields(members) => {
                    let fields = |printer: &mut Self| {
                        for index in members {
                            let path = child(&scope.path, MESSAGE_FIELD, *index);
                            printer.field(scope, &layout, &scope.fields[*index], &path);
                        }
                    };
                    match oneof_index(&scope.fields[members[0]]) {
                        Some(oneof) => self.block(
                            &format!("oneof {}", message.oneof_decl[oneof].name()),
                            |printer| {
                                printer.options(&child(&scope.path, MESSAGE_ONEOF, oneof));
                                fields(printer);
                            },
                        ),
                        None => fields(self),
                    }
                }
                Item::Enum(index) => self.enumeration(scope, *index),
                Item::Extension(index) => {
                    let field = &scope.extensions[*index];
                    let path = child(&scope.path, tags(&scope.path).extension, *index);
                    let heading = format!("extend {}", field.extendee());
                    self.block(&heading, |printer| printer.field(scope, &layout, field, &path));
                }
            }
        }
    }

    fn field(&mut self, scope: &Scope<'a>, layout: &Layout<'_>, field: &FieldDescriptorProto, path: &[i32]) {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if field.proto3_optional() => "optional ",
            Label::Optional if self.schema.proto.syntax() == "proto3" || field.oneof_index.is_some() => "",
            Label::Optional => "optional ",
        };
        let name = field.name();
        let options = bracketed([pseudo_options(field), self.assignments(path)].concat());
        let number = format!("{}{options}", field.number());
        match layout.implied.get(name) {
            Some(group) if field.r#type() == Type::Group => {
                let heading = format!("{label}group {} = {number}", scope.messages[*group].name());
                self.block(&heading, |printer| printer.message_body(scope, *group));
            }
            Some(entry) => {
                let types: Vec<String> = scope.messages[*entry].field.iter().map(type_name).collect();
                self.line(&format!("map<{}> {name} = {number};", types.join(", ")));
            }
            None => self.line(&format!("{label}{} {name} = {number};", type_name(field))),
        }
    }

    fn enumeration(&mut self, scope: &Scope<'_>, index: usize) {
        let proto = &scope.enums[index];
        let path = child(&scope.path, tags(&scope.path).enumeration, index);
        self.block(&format!("enum {}", proto.name()), |printer| {
            printer.options(&path);
            let reserved = proto.reserved_range.iter();
            let reserved = reserved.map(|range| (range.start(), range.end(), String::new()));
            printer.ranges("reserved", reserved.collect(), i32::MAX);
            printer.reserved_names(&proto.reserved_name);
            // The first value is the default, so it stays first.
            let values = proto.value.iter().enumerate();
            for (index, value) in printer.ordered(values, |(index, value)| (*index > 0, value.number())) {
                let options = bracketed(printer.assignments(&child(&path, ENUM_VALUE, index)));
                printer.line(&format!("{} = {}{options};", value.name(), value.number()));
            }
        });
    }

    fn service(&mut self, service: &ServiceDescriptorProto, path: &[i32]) {
        self.block(&format!("service {}", service.name()), |printer| {
            printer.options(path);
            for (index, method) in service.method.iter().enumerate() {
                let [input, output] = [
                    (method.client_streaming(), method.input_type()),
                    (method.server_streaming(), method.output_type()),
                ]
                .map(|(is_stream, name)| format!("{}{name}", if is_stream { "stream " } else { "" }));
                printer.block(
                    &format!("rpc {}({input}) returns ({output})", method.name()),
                    |printer| printer.options(&child(path, SERVICE_METHOD, index)),
                );
            }
        });
    }

    /// Prints ranges that include both of their ends, each with its options.
    fn ranges(&mut self, keyword: &str, ranges: Vec<(i32, i32, String)>, max: i32) {
        for (first, last, options) in self.ordered(ranges.into_iter(), |(first, last, _)| (*first, *last)) {
            self.line(&match last {
                _ if last == first && options.is_empty() => format!("{keyword} {first};"),
                _ if last >= max => format!("{keyword} {first} to max{options};"),
                _ => format!("{keyword} {first} to {last}{options};"),
            });
        }
    }

    fn reserved_names(&mut self, names: &[String]) {
        for name in self.ordered(names.iter(), |name| *name) {
            self.line(&format!("reserved {};", quoted(name.as_bytes())));
        }
    }
}

/// Returns the settings that are written like options, but that a descriptor has elsewhere.
fn pseudo_options(field: &FieldDescriptorProto) -> Vec<String> {
    let default = literal(field).map(|literal| format!("default = {literal}"));
    let json_name = field
        .json_name
        .as_ref()
        .filter(|name| **name != camel_case(field.name()));
    default
        .into_iter()
        .chain(json_name.map(|name| format!("json_name = {}", quoted(name.as_bytes()))))
        .collect()
}

fn bracketed(options: Vec<String>) -> String {
    if options.is_empty() {
        String::new()
    } else {
        format!(" [{}]", options.join(", "))
    }
}
