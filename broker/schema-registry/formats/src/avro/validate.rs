//! The rules for the names and defaults of a new Avro schema.

use super::encode::check_default;
use super::print::print;
use super::types::{AvroSchema, Kind, split_name};
use crate::json::Json;
use crate::limits::{Budget, SchemaError, invalid};
use crate::source::Normalization;

/// Checks all but the defaults of fields.
pub fn check_new(schema: &AvroSchema, budget: &mut Budget) -> Result<(), SchemaError> {
    budget.spend(schema.types.len() - schema.first_own)?;
    check_names(schema)?;
    // The registry must be able to parse what it stores.
    Json::parse(&print(schema, Normalization::Off))
        .map(drop)
        .or_else(|reason| {
            invalid(format!(
                "with each type defined at its first use, the schema is {reason}"
            ))
        })
}

/// Checks the defaults of the fields in the schema's own types.
pub fn check_defaults(schema: &AvroSchema, budget: &mut Budget) -> Result<(), SchemaError> {
    for own in &schema.types[schema.first_own..] {
        let Kind::Record { name, fields, .. } = &own.kind else {
            continue;
        };
        for field in fields {
            let Some(default) = &field.default else {
                continue;
            };
            let checked = check_default(schema, field.type_id, default, budget);
            budget.spend(0)?;
            if let Err(reason) = checked {
                return invalid(format!(
                    "the default of the field {}.{} is invalid: {reason}",
                    name.full, field.name
                ));
            }
        }
    }
    Ok(())
}

/// Checks the schema's own types. Namespaces are not checked, because connectors build them from any table's name.
fn check_names(schema: &AvroSchema) -> Result<(), SchemaError> {
    for own in &schema.types[schema.first_own..] {
        if let Some(name) = own.kind.name() {
            check_name(split_name(&name.full).1)?;
        }
        match &own.kind {
            Kind::Enum {
                name,
                symbols,
                default,
            } => {
                symbols.iter().try_for_each(|symbol| check_name(symbol))?;
                if let Some(default) = default.as_ref().filter(|default| !symbols.contains(default)) {
                    return invalid(format!(
                        "the default {default:?} of the enum {} is not one of its symbols",
                        name.full
                    ));
                }
            }
            Kind::Record { fields, .. } => fields.iter().try_for_each(|field| check_name(&field.name))?,
            _ => {}
        }
    }
    Ok(())
}

fn check_name(name: &str) -> Result<(), SchemaError> {
    let starts_well = name.starts_with(|ch: char| ch.is_alphabetic() || ch == '_');
    if starts_well && name.chars().all(|ch| ch.is_alphanumeric() || ch == '_') {
        return Ok(());
    }
    invalid(format!(
        "the name {name:?} must consist of letters, digits and '_', and must not start with a digit"
    ))
}
