//! Converts Protobuf's JSON form to a record.
//!
//! The library's conversion is not used, because it rounds numbers and drops the sign of zero.

use std::collections::{BTreeMap, BTreeSet};

use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine as _, alphabet};
use prost_reflect::prost::Message as _;
use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor};

use super::indexes;
use super::link::enum_number;
use super::numbers::{float, integer};
use super::schema::ProtobufSchema;
use super::well_known::{BYTES_MEMBER, Form, TYPE_MEMBER, UNKNOWN_MEMBER, form, from_text, packed_type};
use crate::framing::write_zigzag;
use crate::json::Json;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Appends a message of the type `name`, or of the schema's first type.
pub fn encode(
    schema: &ProtobufSchema,
    name: Option<&str>,
    text: &str,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let kind = match name {
        Some(name) => find_message(schema, name)?,
        None => schema.file.messages().next().ok_or("the schema has no message")?,
    };
    let data = Encoder(schema).message(&kind, &Json::parse(text)?)?;
    indexes::write(schema, &kind, out)?;
    out.extend(data);
    Ok(())
}

fn find_message(schema: &ProtobufSchema, name: &str) -> Result<MessageDescriptor, String> {
    let candidates = [name.to_owned(), format!("{}.{name}", schema.file.package_name())];
    let mut found = candidates
        .iter()
        .filter_map(|name| schema.file.parent_pool().get_message_by_name(name));
    found
        .find(|message| message.parent_file() == schema.file)
        .ok_or_else(|| {
            let names: Vec<String> = schema
                .file
                .messages()
                .map(|message| message.name().to_owned())
                .collect();
            format!("the schema has no message {name}; it has {}", names.join(", "))
        })
}

/// A field or an extension.
struct Field {
    name: String,
    number: u32,
    kind: Kind,
    shape: Shape,
    is_group: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// One value, which is left out if it is the default.
    Implicit,
    Single,
    List,
    Packed,
    Map,
}

struct Encoder<'a>(&'a ProtobufSchema);

impl Encoder<'_> {
    fn describe(&self, field: &FieldDescriptor) -> Field {
        Field {
            name: field.full_name().to_owned(),
            number: field.number(),
            kind: field.kind(),
            shape: match field {
                _ if field.is_map() => Shape::Map,
                _ if field.is_packed() => Shape::Packed,
                _ if field.is_list() => Shape::List,
                _ if self.0.has_presence(field) => Shape::Single,
                _ => Shape::Implicit,
            },
            is_group: field.is_group(),
        }
    }

    fn message(&self, kind: &MessageDescriptor, json: &Json) -> Result<Vec<u8>, String> {
        let only_field = |number: u32| match kind.get_field(number) {
            Some(field) => self.field(&self.describe(&field), json),
            None => Ok(Vec::new()),
        };
        match (form(kind), json) {
            (Form::Value, Json::Null) => only_field(1),
            (Form::Value, Json::Number(_)) => only_field(2),
            (Form::Value, Json::String(_)) => only_field(3),
            (Form::Value, Json::Bool(_)) => only_field(4),
            (Form::Value, Json::Object(_)) => only_field(5),
            (Form::Value, Json::Array(_)) => only_field(6),
            (Form::Collection, _) => only_field(1),
            (Form::Any, _) if json.get(TYPE_MEMBER).is_some() => self.any(json),
            (_, Json::Object(members)) => self.fields(kind, members.iter()),
            (Form::Wrapper, _) => only_field(1),
            (Form::Text, Json::String(text)) => Ok(from_text(kind, text)?.encode_to_vec()),
            _ => Err(mismatch(json, kind.full_name())),
        }
    }

    fn fields<'a>(
        &self,
        kind: &MessageDescriptor,
        members: impl Iterator<Item = &'a (String, Json)>,
    ) -> Result<Vec<u8>, String> {
        let mut encoded = BTreeMap::new();
        let mut oneofs = BTreeSet::new();
        let mut unknown = Vec::new();
        for (name, json) in members {
            if name == UNKNOWN_MEMBER {
                unknown = unknown_fields(kind, json)?;
                continue;
            }
            // A decoded record has the names of the schema, so they win over another field's name in JSON.
            let declared = kind
                .get_field_by_name(name)
                .or_else(|| kind.get_field_by_json_name(name));
            let field = declared
                .as_ref()
                .map(|field| self.describe(field))
                .or_else(|| extension(kind, name));
            let field =
                field.ok_or_else(|| format!("unrecognized field name '{name}' in {}", kind.full_name()))?;
            if *json == Json::Null && !takes_null(&field) {
                continue;
            }
            if encoded.insert(field.number, self.field(&field, json)?).is_some() {
                return Err(format!("the field {} is given under two names", field.name));
            }
            if let Some(oneof) = declared.and_then(|field| field.containing_oneof())
                && !oneofs.insert(oneof.name().to_owned())
            {
                return Err(format!(
                    "several members of the oneof {} are given",
                    oneof.full_name()
                ));
            }
        }
        if let Some(missing) = kind
            .fields()
            .find(|field| field.is_required() && !encoded.contains_key(&field.number()))
        {
            return Err(format!("the required field {} is missing", missing.full_name()));
        }
        Ok(encoded.into_values().flatten().chain(unknown).collect())
    }

    fn any(&self, json: &Json) -> Result<Vec<u8>, String> {
        let url = json.get(TYPE_MEMBER).and_then(Json::as_str);
        let url = url.ok_or_else(|| format!("{TYPE_MEMBER} must be a string"))?;
        let members: Vec<&(String, Json)> = json
            .members()
            .iter()
            .filter(|(name, _)| name != TYPE_MEMBER)
            .collect();
        let packed = match (packed_type(self.0.file.parent_pool(), url), &members[..]) {
            (_, [(name, value)]) if name == BYTES_MEMBER => {
                bytes(value).ok_or_else(|| mismatch(value, "base64"))?
            }
            (Some(kind), _) if form(&kind) == Form::Object => self.fields(&kind, members.into_iter())?,
            (Some(kind), [(name, value)]) if name == "value" => self.message(&kind, value)?,
            (Some(kind), []) if form(&kind) == Form::Empty => Vec::new(),
            (Some(_), _) => {
                return Err(format!(
                    "an Any of the type {url} must have just the member value"
                ));
            }
            (None, _) => {
                return Err(format!(
                    "the schema lacks the type {url}; give its bytes in base64 as {BYTES_MEMBER}"
                ));
            }
        };
        let mut out = Vec::new();
        for (number, part) in [(1, url.as_bytes()), (2, &packed)] {
            if !part.is_empty() {
                write(number, WireType::LengthDelimited, part, &mut out);
            }
        }
        Ok(out)
    }

    fn field(&self, field: &Field, json: &Json) -> Result<Vec<u8>, String> {
        let mut out = Vec::new();
        match (field.shape, json, field.kind.as_message()) {
            (Shape::Implicit | Shape::Single, _, _) => self.item(field, json, &mut out)?,
            (Shape::List, Json::Array(items), _) => {
                items
                    .iter()
                    .try_for_each(|item| self.item(field, item, &mut out))?;
            }
            (Shape::Packed, Json::Array(items), _) => {
                let values: Result<Vec<_>, _> = items.iter().map(|item| self.value(field, item)).collect();
                if !items.is_empty() {
                    write(
                        field.number,
                        WireType::LengthDelimited,
                        &values?.concat(),
                        &mut out,
                    );
                }
            }
            (Shape::Map, Json::Object(members), Some(entry)) => self.map(field, entry, members, &mut out)?,
            (Shape::Map, _, _) => return Err(mismatch(json, &format!("the map {}", field.name))),
            _ => return Err(mismatch(json, &format!("the list {}", field.name))),
        }
        Ok(out)
    }

    fn map(
        &self,
        field: &Field,
        entry: &MessageDescriptor,
        members: &[(String, Json)],
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let [key_field, value_field] =
            [entry.map_entry_key_field(), entry.map_entry_value_field()].map(|part| Field {
                shape: Shape::Single,
                ..self.describe(&part)
            });
        let mut keys = BTreeSet::new();
        for (name, value) in members {
            let key = match name.parse() {
                Ok(key) if key_field.kind == Kind::Bool => Json::Bool(key),
                _ => name.as_str().into(),
            };
            let key = self.field(&key_field, &key)?;
            let both = [&key[..], &self.field(&value_field, value)?].concat();
            write(field.number, WireType::LengthDelimited, &both, out);
            if !keys.insert(key) {
                return Err(format!("the map {} has the key {name} twice", field.name));
            }
        }
        Ok(())
    }

    fn item(&self, field: &Field, json: &Json, out: &mut Vec<u8>) -> Result<(), String> {
        let value = self.value(field, json)?;
        let wire_type = if field.is_group {
            WireType::StartGroup
        } else {
            field.kind.wire_type()
        };
        let is_default = match wire_type {
            WireType::LengthDelimited => value.is_empty(),
            _ => value.iter().all(|byte| *byte == 0),
        };
        if field.shape != Shape::Implicit || !is_default {
            write(field.number, wire_type, &value, out);
        }
        Ok(())
    }

    /// Returns the bytes of one value, without its key and length.
    fn value(&self, field: &Field, json: &Json) -> Result<Vec<u8>, String> {
        match &field.kind {
            Kind::Message(kind) => self.message(kind, json),
            kind => scalar(kind, json)
                .ok_or_else(|| mismatch(json, &format!("the {kind:?} field {}", field.name))),
        }
    }
}

fn extension(kind: &MessageDescriptor, name: &str) -> Option<Field> {
    let extension = kind.get_extension_by_json_name(name)?;
    Some(Field {
        name: extension.full_name().to_owned(),
        number: extension.number(),
        kind: extension.kind(),
        shape: match &extension {
            _ if extension.is_map() => Shape::Map,
            _ if extension.is_packed() => Shape::Packed,
            _ if extension.is_list() => Shape::List,
            _ => Shape::Single,
        },
        is_group: extension.is_group(),
    })
}

/// For any other field, `null` means that it is not set.
fn takes_null(field: &Field) -> bool {
    matches!(field.shape, Shape::Implicit | Shape::Single)
        && match &field.kind {
            Kind::Message(kind) => form(kind) == Form::Value,
            Kind::Enum(values) => values.full_name() == "google.protobuf.NullValue",
            _ => false,
        }
}

/// A known field among them would replace the value that the JSON shows.
fn unknown_fields(kind: &MessageDescriptor, json: &Json) -> Result<Vec<u8>, String> {
    let is_unknown = |data: &Vec<u8>| {
        let message = DynamicMessage::decode(kind.clone(), data.as_slice());
        message.is_ok_and(|message| {
            message
                .unknown_fields()
                .map(|field| field.encoded_len())
                .sum::<usize>()
                == data.len()
        })
    };
    bytes(json).filter(is_unknown).ok_or_else(|| {
        format!(
            "{UNKNOWN_MEMBER} must be base64 of fields that {} lacks",
            kind.full_name()
        )
    })
}

fn scalar(kind: &Kind, json: &Json) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    let digits = || match json {
        Json::Number(_) => Some(json.to_string()),
        _ => json.as_str().map(str::to_owned),
    };
    let mut signed = |number: i64| encode_varint(number.cast_unsigned(), &mut out);
    match (kind, json) {
        (Kind::Bool, Json::Bool(value)) => signed((*value).into()),
        (Kind::Enum(values), Json::Null) if values.full_name() == "google.protobuf.NullValue" => signed(0),
        (Kind::Enum(values), Json::String(name)) => signed(enum_number(values, name)?.into()),
        (Kind::Enum(_) | Kind::Int32, _) => signed(integer::<i32>(&digits()?)?.into()),
        (Kind::Int64, _) => signed(integer(&digits()?)?),
        (Kind::Uint32, _) => signed(integer::<u32>(&digits()?)?.into()),
        (Kind::Uint64, _) => encode_varint(integer(&digits()?)?, &mut out),
        (Kind::Sint32, _) => write_zigzag(integer::<i32>(&digits()?)?.into(), &mut out),
        (Kind::Sint64, _) => write_zigzag(integer(&digits()?)?, &mut out),
        (Kind::Fixed32, _) => out.extend(integer::<u32>(&digits()?)?.to_le_bytes()),
        (Kind::Fixed64, _) => out.extend(integer::<u64>(&digits()?)?.to_le_bytes()),
        (Kind::Sfixed32, _) => out.extend(integer::<i32>(&digits()?)?.to_le_bytes()),
        (Kind::Sfixed64, _) => out.extend(integer::<i64>(&digits()?)?.to_le_bytes()),
        (Kind::Float, _) => out.extend(float::<f32>(&digits()?, f32::MANTISSA_DIGITS)?.to_le_bytes()),
        (Kind::Double, _) => out.extend(float::<f64>(&digits()?, f64::MANTISSA_DIGITS)?.to_le_bytes()),
        (Kind::String, _) => out.extend(json.as_str()?.as_bytes()),
        (Kind::Bytes, _) => out = bytes(json)?,
        (Kind::Bool | Kind::Message(_), _) => return None,
    }
    Some(out)
}

/// Reads base64 in the standard alphabet, or in that for URLs.
fn bytes(json: &Json) -> Option<Vec<u8>> {
    BASE64
        .decode(json.as_str()?.replace('-', "+").replace('_', "/"))
        .ok()
}

fn write(number: u32, wire_type: WireType, value: &[u8], out: &mut Vec<u8>) {
    encode_key(number, wire_type, out);
    if wire_type == WireType::LengthDelimited {
        encode_varint(value.len() as u64, out);
    }
    out.extend_from_slice(value);
    if wire_type == WireType::StartGroup {
        encode_key(number, WireType::EndGroup, out);
    }
}

fn mismatch(json: &Json, expected: &str) -> String {
    format!("{} does not fit {expected}", json.excerpt())
}
