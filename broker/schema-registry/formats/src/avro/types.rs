//! The types of an Avro schema.

use crate::json::{Json, Members};

/// The index of a type in its schema. Types refer to each other by it, because they may be recursive.
pub type TypeId = usize;

/// A schema, with the types of the schemas that it references.
#[derive(Debug)]
pub struct AvroSchema {
    pub(super) types: Vec<Type>,
    pub(super) root: TypeId,
    /// The types before this one come from references.
    pub(super) first_own: TypeId,
}

/// One type.
#[derive(Debug)]
pub struct Type {
    pub kind: Kind,
    /// The members that Avro does not define, such as `logicalType`.
    pub properties: Members,
    /// What `properties` say, so that they are not searched for each value.
    pub decimal: Option<DecimalType>,
}

/// What a type consists of.
#[derive(Debug)]
pub enum Kind {
    Primitive(Primitive),
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Record {
        name: Name,
        is_error: bool,
        fields: Vec<Field>,
    },
    Enum {
        name: Name,
        symbols: Vec<String>,
        default: Option<String>,
    },
    Fixed {
        name: Name,
        size: usize,
    },
}

/// A type without parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Primitive {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
}

/// The name of a record, an enum or a fixed type, with what else these three have in common.
#[derive(Debug)]
pub struct Name {
    pub full: String,
    /// Full names.
    pub aliases: Vec<String>,
    pub doc: Option<String>,
}

/// A field of a record.
#[derive(Debug)]
pub struct Field {
    pub name: String,
    pub type_id: TypeId,
    pub doc: Option<String>,
    pub default: Option<Json>,
    /// `None` is ascending.
    pub order: Option<String>,
    pub aliases: Vec<String>,
    pub properties: Members,
}

impl AvroSchema {
    /// Returns true if the schema is the type `bytes`, with any properties. Confluent's serializers then write no length.
    pub(super) fn is_plain_bytes(&self) -> bool {
        matches!(self.types[self.root].kind, Kind::Primitive(Primitive::Bytes))
    }
}

impl Primitive {
    const ALL: [Self; 8] = [
        Self::Null,
        Self::Boolean,
        Self::Int,
        Self::Long,
        Self::Float,
        Self::Double,
        Self::Bytes,
        Self::String,
    ];

    /// Returns the type with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|primitive| primitive.name() == name)
    }

    /// Returns the name in a schema.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
        }
    }
}

impl Kind {
    /// Returns the name of a named type.
    pub const fn name(&self) -> Option<&Name> {
        match self {
            Self::Record { name, .. } | Self::Enum { name, .. } | Self::Fixed { name, .. } => Some(name),
            _ => None,
        }
    }

    /// Returns what tells the type from the other branches of a union.
    pub fn label(&self) -> &str {
        match self {
            Self::Primitive(primitive) => primitive.name(),
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record { name, .. } | Self::Enum { name, .. } | Self::Fixed { name, .. } => &name.full,
        }
    }
}

/// Splits a full name into its namespace, which may be empty, and the rest.
pub fn split_name(full: &str) -> (&str, &str) {
    full.rsplit_once('.').unwrap_or(("", full))
}

/// A logical type that is shown as digits.
#[derive(Clone, Copy, Debug)]
pub enum DecimalType {
    /// The scale may be negative or exceed the precision, as Connect writes it for such columns.
    Scaled { precision: Option<u64>, scale: i32 },
    /// Each value has its own scale.
    Big,
}
