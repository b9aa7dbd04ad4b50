//! `cargo acceptance kubernetes`: the image and manifests on the cluster that `kubectl` targets. It drains nodes and cuts
//! their power, so it needs a spare cluster of at least three nodes. `tests/README.md` lists the required variables.
//!
//! `kube_cluster` is that cluster, `release` one Millrace installation in it, `pod_client` the load and its verdict,
//! and `in_pod` the part that runs in a pod. The other modules hold the checks.
#![cfg(feature = "nightly")]

use anyhow::Result;
use harness::tools::chart;

use super::kube_cluster::KubeCluster;
use super::release::Release;
use super::{
    backups, diskless, drills, provisioning, rollouts, routes, scaling, upgrade, variants, volume_loss,
};
use crate::report::Report;

type Check<On> = (&'static str, fn(&On) -> Result<String>);

/// Checks that run in order on one release.
const DRILLS: &[Check<Release>] = &[
    ("rollout restart", rollouts::alone),
    ("rollout with a drain", rollouts::with_drain),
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
    ("way back: partitions", volume_loss::partitions_lost),
];

/// Checks that each install their own Helm release.
const VARIANTS: &[Check<KubeCluster>] = &[
    ("helm: laptop", variants::laptop),
    ("helm: application", variants::application),
    ("helm: NodePort", variants::node_port),
    ("helm: given Secrets", variants::existing_secrets),
    ("helm: TLSRoutes", routes::one_port),
    ("helm: password Secret", provisioning::password_secret),
    ("helm: policies and subjects", provisioning::policies_and_subjects),
    ("helm: backups", backups::scheduled),
];

/// Runs all checks.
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
    upgrade::checks(report, &kube);
    for (what, variant) in VARIANTS {
        report.check(what, || variant(&kube));
    }
    report.measure("helm: diskless", || diskless::scaled(&kube));
}

/// Runs the checks of `cargo acceptance membership` that need Kubernetes, with five worker nodes.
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
