//! Converts Avro data to JSON. Bytes appear as the characters U+0000 to U+00FF.

use super::float::Float;
use super::types::{AvroSchema, Kind, Primitive, Type, TypeId};
use crate::framing::read_zigzag;
use crate::json::Json;
use crate::limits::Budget;

/// The bytes of a field's name or a symbol that count as one more value.
const NAME_BYTES_PER_STEP: usize = 16;

/// Decodes one datum, which must use all of `data`.
pub fn decode(schema: &AvroSchema, data: &[u8]) -> Result<Json, String> {
    let mut decoder = Decoder {
        schema,
        input: data,
        budget: Budget::default(),
    };
    if schema.is_plain_bytes() {
        return decoder.bytes_value(data, &schema.types[schema.root]);
    }
    let value = decoder.value(schema.root, 0)?;
    match decoder.input.len() {
        0 => Ok(value),
        left => Err(format!("{left} bytes follow the data")),
    }
}

struct Decoder<'a> {
    schema: &'a AvroSchema,
    input: &'a [u8],
    /// A null takes no byte, so the size of the data does not limit the size of the result.
    budget: Budget,
}

impl<'a> Decoder<'a> {
    fn value(&mut self, id: TypeId, depth: usize) -> Result<Json, String> {
        self.budget
            .descend(depth)
            .map_err(|_| "the data has too many values or levels")?;
        let of = &self.schema.types[id];
        Ok(match &of.kind {
            Kind::Primitive(primitive) => self.primitive(*primitive, of)?,
            Kind::Fixed { size, .. } => {
                let bytes = self.take(*size)?;
                self.bytes_value(bytes, of)?
            }
            Kind::Enum { symbols, .. } => {
                let symbol = self.choose(symbols)?;
                Json::String(self.copy_name(symbol))
            }
            Kind::Union(branches) => self.union(branches, depth + 1)?,
            Kind::Array(items) => Json::Array(self.blocks(|decoder| decoder.value(*items, depth + 1))?),
            Kind::Map(values) => Json::Object(
                self.blocks(|decoder| Ok((decoder.text()?, decoder.value(*values, depth + 1)?)))?,
            ),
            Kind::Record { fields, .. } => {
                let members = fields
                    .iter()
                    .map(|field| Ok((self.copy_name(&field.name), self.value(field.type_id, depth + 1)?)));
                Json::Object(members.collect::<Result<_, String>>()?)
            }
        })
    }

    /// Returns the plain value, or an object that names the branch if the plain value could be taken for another one.
    fn union(&mut self, branches: &[TypeId], depth: usize) -> Result<Json, String> {
        let chosen = *self.choose(branches)?;
        let value = self.value(chosen, depth)?;
        // The next value reports a budget that is used up.
        let _ = self.budget.spend(branches.len() / 4);
        let types = &self.schema.types;
        let is_ambiguous = branches.iter().any(|branch| {
            let kind = &types[*branch].kind;
            (*branch != chosen && may_take(&types[*branch], &value))
                || matches!(value.members(), [(name, _)] if name == kind.label())
        });
        if is_ambiguous {
            return Ok(Json::Object(vec![(
                self.copy_name(types[chosen].kind.label()),
                value,
            )]));
        }
        Ok(value)
    }

    fn primitive(&mut self, primitive: Primitive, of: &Type) -> Result<Json, String> {
        Ok(match primitive {
            Primitive::Null => Json::Null,
            Primitive::Boolean => Json::Bool(self.take_array()? != [0]),
            Primitive::Int | Primitive::Long => Json::Number(read_zigzag(&mut self.input)?.into()),
            Primitive::Float => Float::Single(f32::from_le_bytes(self.take_array()?)).to_json(),
            Primitive::Double => Float::Double(f64::from_le_bytes(self.take_array()?)).to_json(),
            Primitive::Bytes => {
                let bytes = self.sized()?;
                self.bytes_value(bytes, of)?
            }
            Primitive::String => Json::String(self.text()?),
        })
    }

    fn bytes_value(&mut self, bytes: &[u8], of: &Type) -> Result<Json, String> {
        Ok(Json::String(match of.decimal {
            Some(decimal) => decimal.format(bytes, &mut self.budget)?,
            None => bytes.iter().copied().map(char::from).collect(),
        }))
    }

    fn copy_name(&mut self, name: &str) -> String {
        // The next value reports a budget that is used up.
        let _ = self.budget.spend(name.len() / NAME_BYTES_PER_STEP);
        name.to_owned()
    }

    fn blocks<T>(&mut self, read: impl Fn(&mut Self) -> Result<T, String>) -> Result<Vec<T>, String> {
        let mut items = Vec::new();
        loop {
            let count = read_zigzag(&mut self.input)?;
            if count == 0 {
                return Ok(items);
            }
            if count < 0 {
                // The block's size in bytes follows.
                read_zigzag(&mut self.input)?;
            }
            for _ in 0..count.unsigned_abs() {
                items.push(read(self)?);
            }
        }
    }

    fn choose<'b, T>(&mut self, choices: &'b [T]) -> Result<&'b T, String> {
        let index = read_zigzag(&mut self.input)?;
        let chosen = usize::try_from(index).ok().and_then(|index| choices.get(index));
        chosen.ok_or_else(|| {
            format!(
                "the data has the index {index}, but the schema has {} choices",
                choices.len()
            )
        })
    }

    fn text(&mut self) -> Result<String, String> {
        Ok(String::from_utf8_lossy(self.sized()?).into_owned())
    }

    fn sized(&mut self) -> Result<&'a [u8], String> {
        let size = read_zigzag(&mut self.input)?;
        self.take(usize::try_from(size).unwrap_or(usize::MAX))
    }

    fn take_array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        Ok(self
            .take(N)?
            .try_into()
            .expect("the slice has the requested size"))
    }

    fn take(&mut self, size: usize) -> Result<&'a [u8], String> {
        self.input
            .split_off(..size)
            .ok_or_else(|| "the data ends too early".to_owned())
    }
}

/// Returns true if a type may take a value of this JSON type.
fn may_take(of: &Type, value: &Json) -> bool {
    match (&of.kind, value) {
        (Kind::Record { .. } | Kind::Map(_), Json::Object(_))
        | (
            Kind::Primitive(Primitive::Int | Primitive::Long | Primitive::Float | Primitive::Double),
            Json::Number(_),
        )
        | (
            Kind::Primitive(Primitive::String | Primitive::Bytes) | Kind::Enum { .. } | Kind::Fixed { .. },
            Json::String(_),
        ) => true,
        (Kind::Primitive(Primitive::Float | Primitive::Double), Json::String(text)) => {
            text.parse::<f64>().is_ok()
        }
        (_, Json::Number(_)) => of.decimal.is_some(),
        _ => false,
    }
}
