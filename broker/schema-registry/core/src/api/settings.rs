//! Reads and changes the config and the mode of a subject, a context or the whole registry.

use metadata::security::Operation;
use schema_formats::json::Json;
use serde_json::json;

use super::context::Call;
use super::request::Reply;
use crate::error::{ApiError, ErrorKind};
use crate::record::{Key, ModeValue, Record};
use crate::settings::{CONTRACT_KEYS, GROUP_KEY, LEVEL_KEY, LEVELS, Level, Mode};
use crate::subject::Subject;
use crate::{contract, permissions};

/// Handles `/config`.
pub fn config(call: &mut Call<'_>, method: &str, name: &str) -> Result<Reply, ApiError> {
    let scope = authorized_scope(call, method, name)?;
    let is_global = scope.is_whole_registry();
    let own = call.registry.configs.get(&scope);
    let missing =
        || ErrorKind::NoSubjectConfig.because(format!("subject '{scope}' has no config of its own"));
    match method {
        "GET" if is_global || call.flag("defaultToGlobal") => {
            Ok(Reply::json(&call.registry.effective_config(&scope)))
        }
        "GET" => Ok(Reply::json(own.ok_or_else(missing)?)),
        "PUT" => update_config(call, scope),
        _ => {
            call.check_writable(&scope)?;
            let before = if is_global {
                call.registry.effective_config(&scope)
            } else {
                own.ok_or_else(missing)?.clone()
            };
            Ok(Reply::json(&before).after(call.registry.tombstones(&Key::Config(scope))))
        }
    }
}

fn update_config(call: &Call<'_>, scope: Subject) -> Result<Reply, ApiError> {
    let given = call.json_body()?;
    let own = call.registry.configs.get(&scope);
    let mut config = own.cloned().unwrap_or_default();
    let sets_something = given.members().iter().any(|(_, value)| *value != Json::Null);
    for (key, value) in given.members() {
        match (key.as_str(), value) {
            // Clients that set one of the two send null for the other.
            ("compatibility" | LEVEL_KEY | "compatibilityPolicy", Json::Null) if sets_something => {}
            ("compatibility", Json::Null) => {
                config.remove(LEVEL_KEY);
            }
            (_, Json::Null) => {
                config.remove(key);
            }
            _ => config.extend([parse_setting(call, &scope, key, value)?]),
        }
    }
    if !matches!(given, Json::Object(_)) || (config.is_empty() && own.is_none()) {
        return Err(ErrorKind::InvalidConfig.because("the request sets nothing; set \"compatibility\""));
    }
    if own == Some(&config) {
        return Ok(Reply::json(&given));
    }
    call.check_writable(&scope)?;
    let records = if config.is_empty() {
        call.registry.tombstones(&Key::Config(scope))
    } else {
        vec![Record::config(&scope, &config)]
    };
    Ok(Reply::json(&given).after(records))
}

/// Handles `/mode`.
pub fn mode(call: &mut Call<'_>, method: &str, name: &str) -> Result<Reply, ApiError> {
    let scope = authorized_scope(call, method, name)?;
    let own = call.registry.modes.get(&scope).copied();
    let has_fallback = scope.is_whole_registry() || call.flag("defaultToGlobal");
    let current = if has_fallback {
        Some(call.registry.effective_mode(&scope))
    } else {
        own
    };
    let current = current
        .ok_or_else(|| ErrorKind::NoSubjectMode.because(format!("subject '{scope}' has no mode of its own")));
    let (mode, records) = match method {
        "GET" => (current?, Vec::new()),
        "PUT" if call.json_body()?.get("mode") == Some(&Json::Null) => {
            return Ok(Reply::json(&json!({})).after(call.registry.tombstones(&Key::Mode(scope))));
        }
        "PUT" => {
            let mode = requested_mode(call, &scope)?;
            (
                mode,
                Vec::from_iter((own != Some(mode)).then(|| Record::mode(&scope, mode))),
            )
        }
        _ => (current?, call.registry.tombstones(&Key::Mode(scope))),
    };
    Ok(Reply::json(&json!({ "mode": mode })).after(records))
}

/// Every client may read the defaults. An alias is not followed, because it is one of the settings.
fn authorized_scope(call: &Call<'_>, method: &str, name: &str) -> Result<Subject, ApiError> {
    let scope = Subject::parse(name, &call.context);
    match method {
        "GET" if scope.name.is_empty() => {}
        "GET" => permissions::authorize(call.client, Operation::Describe, &scope)?,
        "PUT" | "DELETE" => {
            permissions::authorize(call.client, Operation::AlterConfigs, &scope)?;
            scope.check()?;
        }
        _ => return Err(ErrorKind::MethodNotAllowed.because("use GET, PUT or DELETE")),
    }
    Ok(scope)
}

fn parse_setting(
    call: &Call<'_>,
    scope: &Subject,
    key: &str,
    value: &Json,
) -> Result<(String, Json), ApiError> {
    let text = value.as_str().unwrap_or_default().to_ascii_uppercase();
    let invalid = |message: String| ErrorKind::InvalidConfig.because(message);
    match (key, value) {
        ("compatibility" | LEVEL_KEY, _) => {
            let level = Level::parse(&text).ok_or_else(|| {
                invalid(format!(
                    "the compatibility level must be one of {}",
                    LEVELS.join(", ")
                ))
            })?;
            Ok((LEVEL_KEY.to_owned(), level.0.into()))
        }
        ("compatibilityPolicy", _) if text == "STRICT" || text == "LENIENT" => {
            Ok((key.to_owned(), Json::String(text)))
        }
        ("normalize", Json::Bool(_))
        | ("validateFields" | "validateRules", Json::Bool(false))
        | (GROUP_KEY, Json::String(_)) => Ok((key.to_owned(), value.clone())),
        (_, Json::Object(_)) if key != GROUP_KEY && CONTRACT_KEYS.contains(&key) => {
            let part = contract::tidy(value);
            contract::check(&part).map_err(|reason| invalid(format!("{key}: {reason}")))?;
            Ok((key.to_owned(), part))
        }
        ("alias", Json::String(alias)) if !scope.name.is_empty() => {
            let target = Subject::parse(alias, &scope.context);
            target.check()?;
            // Registrations follow the alias, also those of principals with more permissions. An empty alias ends it.
            if !alias.is_empty() {
                permissions::authorize(call.client, Operation::Write, &target)?;
            }
            Ok((key.to_owned(), value.clone()))
        }
        _ => Err(invalid(format!(
            "cannot set {key}; the settings are compatibility, compatibilityPolicy (STRICT or LENIENT), normalize (true or \
             false), {}, and a subject's alias",
            CONTRACT_KEYS.join(", ")
        ))),
    }
}

fn requested_mode(call: &Call<'_>, scope: &Subject) -> Result<Mode, ApiError> {
    let body: Json = call.body()?;
    let name = body
        .get("mode")
        .and_then(Json::as_str)
        .unwrap_or_default()
        .to_ascii_uppercase();
    let parsed = serde_json::from_value::<ModeValue>(json!({ "mode": name }));
    let Some(mode) = parsed
        .ok()
        .map(|value| value.mode)
        .filter(|mode| *mode != Mode::Forward)
    else {
        return Err(ErrorKind::InvalidMode
            .because("the mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT"));
    };
    let starts_import = mode == Mode::Import && !call.registry.effective_mode(scope).is_import();
    if starts_import
        && !call.flag("force")
        && call
            .registry
            .versions_in(scope)
            .any(|(_, version)| !version.is_deleted)
    {
        return Err(ErrorKind::NotPermitted
            .because("the mode IMPORT needs a scope without schemas, or force=true (--force)"));
    }
    Ok(mode)
}
