//! `millrace up`: a whole cluster on this machine, as processes of its own on loopback.
//!
//! Nothing is begun before everything that can be checked is checked; what was begun is stopped in order.

pub mod args;
pub(crate) mod found;
mod layout;
pub(crate) mod nodes;
pub(crate) mod orphans;
pub(crate) mod password;
pub(crate) mod plan;
mod protection;
pub(crate) mod ready;
mod resize;
mod stop;
mod user;

use std::time::Duration;

use crate::cluster::access::Access;
use crate::cluster::ask;
use crate::cluster::client::Client;
use crate::commands::options::by_file;
use crate::outcome::Failure;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::{self, Style, say, tell};

use args::UpArgs;
use layout::Layout;
use nodes::{Ended, Nodes};
use plan::{Plan, Role};

/// The topic of the things to try.
const TOPIC: &str = "orders";

/// How long a broker may take to say which topics there are.
const PATIENCE: Duration = Duration::from_secs(2);

/// Starts the cluster, says how to use it, and stops it when it is told to.
///
/// # Errors
/// With exit code 2 when it cannot begin, with 1 when a node ends before all serve or has to be killed at the end.
pub async fn run(args: &UpArgs, style: Style) -> Result<(), Failure> {
    let mut layout = layout::open(args)?;
    let mut signals = Interrupt::of_nodes()?;
    if layout.is_resizing {
        if !resize::to(args.controllers, &layout, &mut signals).await? {
            return Ok(());
        }
        layout.resized(args.controllers)?;
        layout = layout::open(args)?;
    }
    let plan = &layout.plan;
    let access = access(plan)?;
    terminal::wait_for_nobody();
    // The nodes would do it themselves; a hard limit that is low is told by them.
    let _ = host::raise_fd_limit();
    observe::install_panic_hook();
    tell(&format!("cluster {} in {}", plan.cluster_id, plan.dir.display()));
    let mut nodes = Nodes::start(plan, &layout.binaries)?;
    let begun = tokio::select! {
        () = ready::all_serve(plan, &access) => Begun::Serving,
        ended = nodes.next_end() => Begun::Ended(ended),
        () = signals.next() => Begun::Stopped,
    };
    let served = match begun {
        Begun::Serving => {
            announce(plan, &access, &nodes, style).await;
            watch(&layout, &mut nodes, &mut signals).await
        }
        Begun::Ended(ended) => {
            report(&ended);
            let line = format!(
                "{} ended before all nodes served; mend what its log says and start again",
                ended.name
            );
            Err(Failure::Refused(line))
        }
        Begun::Stopped => Ok(()),
    };
    nodes.adopt(plan, &layout.binaries);
    stop::in_order(&mut nodes, &mut signals).await?;
    served
}

/// How a client reaches the brokers, by what it is told in a protected cluster.
fn access(plan: &Plan) -> Result<Access, Failure> {
    let told = by_file(plan.client_properties().as_deref())?;
    let brokers = plan.nodes.iter().filter(|node| node.role == Role::Broker);
    Ok(told.to(brokers.map(|node| node.address.clone()).collect()))
}

enum Begun {
    Serving,
    Ended(Ended),
    Stopped,
}

/// Stays until it is told to stop, or no node is left. A node that ends is reported, and the others go on: that is what
/// they are for. Those that were begun by hand count as well, so their ends are waited for too.
async fn watch(layout: &Layout, nodes: &mut Nodes, signals: &mut Interrupt) -> Result<(), Failure> {
    loop {
        let ended = tokio::select! {
            ended = nodes.next_end() => ended,
            () = signals.next() => return Ok(()),
        };
        report(&ended);
        nodes.adopt(&layout.plan, &layout.binaries);
        if nodes.running().is_empty() {
            return Err(Failure::Refused("no node is left".to_owned()));
        }
        tell(&format!(
            "the others go on; this starts it again, and Ctrl-C here stops it with them: {}",
            ended.command
        ));
    }
}

fn report(ended: &Ended) {
    let (name, how) = (&ended.name, &ended.how);
    match &ended.log {
        Some(log) => tell(&format!(
            "{name} ended by itself: {how}; the end of {}:",
            log.display()
        )),
        None => tell(&format!("{name} ended by itself: {how}")),
    }
    for line in &ended.last_lines {
        tell(&format!("  | {line}"));
    }
}

async fn announce(plan: &Plan, access: &Access, nodes: &Nodes, style: Style) {
    match style {
        Style::Json => say(&serving_json(plan, nodes).to_string()),
        Style::Text => {
            // As it was typed, so that the lines can be pasted.
            let own = std::env::args_os().next().unwrap_or_else(|| "millrace".into());
            let own = own.to_string_lossy();
            let mut lines = serving_lines(plan, &own, &topics(access).await);
            if plan.password.is_some() {
                lines.extend(match user::expect_let_in(plan).await {
                    Ok(()) => rule_lines(plan, &own),
                    Err(failure) => lost_lines(plan, &failure),
                });
            }
            lines.extend([String::new(), "Ctrl-C stops everything in order.".to_owned()]);
            lines.iter().for_each(|line| say(line));
        }
    }
}

/// The topics that are there, as after a start on data; none, where that cannot be asked.
async fn topics(access: &Access) -> Vec<String> {
    let Ok(mut client) = Client::connect(access).await else {
        return Vec::new();
    };
    client.wait_at_most(PATIENCE);
    let topics = ask::all_topics(&mut client).await.unwrap_or_default();
    topics.into_iter().map(|topic| topic.name).collect()
}

fn serving_json(plan: &Plan, nodes: &Nodes) -> serde_json::Value {
    let pids: serde_json::Map<String, serde_json::Value> = nodes
        .pids()
        .into_iter()
        .map(|(name, pid)| (name, pid.into()))
        .collect();
    let mut answer = serde_json::json!({
        "cluster_id": plan.cluster_id,
        "bootstrap": plan.addresses(Role::Broker),
        "controllers": plan.addresses(Role::Controller),
        "pids": pids,
    });
    if let Some(path) = plan.client_properties() {
        answer["command_config"] = path.display().to_string().into();
    }
    if let Some(path) = plan.user_properties() {
        answer["user_config"] = path.display().to_string().into();
    }
    answer
}

fn serving_lines(plan: &Plan, own: &str, topics: &[String]) -> Vec<String> {
    let bootstrap = plan.addresses(Role::Broker);
    let first = bootstrap.split(',').next().unwrap_or_default();
    let at = if first == "127.0.0.1:9092" {
        String::new()
    } else {
        format!(" --bootstrap {first}")
    };
    let at = format!("{at}{}", plan.with_certificate());
    let copies = plan.copies();
    let first_try = match topics.iter().any(|topic| topic == TOPIC) {
        true => format!("topic describe {TOPIC}"),
        false => format!("topic create {TOPIC} --partitions 12 --replication-factor {copies}"),
    };
    let mut lines = vec![String::new(), format!("Serving. Bootstrap address: {bootstrap}")];
    if let Some(path) = plan.client_properties() {
        lines.push(format!(
            "Clients need a certificate; this has one, for Kafka's tools too: {}",
            path.display()
        ));
    }
    lines.extend([
        String::new(),
        "Three things to try:".to_owned(),
        format!("  {own} {first_try}{at}"),
        format!(
            "  seq 1000 | {own} produce {TOPIC}{at}; {own} consume {TOPIC} --from-beginning --exit-at-end{at} | wc -l"
        ),
        format!("  {own} status{at}"),
    ]);
    lines
}

/// Somebody with a password, and a rule to try on him. What no rule names is open to him, too.
fn rule_lines(plan: &Plan, own: &str) -> Vec<String> {
    let first = plan.addresses(Role::Broker);
    let at = format!(
        " --bootstrap {}{}",
        first.split(',').next().unwrap_or_default(),
        plan.with_certificate()
    );
    let (name, with) = (password::NAME, plan.with_password());
    vec![
        String::new(),
        format!("User:{name} logs in with a password instead. A rule lets {name} read, and no longer write:"),
        format!("  {own} acl add --allow User:{name} --to read --topic {TOPIC}{at}"),
        format!("  echo hello | {own} produce {TOPIC}{with}"),
        format!("  {own} acl explain User:{name} write --topic {TOPIC}{at}"),
    ]
}

/// What is proposed must work as it stands, and does not when the password was changed elsewhere.
fn lost_lines(plan: &Plan, failure: &Failure) -> Vec<String> {
    let (name, mechanism) = (password::NAME, password::MECHANISM);
    let path = plan.user_properties().unwrap_or_default();
    vec![
        String::new(),
        format!("User:{name} cannot log in as {} says: {failure}", path.display()),
        format!(
            "Put his password into that file, or give him the one that stands there: kafka-configs --alter --entity-type users \
             --entity-name {name} --add-config '{mechanism}=[password=…]'"
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After a start on data it proposed to create the topic that was there.
    #[test]
    fn what_is_proposed_can_be_done() {
        let args = UpArgs {
            controllers: 1,
            brokers: 2,
            dir: "d".into(),
            port: 9092,
            secure: false,
            sets: vec![],
        };
        let plan = Plan::new(&args, "/d".into(), "c".to_owned()).unwrap();
        let tried = |topics: &[String]| serving_lines(&plan, "millrace", topics)[4].clone();
        assert_eq!(
            tried(&[]),
            "  millrace topic create orders --partitions 12 --replication-factor 2"
        );
        assert_eq!(tried(&["orders".to_owned()]), "  millrace topic describe orders");
    }
}
