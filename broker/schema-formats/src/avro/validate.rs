//! The rules for the names and defaults of a new Avro schema.

use super::encode::check_default;
use super::types::{AvroSchema, Kind, split_name};
use crate::limits::{Budget, SchemaError, invalid};

/// Checks the schema's own types. Namespaces are not checked, because connectors build them from any table's name.
pub fn check_names_and_defaults(schema: &AvroSchema, budget: &mut Budget) -> Result<(), SchemaError> {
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
            Kind::Record { name, fields, .. } => {
                for field in fields {
                    check_name(&field.name)?;
                    let checked = field
                        .default
                        .as_ref()
                        .map(|default| check_default(schema, field.type_id, default, budget));
                    budget.spend(0)?;
                    if let Some(Err(reason)) = checked {
                        return invalid(format!(
                            "the default of the field {}.{} is invalid: {reason}",
                            name.full, field.name
                        ));
                    }
                }
            }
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
