//! Converts the default of a field from its literal to its form in a descriptor.

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

use super::assignments::is_identifier;
use super::declared::Declared;
use super::link::enum_number;
use super::literals::{literal, scalar};
use super::walk::{for_each_field, type_name};

/// A larger number is no integer literal, and needs an exponent.
const INTEGER_END: f64 = u64::MAX as f64;

/// Moves the defaults from the options to their fields, whose types must be resolved. An invalid one stays an option, and is
/// the returned flaw. So do those of proto3 and of lists, but they are no flaw, since they mean nothing.
///
/// # Errors
/// A descriptor has a default that cannot be printed.
pub fn resolve(file: &mut Declared, pool: &DescriptorPool) -> Result<Option<String>, String> {
    let is_proto3 = file.proto.syntax() == "proto3";
    let mut first_invalid = None;
    for_each_field(&mut file.proto, |path, scope, field| {
        let is_ignored = is_proto3 || field.label() == Label::Repeated;
        let mut convert = |field: &FieldDescriptorProto, literal: &str| {
            let value = value(field, literal, pool);
            if value.is_none() && first_invalid.is_none() {
                let name = format!("{scope}.{}", field.name());
                first_invalid = Some(format!(
                    "the default of {} is no valid {}",
                    &name[1..],
                    type_name(field)
                ));
            }
            value
        };
        if let Some(literal) = literal(field) {
            field.default_value = if is_ignored {
                None
            } else {
                convert(field, &literal)
            };
        }
        if !is_ignored && let Some(written) = file.options.get_mut(&path) {
            written.assignments.retain(|option| {
                if option.name == "default"
                    && let Some(value) = convert(field, &option.value)
                {
                    field.default_value = Some(value);
                    return false;
                }
                true
            });
        }
    });
    match first_invalid {
        Some(reason) if file.source.is_none() => Err(reason),
        flaw => Ok(flaw),
    }
}

fn value(field: &FieldDescriptorProto, literal: &str, pool: &DescriptorPool) -> Option<String> {
    match field.r#type() {
        Type::Message | Type::Group => None,
        Type::Enum => {
            enum_number(&pool.get_enum_by_name(field.type_name())?, literal)?;
            Some(literal.to_owned())
        }
        Type::Float | Type::Double => {
            let decimal = scalar("double", literal);
            let number: f64 = decimal.as_deref().unwrap_or(literal).parse().ok()?;
            if number.abs() < INTEGER_END {
                Some(number.to_string())
            } else {
                Some(format!("{number:e}").to_lowercase())
            }
        }
        // Java's serializer writes bytes without quotes.
        Type::Bytes if is_identifier(&format!("_{literal}")) => Some(literal.to_owned()),
        _ => scalar(&type_name(field), literal),
    }
}
