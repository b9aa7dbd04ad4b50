//! `cargo show kubernetes`: the image and the manifests on whatever cluster `kubectl` speaks to. It drains machines and cuts their
//! power, so the cluster must be one to spare, of three machines or more. `tests/README.md` lists what it must be told.
//!
//! `site` is that cluster, `release` one Millrace in it, `trial` the load and its verdict, `in_pod` what of this program runs
//! inside. `drills`, `losses`, `scaling` and `variants` are the rows.

mod drills;
pub mod in_pod;
mod kube_cluster;
mod pod_client;
mod release;
mod scaling;
mod variants;
mod volume_loss;

use anyhow::Result;

use self::kube_cluster::KubeCluster;
use self::release::Release;
use super::Report;
use crate::chart;

type Check<On> = (&'static str, fn(&On) -> Result<String>);

/// On one release, one after the other.
const DRILLS: &[Check<Release>] = &[
    ("rollout restart", drills::restart),
    ("new image", drills::new_image),
    ("drain", drills::drain),
    ("every pod deleted", drills::all_deleted),
    ("active controller killed", drills::active_killed),
    ("addresses changed", drills::addresses_changed),
    ("power cut", drills::power_cut),
    ("millrace drill", drills::cli_drills),
    ("DNS silent", drills::dns_outage),
    ("certificates renewed", drills::certificates_renewed),
    ("volumes of controllers", volume_loss::evict_controllers),
    ("volumes of brokers", volume_loss::evict_brokers),
    ("way back: quorum", volume_loss::quorum_lost),
    (
        "way back: partitions, without readiness",
        volume_loss::without_readiness,
    ),
];

/// Each on a release of its own, by Helm.
const VARIANTS: &[Check<KubeCluster>] = &[
    ("helm: laptop", variants::laptop),
    ("helm: NodePort", variants::node_port),
    ("helm: given Secrets", variants::existing_secrets),
];

/// Measures every row.
pub fn run_suite(report: &mut Report) {
    report.check("schemas", || {
        let output = chart::run_checker("schemas", &chart::kustomize(&chart::path("plain"))?)?;
        Ok(String::from_utf8(output)?)
    });
    let Some(kube) = report.setup("image", KubeCluster::prepare) else {
        return;
    };
    if (report.is_selected("first record") || DRILLS.iter().any(|(what, _)| report.is_selected(what)))
        && let Some(release) = report.setup("first record", || Release::install(&kube, 3))
    {
        for (what, drill) in DRILLS {
            report.check(what, || drill(&release));
        }
    }
    for (what, variant) in VARIANTS {
        report.check(what, || variant(&kube));
    }
}

/// The rows of `cargo show membership` that need Kubernetes, with five machines.
pub fn membership(report: &mut Report) {
    if !report.selects_any("kubernetes") {
        return;
    }
    let Some(kube) = report.setup("kubernetes: image", KubeCluster::prepare) else {
        return;
    };
    if report.selects_any("kubernetes: kubectl")
        && let Some(release) = report.setup("kubernetes: one controller", || Release::install(&kube, 1))
    {
        report.check("kubernetes: kubectl, controllers", || {
            scaling::controllers(&release)
        });
        report.check("kubernetes: kubectl, brokers", || scaling::brokers(&release));
        report.check("kubernetes: kubectl, too few brokers", || {
            scaling::too_few(&release)
        });
    }
    report.check("kubernetes: helm", || variants::scaled(&kube));
}
