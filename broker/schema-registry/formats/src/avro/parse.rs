//! Parses an Avro schema. It accepts the invalid names and defaults that `validate` rejects.

use std::collections::{BTreeMap, BTreeSet};

use super::types::{AvroSchema, DecimalType, Field, Kind, Name, Primitive, Type, TypeId, split_name};
use crate::comments::blank_comments;
use crate::json::{Json, Members};
use crate::limits::{SchemaError, invalid};
use crate::source::Import;

const TYPE_MEMBERS: [&str; 10] = [
    "aliases",
    "doc",
    "fields",
    "items",
    "name",
    "namespace",
    "size",
    "symbols",
    "type",
    "values",
];
const FIELD_MEMBERS: [&str; 6] = ["aliases", "default", "doc", "name", "order", "type"];
/// Every name repeats its namespace, so a long one would multiply the size of the schema.
const NAME_BYTES_MAX: usize = 1024;
/// Uses before their definitions can nest types deeper than the JSON text does.
pub const DEPTH_MAX: usize = 200;

/// Parses a schema after the schemas that define the names which it uses.
pub fn parse(text: &str, imports: &[Import<'_>]) -> Result<AvroSchema, SchemaError> {
    let read = |text: &str| Json::parse(&blank_comments(text)).or_else(invalid);
    let in_reference =
        |import: &Import<'_>, error: SchemaError| format!("in the reference {}: {error}", import.name);
    let mut documents = Vec::new();
    for import in imports {
        documents.push(read(import.text).or_else(|error| invalid(in_reference(import, error)))?);
    }
    let own = read(text)?;
    let mut parser = Parser::default();
    for (import, document) in imports.iter().zip(&documents) {
        parser
            .document(document)
            .or_else(|error| invalid(in_reference(import, error)))?;
    }
    let root = parser.document(&own)?;
    Ok(AvroSchema {
        types: parser.types,
        root,
        first_own: parser.document_start,
    })
}

#[derive(Default)]
struct Parser<'a> {
    types: Vec<Type>,
    by_name: BTreeMap<String, TypeId>,
    /// The first type of the current document. It may define again what an earlier one has defined.
    document_start: TypeId,
    /// The records whose fields are being parsed.
    open_records: Vec<TypeId>,
    /// The first definition of each name in the current document, with the namespace around it. Java allows a use before it.
    definitions: BTreeMap<String, (&'a Json, String)>,
    depth: usize,
}

impl<'a> Parser<'a> {
    fn document(&mut self, json: &'a Json) -> Result<TypeId, SchemaError> {
        self.document_start = self.types.len();
        self.definitions.clear();
        self.find_definitions(json, "");
        self.any_type(json, "")
    }

    /// Skips what is invalid, since parsing reports it.
    fn find_definitions(&mut self, json: &'a Json, namespace: &str) {
        let full = defined_name(json, namespace);
        if let Some(full) = &full {
            self.definitions
                .entry(full.clone())
                .or_insert_with(|| (json, namespace.to_owned()));
        }
        let fields = json.get("fields").and_then(Json::as_array).unwrap_or_default();
        let parts = json
            .as_array()
            .unwrap_or_default()
            .iter()
            .chain(fields.iter().filter_map(|field| field.get("type")))
            .chain(json.get("items"))
            .chain(json.get("values"));
        for part in parts {
            self.find_definitions(part, full.as_ref().map_or(namespace, |full| split_name(full).0));
        }
    }

    fn any_type(&mut self, json: &Json, namespace: &str) -> Result<TypeId, SchemaError> {
        if let Some(id) = self.parsed_at_earlier_use(json, namespace) {
            return Ok(id);
        }
        if self.depth >= DEPTH_MAX {
            return invalid(format!("more than {DEPTH_MAX} levels are nested"));
        }
        self.depth += 1;
        let id = self.new_type(json, namespace);
        self.depth -= 1;
        id
    }

    fn parsed_at_earlier_use(&self, json: &Json, namespace: &str) -> Option<TypeId> {
        let full = defined_name(json, namespace)?;
        let is_first_definition = std::ptr::eq(self.definitions.get(&full)?.0, json);
        self.by_name
            .get(&full)
            .copied()
            .filter(|id| is_first_definition && self.document_start <= *id)
    }

    fn new_type(&mut self, json: &Json, namespace: &str) -> Result<TypeId, SchemaError> {
        let type_name = match json {
            Json::Array(branches) => return self.union(branches, namespace),
            Json::String(name) => return self.primitive_or_defined(name, json, namespace),
            _ => text_member(json, "type")?,
        };
        let kind = match type_name {
            "array" => Kind::Array(self.any_type(member(json, "items")?, namespace)?),
            "map" => Kind::Map(self.any_type(member(json, "values")?, namespace)?),
            "record" | "error" => {
                let id = self.record(json, namespace)?;
                return self.first_definition(id);
            }
            "enum" => enum_type(json, namespace)?,
            "fixed" => fixed_type(json, namespace)?,
            name => return self.primitive_or_defined(name, json, namespace),
        };
        let id = self.add(kind, json);
        self.first_definition(id)
    }

    /// Like Java, accepts a repeated definition if it says the same. Tools that inline references write those.
    fn first_definition(&self, id: TypeId) -> Result<TypeId, SchemaError> {
        let Some(name) = self.types[id].kind.name() else {
            return Ok(id);
        };
        let first = self.by_name[&name.full];
        if first != id && (self.open_records.contains(&first) || !self.is_same_definition(first, id)) {
            return invalid(format!(
                "the type {} is defined twice, in different ways",
                name.full
            ));
        }
        Ok(first)
    }

    /// Docs and aliases do not count.
    fn is_same_definition(&self, first: TypeId, second: TypeId) -> bool {
        let is_same_type = |first: &TypeId, second: &TypeId| {
            let is_named = |id: &TypeId| self.types[*id].kind.name().is_some();
            first == second
                || (!is_named(first) && !is_named(second) && self.is_same_definition(*first, *second))
        };
        let is_same_field = |(first, second): (&Field, &Field)| {
            (&first.name, &first.default, &first.order, &first.properties)
                == (&second.name, &second.default, &second.order, &second.properties)
                && is_same_type(&first.type_id, &second.type_id)
        };
        let is_same_kind = match (&self.types[first].kind, &self.types[second].kind) {
            (Kind::Primitive(first), Kind::Primitive(second)) => first == second,
            (Kind::Array(first), Kind::Array(second)) | (Kind::Map(first), Kind::Map(second)) => {
                is_same_type(first, second)
            }
            (Kind::Union(first), Kind::Union(second)) => {
                first.len() == second.len()
                    && first
                        .iter()
                        .zip(second)
                        .all(|(first, second)| is_same_type(first, second))
            }
            (Kind::Record { fields: first, .. }, Kind::Record { fields: second, .. }) => {
                first.len() == second.len() && first.iter().zip(second).all(is_same_field)
            }
            (Kind::Enum { symbols: first, .. }, Kind::Enum { symbols: second, .. }) => first == second,
            (Kind::Fixed { size: first, .. }, Kind::Fixed { size: second, .. }) => first == second,
            _ => false,
        };
        is_same_kind && self.types[first].properties == self.types[second].properties
    }

    fn primitive_or_defined(
        &mut self,
        name: &str,
        json: &Json,
        namespace: &str,
    ) -> Result<TypeId, SchemaError> {
        if let Some(primitive) = Primitive::from_name(name) {
            return Ok(self.add(Kind::Primitive(primitive), json));
        }
        let full = full_name(name, namespace)?;
        for name in [full.as_str(), name] {
            if let Some(id) = self.by_name.get(name) {
                return Ok(*id);
            }
            if let Some((definition, namespace)) = self.definitions.get(name).cloned() {
                return self.any_type(definition, &namespace);
            }
        }
        invalid(format!(
            "the type {name:?} is not defined; define it, or add a reference"
        ))
    }

    fn add(&mut self, kind: Kind, json: &Json) -> TypeId {
        let id = self.types.len();
        if let Some(name) = kind.name()
            && self
                .by_name
                .get(&name.full)
                .is_none_or(|earlier| *earlier < self.document_start)
        {
            self.by_name.insert(name.full.clone(), id);
        }
        let mut properties = other_members(json, &TYPE_MEMBERS);
        if matches!(kind, Kind::Enum { .. }) {
            properties.retain(|(name, _)| name != "default");
        }
        let decimal = DecimalType::of(&kind, &properties);
        self.types.push(Type {
            kind,
            properties,
            decimal,
        });
        id
    }

    fn union(&mut self, branches: &[Json], namespace: &str) -> Result<TypeId, SchemaError> {
        let mut ids = Vec::new();
        for branch in branches {
            if branch.as_array().is_some() {
                return invalid("a union cannot contain a union");
            }
            ids.push(self.any_type(branch, namespace)?);
        }
        check_distinct(
            "a union has the type",
            ids.iter().map(|id| self.types[*id].kind.label()),
        )?;
        Ok(self.add(Kind::Union(ids), &Json::Null))
    }

    fn record(&mut self, json: &Json, outer_namespace: &str) -> Result<TypeId, SchemaError> {
        let name = name_of(json, outer_namespace)?;
        let full = name.full.clone();
        let Some(listed) = json.get("fields").and_then(Json::as_array) else {
            return invalid(format!("the record {full} needs a list of \"fields\""));
        };
        let is_error = text_member(json, "type")? == "error";
        // The record is added first, because its fields may refer to it.
        let id = self.add(
            Kind::Record {
                name,
                is_error,
                fields: Vec::new(),
            },
            json,
        );
        self.open_records.push(id);
        let mut parsed = Vec::new();
        for field in listed {
            parsed.push(self.field(field, split_name(&full).0)?);
        }
        self.open_records.pop();
        check_distinct(
            &format!("the record {full} has the field"),
            parsed.iter().map(|field| field.name.as_str()),
        )?;
        if let Kind::Record { fields, .. } = &mut self.types[id].kind {
            *fields = parsed;
        }
        Ok(id)
    }

    fn field(&mut self, json: &Json, namespace: &str) -> Result<Field, SchemaError> {
        let name = text_member(json, "name")?;
        let order = optional_text(json, "order")
            .map(|order| order.to_lowercase())
            .filter(|order| order != "ascending");
        if order
            .as_ref()
            .is_some_and(|order| order != "descending" && order != "ignore")
        {
            return invalid(format!(
                "the order of the field {name} must be ascending, descending or ignore"
            ));
        }
        let type_id = self.any_type(member(json, "type")?, namespace);
        Ok(Field {
            name: name.to_owned(),
            type_id: type_id.or_else(|error| invalid(format!("field {name}: {error}")))?,
            doc: optional_text(json, "doc"),
            default: json.get("default").cloned(),
            order,
            aliases: texts(json, "aliases")?,
            properties: other_members(json, &FIELD_MEMBERS),
        })
    }
}

fn defined_name(json: &Json, outer_namespace: &str) -> Option<String> {
    if !matches!(json.get("type")?.as_str()?, "record" | "error" | "enum" | "fixed") {
        return None;
    }
    name_of(json, outer_namespace).ok().map(|name| name.full)
}

fn enum_type(json: &Json, namespace: &str) -> Result<Kind, SchemaError> {
    let name = name_of(json, namespace)?;
    member(json, "symbols")?;
    let symbols = texts(json, "symbols")?;
    check_distinct(
        &format!("the enum {} has the symbol", name.full),
        symbols.iter().map(String::as_str),
    )?;
    Ok(Kind::Enum {
        name,
        symbols,
        default: optional_text(json, "default"),
    })
}

fn fixed_type(json: &Json, namespace: &str) -> Result<Kind, SchemaError> {
    let name = name_of(json, namespace)?;
    let size = member(json, "size")?
        .as_number()
        .and_then(|size| usize::try_from(size.as_u64()?).ok());
    match size {
        Some(size) => Ok(Kind::Fixed { name, size }),
        None => invalid(format!("the size of {} must be a whole number", name.full)),
    }
}

fn name_of(json: &Json, outer_namespace: &str) -> Result<Name, SchemaError> {
    let namespace = json
        .get("namespace")
        .and_then(Json::as_str)
        .unwrap_or(outer_namespace);
    let full = full_name(text_member(json, "name")?, namespace)?;
    if Primitive::from_name(&full).is_some() {
        return invalid(format!("a type cannot be named {full}"));
    }
    let aliases = texts(json, "aliases")?
        .into_iter()
        .map(|alias| full_name(&alias, split_name(&full).0));
    Ok(Name {
        aliases: aliases.collect::<Result<_, _>>()?,
        doc: optional_text(json, "doc"),
        full,
    })
}

fn full_name(name: &str, namespace: &str) -> Result<String, SchemaError> {
    let (namespace, name) = name.rsplit_once('.').unwrap_or((namespace, name));
    if namespace.len() + name.len() > NAME_BYTES_MAX {
        return invalid(format!("a full name has more than {NAME_BYTES_MAX} bytes"));
    }
    Ok(if namespace.is_empty() {
        name.to_owned()
    } else {
        format!("{namespace}.{name}")
    })
}

fn check_distinct<'a>(what: &str, mut names: impl Iterator<Item = &'a str>) -> Result<(), SchemaError> {
    let mut seen = BTreeSet::new();
    names
        .find(|name| !seen.insert(*name))
        .map_or(Ok(()), |name| invalid(format!("{what} {name} twice")))
}

fn member<'a>(json: &'a Json, name: &str) -> Result<&'a Json, SchemaError> {
    json.get(name).map_or_else(
        || invalid(format!("{name:?} is missing in {}", json.excerpt())),
        Ok,
    )
}

fn text_member<'a>(json: &'a Json, name: &str) -> Result<&'a str, SchemaError> {
    let text = member(json, name)?.as_str();
    text.map_or_else(
        || invalid(format!("{name:?} must be a string in {}", json.excerpt())),
        Ok,
    )
}

fn optional_text(json: &Json, name: &str) -> Option<String> {
    json.get(name)?.as_str().map(str::to_owned)
}

fn texts(json: &Json, name: &str) -> Result<Vec<String>, SchemaError> {
    let items = json.get(name).map_or(Some(&[][..]), Json::as_array);
    let texts = items.and_then(|items| {
        items
            .iter()
            .map(|item| item.as_str().map(str::to_owned))
            .collect()
    });
    texts.map_or_else(
        || {
            invalid(format!(
                "{name:?} must be a list of strings in {}",
                json.excerpt()
            ))
        },
        Ok,
    )
}

fn other_members(json: &Json, defined: &[&str]) -> Members {
    let members = json.members().iter();
    members
        .filter(|(name, _)| !defined.contains(&name.as_str()))
        .cloned()
        .collect()
}
