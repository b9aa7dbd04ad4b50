//! The dry runs of `mirror create`, `alter`, `pause`, `resume` and `delete`. Brokers cannot validate these actions, so this
//! module repeats the controller's main checks.

use cli_client::mirrors::{self, MirrorView};
use cli_client::{Cluster, acls, permissions};
use cli_io::error::CliError;
use cli_io::terminal::{Style, print_dry_run};
use config::Secret;
use metadata::mirror::{MirrorAction, MirrorSettings, MirrorState};
use metadata::security::{AclFilter, Operation};

use super::args::{MirrorArgs, SourceArgs, connect};
use super::source::{at_source, check_cluster_id};

const NAME_BYTES_MAX: usize = 64;

/// Checks an action and prints it. A source that is given must be reachable from this machine.
pub(super) async fn run(
    mirror: &MirrorArgs,
    action: &MirrorAction,
    source: Option<&SourceArgs>,
    style: Style,
) -> Result<(), CliError> {
    let name = &mirror.name;
    let mut brokers = connect(&mirror.bootstrap).await?;
    permissions::check_cluster(brokers.cluster.any(), Operation::Alter).await?;
    let mut all = mirrors::describe(&mut brokers, None).await?.into_iter();
    let existing = all.find(|view| view.name == *name);
    let checked = match (action, &existing) {
        (MirrorAction::Create(settings), _) => check_creation(name, settings, existing.as_ref()),
        (_, Some(view)) => check_change(view, action),
        (_, None) => Err(format!(
            "there is no mirror {name:?}; `millrace mirror list` lists the mirrors"
        )),
    };
    let description = checked.map_err(CliError::Failed)?;
    if let MirrorAction::Create(settings) | MirrorAction::Update(settings) = action
        && settings.copies_acls
    {
        // This fails if the cluster has no authorizer.
        acls::describe(brokers.cluster.any(), &AclFilter::default()).await?;
    }
    if let Some(source) = source.filter(|source| source.is_given()) {
        let mut source = Cluster::connect(&source.conn_config("")?)
            .await
            .map_err(at_source)?;
        if let Some(view) = &existing {
            check_cluster_id(&mut source, view).await.map_err(at_source)?;
        }
        if source.metadata(&[]).await?.cluster_id == brokers.cluster.metadata(&[]).await?.cluster_id
            && source.brokers() == brokers.cluster.brokers()
        {
            return Err(at_source("it is this cluster; check --source"));
        }
    }
    print_dry_run(&description, style);
    Ok(())
}

fn check_creation(
    name: &str,
    settings: &MirrorSettings,
    existing: Option<&MirrorView>,
) -> Result<String, String> {
    let is_allowed = |ch: char| ch.is_ascii_alphanumeric() || "._-".contains(ch);
    if !name.starts_with(char::is_alphanumeric)
        || name.len() > NAME_BYTES_MAX
        || !name.chars().all(is_allowed)
    {
        return Err(format!(
            "the name of a mirror starts with a letter or digit, and has up to {NAME_BYTES_MAX} letters, digits, '.', '_' and '-'"
        ));
    }
    match existing {
        None => Ok(format!(
            "create mirror {name}; `millrace mirror plan` shows what it would copy"
        )),
        Some(view)
            if view.mirror.state == MirrorState::Running
                && with_source_of(view, settings) == *view.mirror.settings =>
        {
            Ok(format!("keep mirror {name}"))
        }
        Some(_) => Err(format!(
            "mirror {name} exists; change it with `millrace mirror update`, or choose another name"
        )),
    }
}

fn check_change(view: &MirrorView, action: &MirrorAction) -> Result<String, String> {
    let name = &view.name;
    let is_promoted = view.mirror.state == MirrorState::Promoted;
    let topics: Vec<&str> = view
        .topics()
        .map(|partitions| partitions[0].topic.as_str())
        .collect();
    match action {
        MirrorAction::Delete {
            deletes_topics: false,
        } if is_promoted => Ok(format!("delete mirror {name}")),
        _ if is_promoted => Err(format!(
            "mirror {name} is promoted; only `millrace mirror delete {name}` remains"
        )),
        MirrorAction::Delete { .. } if topics.is_empty() => Ok(format!("delete mirror {name}")),
        MirrorAction::Delete { deletes_topics: true } => Ok(format!(
            "delete mirror {name} and its topics: {}",
            topics.join(", ")
        )),
        MirrorAction::Delete { .. } => Err(format!(
            "mirror {name} still has topics; promote it to keep them, or add --delete-topics"
        )),
        MirrorAction::Update(settings) => {
            // The address alone replaces the source's settings, which are incomplete without their secrets.
            let client = [("bootstrap.servers".to_owned(), Secret::new(view.source.clone()))].into();
            config::validate_mirror(&MirrorSettings {
                client,
                ..settings.clone()
            })?;
            Ok(format!("alter mirror {name}"))
        }
        MirrorAction::SetState(MirrorState::Paused) => Ok(format!("pause mirror {name}")),
        _ => Ok(format!("resume mirror {name}")),
    }
}

/// Brokers never return the source's credentials, so those cannot be compared.
fn with_source_of(view: &MirrorView, settings: &MirrorSettings) -> MirrorSettings {
    MirrorSettings {
        client: view.mirror.settings.client.clone(),
        known_brokers: view.mirror.settings.known_brokers.clone(),
        ..settings.clone()
    }
}
