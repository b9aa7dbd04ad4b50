//! The overview's tables: brokers, controllers, restarts, reassignments and feature levels.

use std::collections::BTreeMap;

use cli_admin::status::from_image;
use cli_admin::status::render::broker_state;
use cli_admin::status::view::StatusView;
use cli_io::terminal::table::{format_bytes, format_ids};
use findings::snapshot::{BrokerView, ControllerView, QuorumView};
use metadata::feature::{format_level, supported_features};
use metadata::image::Image;

use crate::monitor::state::ClusterState;
use crate::request::{ClusterView, PageRequest};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, code, link, meter, muted, or_dash, prose, text};
use crate::ui::panels::{Card, columns};
use crate::ui::table::Table;

/// Returns the cards. Those of restarts and reassignments are present only while there are any.
pub fn cards(view: &ClusterView<'_>, request: &PageRequest) -> Vec<Markup> {
    let unknown = StatusView::default();
    let status = view.state.status.current().unwrap_or(&unknown);
    let small = [
        restarts(view, status.reports.quorum.as_ref()),
        reassignments(view, status, request),
        Some(features(view.state.image())),
    ];
    vec![
        broker_table(view, status, request),
        quorum(status.reports.quorum.as_ref()),
        columns(small.into_iter().flatten()),
    ]
}

/// Returns the brokers by rack. The metadata knows that a broker is fenced sooner than the next status does.
pub fn brokers(state: &ClusterState) -> Vec<BrokerView> {
    let listed = state
        .status
        .value
        .as_ref()
        .and_then(|status| status.reports.brokers.clone());
    let mut brokers = listed
        .or_else(|| state.image().map(from_image::brokers))
        .unwrap_or_default();
    let has_responded = state
        .status
        .current()
        .is_some_and(|status| status.broker_responded);
    for broker in &mut brokers {
        let registered = state
            .metadata
            .current()
            .and_then(|metadata| metadata.image.brokers.get(&ids::BrokerId(broker.id)));
        broker.fenced = registered.map_or(broker.fenced, |registration| registration.fenced);
        if !has_responded {
            broker.answers = Some(false);
        }
    }
    brokers.sort_by(|one, other| (&one.rack, one.id).cmp(&(&other.rack, other.id)));
    brokers
}

fn broker_table(view: &ClusterView<'_>, status: &StatusView, request: &PageRequest) -> Markup {
    let mut leaders = BTreeMap::<i32, usize>::new();
    let mut replicas = BTreeMap::<i32, usize>::new();
    for partition in view.state.topics().flat_map(|topic| &topic.partitions) {
        if let Some(id) = partition.leader {
            *leaders.entry(id).or_default() += 1;
        }
        for id in &partition.replicas {
            *replicas.entry(*id).or_default() += 1;
        }
    }
    let row = |broker: &BrokerView| {
        let count = |counts: &BTreeMap<i32, usize>| text(format::count(counts.get(&broker.id).unwrap_or(&0)));
        let state = match broker_state(&status.reports, broker).as_str() {
            "unfenced" => badge(Tone::Good, "serving"),
            other if broker.fenced || broker.answers == Some(false) => {
                badge(Tone::Bad, other.trim_start_matches("unfenced, "))
            }
            other => badge(Tone::Warning, other.trim_start_matches("unfenced, ")),
        };
        vec![
            or_dash(broker.rack.as_ref()),
            link(
                format!("Broker\u{a0}{}", broker.id),
                Href::config(format!("broker:{}", broker.id)),
            ),
            state,
            code(&broker.endpoint),
            count(&leaders),
            count(&replicas),
            disk(status, broker.id),
            or_dash(broker.release.as_ref()),
        ]
    };
    let labels = [
        "rack", "broker", "state", "address", "leaders", "replicas", "disk", "release",
    ];
    let table = Table::new(&labels, text("No broker is known.")).numeric(4..6);
    Card::new("brokers", "Brokers")
        .link("Cluster-wide configuration", Href::config("brokers"))
        .around([table.page(request.position("brokers"), &brokers(&view.state), row)])
}

/// Shows the fullest disk, because free space elsewhere does not help the logs on it.
fn disk(status: &StatusView, broker: i32) -> Markup {
    let dirs = status.reports.log_dirs.iter().filter(|dir| dir.broker == broker);
    match dirs.min_by_key(|dir| (dir.offline.is_none(), dir.usable_bytes)) {
        Some(dir) if dir.offline.is_some() => badge(Tone::Bad, "offline"),
        dir => dir
            .and_then(|dir| dir.usable_bytes.zip(dir.total_bytes))
            .map_or_else(
                || muted("–"),
                |(free, total)| {
                    meter(
                        total.saturating_sub(free),
                        total,
                        &format!("{} free", format_bytes(free)),
                    )
                },
            ),
    }
}

fn quorum(quorum: Option<&QuorumView>) -> Markup {
    let row = |controller: &ControllerView| {
        let state = if controller.is_failed() {
            Markup::from_iter([badge(Tone::Bad, "unavailable"), muted(&controller.state)])
        } else if controller.quarantine.is_some() {
            badge(Tone::Bad, "read-only")
        } else if controller.id.is_some() && controller.id == quorum.and_then(|quorum| quorum.leader) {
            badge(Tone::Good, "active")
        } else if controller.learns {
            badge(Tone::Warning, &controller.state)
        } else {
            badge(Tone::Neutral, &controller.state)
        };
        let name = format!("Controller\u{a0}{}", controller.name());
        let address = controller.address.as_deref().map(code).unwrap_or_default();
        let [end, lag] =
            [controller.log_end, controller.lag].map(|number| or_dash(number.map(format::count)));
        vec![
            text(name),
            state,
            address,
            end,
            lag,
            or_dash(controller.release.as_ref()),
        ]
    };
    let table = Table::new(
        &["controller", "state", "address", "log end", "lag", "release"],
        text("The quorum cannot be queried."),
    );
    let rows = quorum
        .iter()
        .flat_map(|quorum| quorum.controllers.iter().chain(&quorum.observers))
        .map(row);
    let term = quorum
        .and_then(|quorum| quorum.term)
        .map_or_else(String::new, |term| format!(", term {term}"));
    let note = quorum.map_or_else(String::new, |quorum| quorum.leader_text() + &term);
    Card::new("quorum", "Controller quorum")
        .note(&note)
        .around([table.numeric(3..5).rows(rows)])
}

fn restarts(view: &ClusterView<'_>, quorum: Option<&QuorumView>) -> Option<Markup> {
    let sees_reasons = view.access.sees_everything(&view.state);
    let leases = quorum.iter().flat_map(|quorum| &quorum.restarts).map(|lease| {
        let state = badge(
            Tone::Warning,
            if lease.waiting { "waits" } else { "holds a lease" },
        );
        let reason = prose(if sees_reasons || !lease.waiting {
            &lease.reason
        } else {
            ""
        });
        vec![
            text(format::sentence(&format!("{}\u{a0}{}", lease.role, lease.id))),
            [state, reason].into_iter().collect(),
        ]
    });
    let maintenance = quorum.iter().flat_map(|quorum| &quorum.maintenance_brokers);
    let maintenance = maintenance.map(|id| {
        vec![
            text(format!("Broker\u{a0}{id}")),
            badge(Tone::Warning, "in maintenance"),
        ]
    });
    let rows = Vec::from_iter(leases.chain(maintenance));
    if rows.is_empty() {
        return None;
    }
    let table = Table::new(&["node", "state"], Markup::default());
    Some(Card::new("restarts", "Restart leases").around([table.rows(rows)]))
}

fn reassignments(view: &ClusterView<'_>, status: &StatusView, request: &PageRequest) -> Option<Markup> {
    let all = status
        .reports
        .partitions
        .as_ref()
        .and_then(|partitions| partitions.reassigning.as_ref());
    let visible: Vec<_> = all
        .into_iter()
        .flatten()
        .filter(|reassignment| view.access.sees_topic(&reassignment.topic))
        .collect();
    if visible.is_empty() {
        return None;
    }
    let table = Table::new(&["partition", "adding", "removing"], Markup::default()).page(
        request.position("reassignments"),
        &visible,
        |reassignment| {
            vec![
                link(
                    format!("{}-{}", reassignment.topic, reassignment.partition),
                    Href::topic(&reassignment.topic),
                ),
                text(format_ids(&reassignment.adding)),
                text(format_ids(&reassignment.removing)),
            ]
        },
    );
    Some(Card::new("reassignments", "Reassignments").around([table]))
}

fn features(image: Option<&Image>) -> Markup {
    let rows = image.into_iter().flat_map(|image| {
        supported_features().into_iter().map(|(name, supported)| {
            let level = image.feature_level(&name);
            let newer =
                (level < supported.max).then(|| muted(&format!("of {}", format_level(&name, supported.max))));
            vec![
                text(&name),
                [text(format_level(&name, level))]
                    .into_iter()
                    .chain(newer)
                    .collect(),
            ]
        })
    });
    let table = Table::new(&["feature", "level"], text("Feature levels need a controller.")).numeric([1]);
    Card::new("features", "Feature levels").around([table.rows(rows)])
}
