//! `millrace mirror create`, `update`, `pause`, `resume` and `delete`.

use std::time::Duration;

use cli_client::mirrors::{self, EMPTY_SELECTION};
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_json};
use metadata::mirror::{MirrorAction, MirrorSettings};

use super::args::{ChangeArgs, MirrorArgs, SettingsArgs, UpdateArgs, connect};
use super::{dry_run, schemas};

/// The mirror is running either way, so `create` does not wait for a slow source.
const FIRST_SYNC_TIMEOUT: Duration = Duration::from_secs(3);
const WARNINGS_MAX: usize = 5;

/// Returns the checked settings of a new mirror.
pub(super) fn new_settings(args: &SettingsArgs) -> Result<MirrorSettings, CliError> {
    if args.topic.is_empty() && args.include.is_none() {
        return Err(CliError::usage(
            "choose topics with --topic NAME, or with --include '.*' for all",
        ));
    }
    let settings = args.applied_to(MirrorSettings {
        client: args.source.client_keys()?,
        ..MirrorSettings::default()
    });
    config::validate_mirror(&settings).map_err(CliError::usage)?;
    Ok(settings)
}

pub(super) async fn create(change: &ChangeArgs, args: &SettingsArgs, style: Style) -> Result<(), CliError> {
    let mirror = &change.mirror;
    let settings = new_settings(args)?;
    let action = MirrorAction::Create(settings.clone());
    let warn_about_schemas = schemas::warn(&mirror.bootstrap, &args.source, &settings, "");
    if change.dry_run {
        dry_run::run(mirror, &action, Some(&args.source), style).await?;
        warn_about_schemas.await;
        return Ok(());
    }
    apply(change, action, "running", style).await?;
    if let Ok(Some(problems)) = tokio::time::timeout(FIRST_SYNC_TIMEOUT, first_problems(mirror)).await {
        for problem in problems.iter().take(WARNINGS_MAX) {
            eprint(&format!("warning: {problem}"));
        }
    }
    warn_about_schemas.await;
    if style == Style::Text {
        print(&format!(
            "`millrace mirror status {}` shows its progress",
            mirror.name
        ));
    }
    Ok(())
}

/// Returns the reasons why the new mirror does not copy what was asked for.
async fn first_problems(mirror: &MirrorArgs) -> Option<Vec<String>> {
    let mut brokers = connect(&mirror.bootstrap).await.ok()?;
    let view = mirrors::describe_one(&mut brokers, &mirror.name, true)
        .await
        .ok()?;
    if view.selects_nothing() {
        return Some(vec![EMPTY_SELECTION.to_owned()]);
    }
    Some(view.problems)
}

pub(super) async fn update(args: &UpdateArgs, style: Style) -> Result<(), CliError> {
    let mirror = &args.change.mirror;
    let current = mirrors::describe_one(&mut connect(&mirror.bootstrap).await?, &mirror.name, false).await?;
    let mut settings = args
        .settings
        .applied_to(MirrorSettings::clone(&current.mirror.settings));
    let source = &args.settings.source;
    // The client keys are replaced as a whole, and an address alone must not turn TLS off.
    if let Some(protocol) = settings.security_protocol()
        && source.is_given()
        && source.source_config.is_none()
    {
        return Err(CliError::usage(format!(
            "the source uses {protocol}, so --source needs --source-config too"
        )));
    }
    settings.client = source
        .is_given()
        .then(|| source.client_keys())
        .transpose()?
        .unwrap_or_default();
    if args.no_throttle {
        settings.throttle = None;
    }
    settings.copies_acls &= !args.no_acls;
    for key in &args.no_topic_config {
        if settings.topic_configs.remove(key).is_none() {
            return Err(CliError::usage(format!(
                "mirror {} has no --topic-config {key}",
                mirror.name
            )));
        }
    }
    let action = MirrorAction::Update(settings.clone());
    if args.change.dry_run {
        dry_run::run(mirror, &action, Some(source), style).await?;
    } else {
        apply(&args.change, action, current.state, style).await?;
    }
    let given = &args.settings;
    if !given.topic.is_empty() || given.include.is_some() || given.exclude.is_some() {
        schemas::warn(&mirror.bootstrap, source, &settings, &current.source).await;
    }
    Ok(())
}

/// Sends an action, and prints the state that the mirror has afterwards.
pub(super) async fn apply(
    change: &ChangeArgs,
    action: MirrorAction,
    state: &str,
    style: Style,
) -> Result<(), CliError> {
    let mirror = &change.mirror;
    if change.dry_run {
        return dry_run::run(mirror, &action, None, style).await;
    }
    mirrors::alter(
        connect(&mirror.bootstrap).await?.cluster.any(),
        &mirror.name,
        action,
    )
    .await?;
    match style {
        Style::Json => print_json(&serde_json::json!({ "name": mirror.name, "state": state })),
        Style::Text => print(&format!("mirror {} is {state}", mirror.name)),
    }
    Ok(())
}
