//! Converts JSON to Avro data. A union's value may be plain, or in an object that names its branch.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::float::{Float, names_no_number};
use super::types::{AvroSchema, Field, Kind, Primitive, Type, TypeId};
use crate::framing::{read_zigzag, write_zigzag};
use crate::incompatibility::{Comparison, incompatible, within};
use crate::json::Json;
use crate::limits::Budget;

/// The types of a union that an error lists.
const LABELS_MAX: usize = 8;

/// Where a value comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    User,
    /// A default has no logical types and no named branches, and may have unknown fields.
    Default,
}

/// Appends the data for a value.
pub fn encode(schema: &AvroSchema, value: &Json, out: &mut Vec<u8>) -> Result<(), String> {
    let mut budget = Budget::default();
    let mut data = Vec::new();
    let mut encoder = Encoder {
        schema,
        out: &mut data,
        budget: &mut budget,
        origin: Origin::User,
        writes_data: true,
    };
    let encoded = encoder.value(schema.root, value, 0);
    budget
        .spend(0)
        .map_err(|_| "the record has too many values or levels")?;
    encoded.map_err(|mismatch| mismatch.to_string())?;
    let mut data = data.as_slice();
    if schema.is_plain_bytes() {
        read_zigzag(&mut data)?;
    }
    out.extend_from_slice(data);
    Ok(())
}

/// Checks that a default is a value of its type.
pub fn check_default(
    schema: &AvroSchema,
    id: TypeId,
    default: &Json,
    budget: &mut Budget,
) -> Result<(), String> {
    let mut encoder = Encoder {
        schema,
        out: &mut Vec::new(),
        budget,
        origin: Origin::Default,
        writes_data: false,
    };
    encoder.value(id, default, 0).map_err(|mismatch| mismatch.reason)
}

struct Encoder<'a> {
    schema: &'a AvroSchema,
    out: &'a mut Vec<u8>,
    budget: &'a mut Budget,
    origin: Origin,
    /// Java checks neither the size of a fixed default, the symbol of an enum's nor the range of a float's, so schemas with
    /// wrong ones are common. They are accepted as long as no data is written.
    writes_data: bool,
}

impl Encoder<'_> {
    fn value(&mut self, id: TypeId, value: &Json, depth: usize) -> Comparison {
        self.budget.descend(depth)?;
        let of = &self.schema.types[id];
        match (&of.kind, value) {
            (Kind::Union(branches), _) => self.union(branches, value, depth + 1),
            (Kind::Record { fields, .. }, Json::Object(members)) => self.record(fields, members, depth + 1),
            (Kind::Array(item_type), Json::Array(items)) => self.block(items, |encoder, index, item| {
                within(&index.to_string(), encoder.value(*item_type, item, depth + 1))
            }),
            (Kind::Map(value_type), Json::Object(members)) => {
                self.block(members, |encoder, _, (name, value)| {
                    encoder.sized(name.as_bytes());
                    within(name, encoder.value(*value_type, value, depth + 1))
                })
            }
            _ => {
                let size_before = self.out.len();
                if self.scalar(of, value).is_none() {
                    let label = match of.decimal {
                        Some(decimal) if self.origin == Origin::User => &decimal.to_string(),
                        _ => of.kind.label(),
                    };
                    return incompatible(format!("{} is not a value of the type {label}", describe(value)));
                }
                Ok(self.budget.spend((self.out.len() - size_before) / 64)?)
            }
        }
    }

    fn scalar(&mut self, of: &Type, value: &Json) -> Option<()> {
        let integer = || value.as_number()?.as_i64();
        match (&of.kind, value) {
            (Kind::Primitive(Primitive::Null), Json::Null) => {}
            (Kind::Primitive(Primitive::Boolean), Json::Bool(value)) => self.out.push((*value).into()),
            (Kind::Primitive(Primitive::Int), _) => {
                write_zigzag(i32::try_from(integer()?).ok()?.into(), self.out)
            }
            (Kind::Primitive(Primitive::Long), _) => write_zigzag(integer()?, self.out),
            (Kind::Primitive(Primitive::Float), _) => {
                self.float(value, |text| text.parse().ok().map(Float::Single))?
            }
            (Kind::Primitive(Primitive::Double), _) => {
                self.float(value, |text| text.parse().ok().map(Float::Double))?
            }
            (Kind::Primitive(Primitive::String), Json::String(text)) => self.sized(text.as_bytes()),
            (Kind::Primitive(Primitive::Bytes), _) => {
                let bytes = self.bytes(of, value, None)?;
                self.sized(&bytes);
            }
            (Kind::Fixed { size, .. }, _) => {
                let bytes = self.bytes(of, value, Some(*size))?;
                if bytes.len() != *size && self.writes_data {
                    return None;
                }
                self.out.extend(bytes);
            }
            (Kind::Enum { .. }, Json::String(_)) if !self.writes_data => {}
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                self.budget.spend(symbols.len() / 16).ok()?;
                write_zigzag(symbols.iter().position(|symbol| symbol == text)? as i64, self.out);
            }
            _ => return None,
        }
        Some(())
    }

    fn float(&mut self, value: &Json, parse: fn(&str) -> Option<Float>) -> Option<()> {
        let text = number_text(value)?;
        self.budget.spend(text.len() / 64).ok()?;
        let float = parse(&text)?;
        let is_valid = match self.origin {
            Origin::User => {
                (value.as_number().is_some() || names_no_number(&text))
                    && float.is_in_range(&text)
                    && float.keeps_integer_part(&text)
            }
            // Every reader rounds a default in the same way.
            Origin::Default => !self.writes_data || float.is_in_range(&text),
        };
        is_valid.then(|| self.out.extend(float.to_bytes()))
    }

    fn bytes(&mut self, of: &Type, value: &Json, size: Option<usize>) -> Option<Vec<u8>> {
        match of.decimal {
            Some(decimal) if self.origin == Origin::User => {
                decimal.parse(&number_text(value)?, size, self.budget)
            }
            _ => value.as_str()?.chars().map(|ch| u8::try_from(ch).ok()).collect(),
        }
    }

    fn sized(&mut self, bytes: &[u8]) {
        write_zigzag(bytes.len() as i64, self.out);
        self.out.extend_from_slice(bytes);
    }

    fn block<T>(&mut self, items: &[T], write: impl Fn(&mut Self, usize, &T) -> Comparison) -> Comparison {
        if !items.is_empty() {
            write_zigzag(items.len() as i64, self.out);
        }
        for (index, item) in items.iter().enumerate() {
            write(self, index, item)?;
        }
        self.out.push(0);
        Ok(())
    }

    fn record(&mut self, fields: &[Field], members: &[(String, Json)], depth: usize) -> Comparison {
        self.budget.spend(members.len())?;
        let mut given: BTreeMap<&String, &Json> = members.iter().map(|(name, value)| (name, value)).collect();
        for field in fields {
            let result = match (given.remove(&field.name), &field.default) {
                (Some(value), _) => self.value(field.type_id, value, depth),
                (None, Some(default)) => {
                    let origin = std::mem::replace(&mut self.origin, Origin::Default);
                    let result = self.value(field.type_id, default, depth);
                    self.origin = origin;
                    result
                }
                (None, None) => {
                    incompatible(format!("the field {} is missing, and has no default", field.name))
                }
            };
            within(&field.name, result)?;
        }
        match given.pop_first() {
            Some((name, _)) if self.origin == Origin::User => {
                within(name, incompatible("the schema has no such field"))
            }
            _ => Ok(()),
        }
    }

    /// Writes the branch that the value names, or else the first that takes it. Of two floating-point types, that is the wider.
    /// An object must fit only one, because records with the same fields may mean different things.
    fn union(&mut self, branches: &[TypeId], value: &Json, depth: usize) -> Comparison {
        self.budget.spend(branches.len())?;
        let kind = |index: &usize| &self.schema.types[branches[*index]].kind;
        let named = match value.members() {
            [(name, inner)] if self.origin == Origin::User => (0..branches.len())
                .find(|index| kind(index).label() == name)
                .zip(Some(inner)),
            _ => None,
        };
        let mut plain: Vec<usize> = (0..branches.len()).collect();
        // As in Java, a number that is a default has the first type that takes it.
        let keeps_order = self.origin == Origin::Default && value.as_number().is_some();
        plain.sort_by_key(|index| match kind(index) {
            _ if keeps_order => 0,
            Kind::Primitive(Primitive::Double) => 1,
            Kind::Primitive(Primitive::Float) => 2,
            _ => 0,
        });
        let labels = Vec::from_iter(
            branches
                .iter()
                .map(|branch| self.schema.types[*branch].kind.label()),
        );
        let must_be_unique = self.origin == Origin::User && matches!(value, Json::Object(_));
        let mut result = incompatible(format!(
            "{} fits none of the types {}",
            describe(value),
            labels[..labels.len().min(LABELS_MAX)].join(", ")
        ));
        let mut found: Option<(usize, Vec<u8>)> = None;
        let start = self.out.len();
        let named = named.map(|(index, inner)| (index, inner, false));
        for (index, value, must_be_unique) in named
            .into_iter()
            .chain(plain.into_iter().map(|index| (index, value, must_be_unique)))
        {
            write_zigzag(index as i64, self.out);
            match (self.value(branches[index], value, depth), &found) {
                (Ok(()), _) if !must_be_unique => return Ok(()),
                (Ok(()), Some((first, _))) => {
                    let first = labels[*first];
                    return incompatible(format!(
                        "the object fits both {first} and {}; name one, as in {{\"{first}\": {{…}}}}",
                        labels[index]
                    ));
                }
                (Ok(()), None) => found = Some((index, self.out.split_off(start))),
                // A mismatch inside a record says more than the one of the union.
                (Err(mismatch), _) if !mismatch.path.is_empty() => result = Err(mismatch),
                (Err(_), _) => {}
            }
            self.out.truncate(start);
        }
        let Some((_, data)) = found else {
            return result;
        };
        self.out.extend(data);
        Ok(())
    }
}

fn number_text(value: &Json) -> Option<Cow<'_, str>> {
    match value {
        Json::Number(number) => Some(number.text()),
        _ => value.as_str().map(Cow::Borrowed),
    }
}

/// Names a value without printing a large one, because each branch of a union that it does not fit asks for this.
fn describe(value: &Json) -> String {
    match value {
        Json::Array(_) => "an array".to_owned(),
        Json::Object(_) => "an object".to_owned(),
        Json::String(text) if text.len() > 60 => "a string".to_owned(),
        Json::Number(number) if number.text().len() > 60 => "a long number".to_owned(),
        scalar => scalar.to_string(),
    }
}
