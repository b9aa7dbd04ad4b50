//! The keywords that constrain a value, and the drafts that have them.

use std::ops::RangeInclusive;

use crate::json::Json;

/// What a keyword takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    Number,
    Text,
    Flag,
    Names,
    Values,
    One,
    List,
    Map,
}

/// The draft that a document declares: 4, 6, 7, 2019 or 2020. Without one, the keywords of all drafts count.
#[derive(Clone, Copy, Debug)]
pub struct Draft(Option<u16>);

const ALL: RangeInclusive<u16> = 4..=2020;

/// `$ref` is read apart from these.
const KEYWORDS: [(&str, Shape, RangeInclusive<u16>); 42] = [
    ("$dynamicRef", Shape::Text, 2020..=2020),
    ("$recursiveRef", Shape::Text, 2019..=2019),
    ("additionalItems", Shape::One, 4..=2019),
    ("additionalProperties", Shape::One, ALL),
    ("allOf", Shape::List, ALL),
    ("anyOf", Shape::List, ALL),
    ("const", Shape::Values, 6..=2020),
    ("contains", Shape::One, 6..=2020),
    ("dependencies", Shape::Map, 4..=7),
    ("dependentRequired", Shape::Map, 2019..=2020),
    ("dependentSchemas", Shape::Map, 2019..=2020),
    ("else", Shape::One, 7..=2020),
    ("enum", Shape::Values, ALL),
    ("exclusiveMaximum", Shape::Number, ALL),
    ("exclusiveMinimum", Shape::Number, ALL),
    ("format", Shape::Text, ALL),
    ("if", Shape::One, 7..=2020),
    ("items", Shape::One, ALL),
    ("maxContains", Shape::Number, 2019..=2020),
    ("maxItems", Shape::Number, ALL),
    ("maxLength", Shape::Number, ALL),
    ("maxProperties", Shape::Number, ALL),
    ("maximum", Shape::Number, ALL),
    ("minContains", Shape::Number, 2019..=2020),
    ("minItems", Shape::Number, ALL),
    ("minLength", Shape::Number, ALL),
    ("minProperties", Shape::Number, ALL),
    ("minimum", Shape::Number, ALL),
    ("multipleOf", Shape::Number, ALL),
    ("not", Shape::One, ALL),
    ("oneOf", Shape::List, ALL),
    ("pattern", Shape::Text, ALL),
    ("patternProperties", Shape::Map, ALL),
    ("prefixItems", Shape::List, 2020..=2020),
    ("properties", Shape::Map, ALL),
    ("propertyNames", Shape::One, 6..=2020),
    ("required", Shape::Names, ALL),
    ("then", Shape::One, 7..=2020),
    ("type", Shape::Names, ALL),
    ("unevaluatedItems", Shape::One, 2019..=2020),
    ("unevaluatedProperties", Shape::One, 2019..=2020),
    ("uniqueItems", Shape::Flag, ALL),
];

impl Draft {
    /// Reads `$schema`.
    pub fn of(document: &Json) -> Draft {
        let uri = document.get("$schema").and_then(Json::as_str).unwrap_or_default();
        let drafts = [
            ("draft-04", 4),
            ("draft-06", 6),
            ("draft-07", 7),
            ("2019-09", 2019),
            ("2020-12", 2020),
        ];
        Draft(
            drafts
                .into_iter()
                .find(|(name, _)| uri.contains(name))
                .map(|(_, draft)| draft),
        )
    }

    /// Returns true if the keywords beside a `$ref` have no effect.
    pub fn ignores_ref_siblings(self) -> bool {
        self.0.is_some_and(|draft| draft <= 7)
    }

    /// Returns true if a keyword may be meant as an annotation. Confluent's registry reads a schema that names no draft as
    /// draft 7, and so has stored any value for a later keyword, and for one beside a `$ref`.
    pub fn may_ignore(self, name: &str, subschema: &Json) -> bool {
        self.0.is_none() && (Self(Some(7)).keyword(name).is_none() || subschema.get("$ref").is_some())
    }

    /// Returns a keyword of this draft.
    pub fn keyword(self, name: &str) -> Option<(&'static str, Shape)> {
        let (name, shape, drafts) = KEYWORDS.into_iter().find(|(known, ..)| *known == name)?;
        self.0
            .is_none_or(|draft| drafts.contains(&draft))
            .then_some((name, shape))
    }
}
