//! `cargo show kubernetes`: the image and the manifests on whatever cluster `kubectl` speaks to. It drains machines and cuts their
//! power, so the cluster must be one to spare, of three machines or more. `tests/README.md` lists what it must be told.
//!
//! `site` is that cluster, `release` one Millrace in it, `trial` the load and its verdict, `in_pod` what of this program runs
//! inside. `drills`, `losses`, `scaling` and `variants` are the rows.

mod drills;
pub mod in_pod;
mod losses;
mod release;
mod scaling;
mod site;
mod trial;
mod variants;

use anyhow::Result;

use self::release::Release;
use self::site::Site;
use super::Board;
use crate::chart;

type Row<On> = (&'static str, fn(&On) -> Result<String>);

/// On one release, one after the other.
const DRILLS: &[Row<Release>] = &[
    ("rollout restart", drills::restart),
    ("new image", drills::new_image),
    ("drain", drills::drain),
    ("every pod deleted", drills::all_deleted),
    ("active controller killed", drills::active_killed),
    ("addresses changed", drills::addresses_changed),
    ("power cut", drills::power_cut),
    ("millrace drill", drills::by_the_command),
    ("DNS silent", drills::dns_silent),
    ("certificates renewed", drills::certificates_renewed),
    ("volumes of controllers", losses::controllers_in_a_row),
    ("volumes of brokers", losses::brokers_in_a_row),
    ("way back: quorum", losses::quorum_lost),
    (
        "way back: partitions, without readiness",
        losses::without_readiness,
    ),
];

/// Each on a release of its own, by Helm.
const VARIANTS: &[Row<Site>] = &[
    ("helm: laptop", variants::laptop),
    ("helm: NodePort", variants::node_port),
    ("helm: given Secrets", variants::given_secrets),
];

/// Measures every row.
pub fn show(board: &mut Board) {
    board.row("schemas", || {
        let said = chart::examine("schemas", &chart::kustomized(&chart::path("plain"))?)?;
        Ok(String::from_utf8(said)?)
    });
    let Some(site) = board.basis("image", Site::prepare) else {
        return;
    };
    if (board.wants("first record") || DRILLS.iter().any(|(what, _)| board.wants(what)))
        && let Some(release) = board.basis("first record", || Release::by_the_manual(&site, 3))
    {
        for (what, drill) in DRILLS {
            board.row(what, || drill(&release));
        }
    }
    for (what, variant) in VARIANTS {
        board.row(what, || variant(&site));
    }
}

/// The rows of `cargo show membership` that need Kubernetes, with five machines.
pub fn membership(board: &mut Board) {
    if !board.wants_some_of("kubernetes") {
        return;
    }
    let Some(site) = board.basis("kubernetes: image", Site::prepare) else {
        return;
    };
    if board.wants_some_of("kubernetes: kubectl")
        && let Some(release) = board.basis("kubernetes: one controller", || Release::by_the_manual(&site, 1))
    {
        board.row("kubernetes: kubectl, controllers", || {
            scaling::controllers(&release)
        });
        board.row("kubernetes: kubectl, brokers", || scaling::brokers(&release));
        board.row("kubernetes: kubectl, too few brokers", || {
            scaling::too_few(&release)
        });
    }
    board.row("kubernetes: helm", || variants::scaled(&site));
}
