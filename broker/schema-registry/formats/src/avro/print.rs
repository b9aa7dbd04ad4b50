//! Prints an Avro schema as Java does. Unlike the Parsing Canonical Form, that keeps docs, defaults and properties.

use std::collections::BTreeSet;

use super::parse::DEPTH_MAX;
use super::types::{AvroSchema, Field, Kind, Name, Primitive, Type, TypeId, split_name};
use crate::json::{Json, Members};
use crate::source::Normalization;

/// Returns one line of JSON. Referenced types appear by name.
pub fn print(schema: &AvroSchema, normalization: Normalization) -> String {
    let mut printer = Printer::new(schema, normalization, schema.first_own);
    printer.any_type(schema.root, "").to_string()
}

/// Returns one line of JSON that defines each referenced type at its first use, unless that is nested too deeply.
pub fn print_resolved(schema: &AvroSchema, normalization: Normalization) -> Option<String> {
    let mut printer = Printer::new(schema, normalization, 0);
    let json = printer.any_type(schema.root, "");
    (!printer.is_too_deep).then(|| json.to_string())
}

struct Printer<'a> {
    schema: &'a AvroSchema,
    normalization: Normalization,
    /// The named types before this one appear only by name.
    first_defined: TypeId,
    /// Full names, because several references may each have a copy of one type.
    defined: BTreeSet<&'a str>,
    all_names: BTreeSet<&'a str>,
    depth: usize,
    /// Only a chain of references can cause this, since the parser limits the depth of each schema.
    is_too_deep: bool,
}

impl<'a> Printer<'a> {
    fn new(schema: &'a AvroSchema, normalization: Normalization, first_defined: TypeId) -> Self {
        Self {
            schema,
            normalization,
            first_defined,
            defined: BTreeSet::new(),
            all_names: schema
                .types
                .iter()
                .filter_map(|of| Some(of.kind.name()?.full.as_str()))
                .collect(),
            depth: 0,
            is_too_deep: false,
        }
    }

    fn any_type(&mut self, id: TypeId, namespace: &str) -> Json {
        if let Some(name) = self.schema.types[id].kind.name()
            && (id < self.first_defined || !self.defined.insert(&name.full))
        {
            return self.reference(&name.full, namespace);
        }
        if self.depth >= DEPTH_MAX {
            self.is_too_deep = true;
            return Json::Null;
        }
        self.depth += 1;
        let json = self.definition(id, namespace);
        self.depth -= 1;
        json
    }

    /// A name without a namespace needs a leading dot where it would be taken for another type.
    fn reference(&self, full: &str, namespace: &str) -> Json {
        if !full.contains('.') && self.all_names.contains(format!("{namespace}.{full}").as_str()) {
            return Json::String(format!(".{full}"));
        }
        relative_name(full, namespace).into()
    }

    fn definition(&mut self, id: TypeId, namespace: &str) -> Json {
        let Type { kind, properties, .. } = &self.schema.types[id];
        let mut members = match kind {
            Kind::Primitive(primitive) if properties.is_empty() => return primitive.name().into(),
            Kind::Union(branches) => {
                return Json::Array(branches.iter().map(|id| self.any_type(*id, namespace)).collect());
            }
            Kind::Primitive(primitive) => vec![member("type", primitive.name())],
            Kind::Array(items) => vec![
                member("type", "array"),
                member("items", self.any_type(*items, namespace)),
            ],
            Kind::Map(values) => vec![
                member("type", "map"),
                member("values", self.any_type(*values, namespace)),
            ],
            Kind::Record {
                name,
                is_error,
                fields,
            } => {
                let mut members = heading(if *is_error { "error" } else { "record" }, name, namespace);
                let fields = fields
                    .iter()
                    .map(|field| self.field(field, split_name(&name.full).0));
                members.push(member("fields", Json::Array(fields.collect())));
                members
            }
            Kind::Enum {
                name,
                symbols,
                default,
            } => {
                let mut members = heading("enum", name, namespace);
                members.push(member(
                    "symbols",
                    Json::Array(symbols.iter().cloned().map(Json::String).collect()),
                ));
                members.extend(default.as_deref().map(|default| member("default", default)));
                members
            }
            Kind::Fixed { name, size } => {
                let mut members = heading("fixed", name, namespace);
                members.push(member("size", Json::Number((*size).into())));
                members
            }
        };
        members.extend(self.properties(properties));
        if let Some(name) = kind.name() {
            members.extend(
                self.aliases(
                    name.aliases
                        .iter()
                        .map(|alias| relative_alias(alias, split_name(&name.full).0)),
                ),
            );
        }
        Json::Object(members)
    }

    fn field(&mut self, field: &Field, namespace: &str) -> Json {
        let mut members = vec![
            member("name", field.name.as_str()),
            member("type", self.any_type(field.type_id, namespace)),
        ];
        members.extend(field.doc.as_deref().map(|doc| member("doc", doc)));
        members.extend(
            field
                .default
                .as_ref()
                .map(|default| member("default", self.ordered(default))),
        );
        members.extend(field.order.as_deref().map(|order| member("order", order)));
        members.extend(self.aliases(field.aliases.iter().cloned()));
        members.extend(self.properties(&field.properties));
        Json::Object(members)
    }

    fn ordered(&self, value: &Json) -> Json {
        match self.normalization {
            Normalization::Off => value.clone(),
            Normalization::On => value.sorted(),
        }
    }

    fn properties(&self, properties: &Members) -> Members {
        self.ordered(&Json::Object(properties.clone())).members().to_vec()
    }

    fn aliases(&self, names: impl Iterator<Item = String>) -> Option<(String, Json)> {
        let mut seen = BTreeSet::new();
        let mut names: Vec<String> = names.filter(|name| seen.insert(name.clone())).collect();
        if self.normalization == Normalization::On {
            names.sort();
        }
        (!names.is_empty()).then(|| {
            member(
                "aliases",
                Json::Array(names.into_iter().map(Json::String).collect()),
            )
        })
    }
}

fn member(name: &str, value: impl Into<Json>) -> (String, Json) {
    (name.to_owned(), value.into())
}

fn heading(type_name: &str, name: &Name, outer_namespace: &str) -> Members {
    let (namespace, simple) = split_name(&name.full);
    let mut members = vec![member("type", type_name), member("name", simple)];
    if namespace != outer_namespace {
        members.push(member("namespace", namespace));
    }
    members.extend(name.doc.as_deref().map(|doc| member("doc", doc)));
    members
}

fn relative_name<'a>(full: &'a str, namespace: &str) -> &'a str {
    let (own_namespace, simple) = split_name(full);
    if own_namespace == namespace && Primitive::from_name(simple).is_none() {
        simple
    } else {
        full
    }
}

/// Without its leading dot, an alias that has no namespace would get that of its type.
fn relative_alias(full: &str, namespace: &str) -> String {
    if full.contains('.') || namespace.is_empty() {
        relative_name(full, namespace).to_owned()
    } else {
        format!(".{full}")
    }
}
