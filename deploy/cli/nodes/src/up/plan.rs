//! Plans the nodes, their ports and their configurations. Pure logic: it writes nothing.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use cli_io::address::Address;
use cli_io::config_files::local_sources;
use cli_io::terminal::list::join;
use cli_io::terminal::shell_quote;
use cli_io::terminal::table::pluralize;
use config::{
    BrokerSettings, ConfigError, ConfigWarning, ControllerSettings, NodeConfig, NodeId, NodeKey, Role,
    Secret, env_var_name, is_env_var_set, keys,
};
use ids::properties::render_property;

use super::args::UpArgs;
use super::password::{self, INITIAL_CREDENTIALS};
use super::tiered;
use crate::certificates::properties;
use crate::certificates::subject::Subject;

/// Controller ids start here and broker ids at 1, so that all node ids are unique.
const FIRST_CONTROLLER_ID: i32 = 101;

/// The client of a secure cluster whose certificate is created along with the nodes'.
pub const OPERATOR: &str = "operator";

/// The name of a node's log file, next to its configuration.
pub const LOG_FILE: &str = "node.log";

const CERTIFICATES_DIR: &str = "certificates";

/// Returns the path of the operator's client configuration in a secure cluster.
pub fn client_properties_in(dir: &Path) -> PathBuf {
    dir.join(CERTIFICATES_DIR)
        .join(OPERATOR)
        .join("client.properties")
}

/// The authorizer class of a secure cluster.
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Keys that `up` sets for each node and that cannot be overridden.
const RESERVED_KEYS: [&str; 10] = [
    "process.roles",
    "node.id",
    "broker.id",
    "cluster.id",
    "listeners",
    "advertised.listeners",
    "controller.listener.names",
    "controller.quorum.voters",
    "log.dirs",
    "metrics.listener",
];

/// Keys that are read from the configuration only when the metadata log is created. After that, the log holds the
/// cluster's value.
pub const FIRST_START_KEYS: [&str; 1] = [metadata::feature::MIN_ISR_CONFIG];

/// Returns the name of a role's binary.
pub const fn program(role: Role) -> &'static str {
    match role {
        Role::Controller => "millrace-controller",
        Role::Broker => "millrace-broker",
    }
}

/// One planned node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    pub role: Role,
    pub id: i32,
    pub address: Address,
    /// The SASL listener. Only brokers of a secure cluster have one.
    pub sasl_address: Option<Address>,
    /// The metrics and probe listener.
    pub metrics: Address,
    /// The directory with all of the node's files.
    pub dir: PathBuf,
}

impl Node {
    /// Returns the node's name, such as `broker-1`.
    pub fn name(&self) -> String {
        format!("{}-{}", self.role.name(), self.id)
    }

    /// Returns the path of the node's configuration.
    pub fn config_path(&self) -> PathBuf {
        self.dir.join("server.properties")
    }

    /// Returns the node's data directory.
    pub fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// Returns the subject of the node's certificate.
    pub fn subject(&self) -> Subject {
        Subject::node(self.role, NodeId(self.id))
    }

    /// Returns the path of the node's log file.
    pub fn log_path(&self) -> PathBuf {
        self.dir.join(LOG_FILE)
    }
}

/// The plan for a whole cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterPlan {
    /// The absolute path of the cluster directory.
    pub dir: PathBuf,
    pub cluster_id: String,
    /// Controllers come first, because they are started first.
    pub nodes: Vec<Node>,
    /// The certificate directory of a secure cluster.
    pub certificates: Option<PathBuf>,
    /// The password of a secure cluster's user, once it is known.
    pub password: Option<Secret>,
    /// The folder of the object store, with `--tiered` or `--diskless`.
    pub object_store: Option<PathBuf>,
    /// True if the brokers are ephemeral and all topics are diskless.
    pub is_diskless: bool,
    /// The port of the first broker's schema registry, or 0 for any. `None` turns it off.
    schema_registry_port: Option<u16>,
    /// The ports that the brokers take in place of any port, by their position.
    pub last_registry_ports: Vec<u16>,
    overrides: Vec<(String, String)>,
}

impl ClusterPlan {
    /// Plans the cluster that `args` describes, in `dir`.
    ///
    /// # Errors
    /// Returns one message if the ports do not fit.
    pub fn new(args: &UpArgs, dir: PathBuf, cluster_id: String) -> Result<Self, Vec<String>> {
        let brokers = u16::from(args.brokers);
        let controllers = u16::from(args.controllers);
        // Each node needs a listener port and a metrics port. A secure broker also needs a SASL port.
        let nodes = brokers + controllers;
        let sasl_ports = if args.secure { brokers } else { 0 };
        let requested = 2 * nodes + sasl_ports;
        if args.port.checked_add(requested - 1).is_none() {
            return Err(vec![format!(
                "--port {}: the cluster needs {requested} consecutive ports, and the highest port is 65535",
                args.port
            )]);
        }
        let node = |role: Role, id: i32, port: u16| {
            let on_loopback = |port: u16| Address {
                host: "127.0.0.1".to_owned(),
                port,
            };
            Node {
                role,
                id,
                address: on_loopback(port),
                sasl_address: (args.secure && role == Role::Broker).then(|| on_loopback(port + 2 * nodes)),
                metrics: on_loopback(port + nodes),
                dir: dir.join(format!("{}-{id}", role.name())),
            }
        };
        let nodes_for = |role, first_id: i32, first_port: u16, count: u16| {
            (0..count).map(move |index| node(role, first_id + i32::from(index), first_port + index))
        };
        let nodes = nodes_for(
            Role::Controller,
            FIRST_CONTROLLER_ID,
            args.port + brokers,
            controllers,
        )
        .chain(nodes_for(Role::Broker, 1, args.port, brokers))
        .collect();
        Ok(Self {
            dir: dir.clone(),
            cluster_id,
            nodes,
            certificates: args.secure.then(|| dir.join(CERTIFICATES_DIR)),
            password: None,
            is_diskless: args.diskless,
            object_store: (args.tiered || args.diskless).then(|| dir.join(tiered::STORE_DIR)),
            schema_registry_port: (!args.no_schema_registry).then(|| args.schema_registry_port.unwrap_or(0)),
            last_registry_ports: Vec::new(),
            overrides: args.sets.clone(),
        })
    }

    /// Returns the comma-separated addresses of the nodes of a role.
    pub fn addresses(&self, role: Role) -> String {
        let of_role = self.nodes.iter().filter(|node| node.role == role);
        join(of_role.map(|node| &node.address), ",")
    }

    /// Returns the comma-separated addresses of the SASL listeners.
    pub fn sasl_addresses(&self) -> String {
        let sasl_ports = self.nodes.iter().filter_map(|node| node.sasl_address.as_ref());
        join(sasl_ports, ",")
    }

    /// Returns the path of the password user's `--command-config` file in a secure cluster.
    pub fn user_properties(&self) -> Option<PathBuf> {
        self.certificates.as_ref()?;
        Some(
            self.dir
                .join("users")
                .join(password::USER_NAME)
                .join("client.properties"),
        )
    }

    /// Returns the path of the operator's `--command-config` file in a secure cluster.
    pub fn client_properties(&self) -> Option<PathBuf> {
        self.certificates
            .as_ref()
            .map(|_| client_properties_in(&self.dir))
    }

    /// Returns the shell-quoted arguments that a command needs, besides an address, to use the operator's certificate.
    pub fn certificate_args(&self) -> String {
        self.client_properties()
            .map(command_config_arg)
            .unwrap_or_default()
    }

    /// Returns the arguments for the password user. Its file includes the addresses.
    pub fn password_args(&self) -> String {
        self.user_properties().map(command_config_arg).unwrap_or_default()
    }

    /// Returns the default replication factor: three, or the number of brokers if that is lower.
    pub fn replication_factor(&self) -> usize {
        self.broker_count().min(3)
    }

    /// Returns the minimum ISR size that tolerates the loss of one broker.
    fn min_isr(&self) -> usize {
        self.replication_factor().saturating_sub(1).max(1)
    }

    fn broker_count(&self) -> usize {
        let brokers = self.nodes.iter().filter(|node| node.role == Role::Broker);
        brokers.count()
    }

    /// Renders a node's `server.properties`.
    pub fn properties(&self, node: &Node) -> String {
        let mut text = format!(
            "# Configuration of {}. `millrace up` overwrites this file at every start; to change a key, \
             use --set.\n",
            node.name()
        );
        let voters = self.nodes.iter().filter(|node| node.role == Role::Controller);
        let voters: Vec<String> = voters
            .map(|voter| format!("{}@{}", voter.id, voter.address))
            .collect();
        let replication_factor = self.replication_factor().to_string();
        let id = node.id.to_string();
        let dir = node.data_dir().display().to_string();
        let mut pairs = vec![
            ("process.roles", node.role.name().to_owned()),
            ("node.id", id),
            ("cluster.id", self.cluster_id.clone()),
            ("controller.quorum.voters", voters.join(",")),
            ("controller.listener.names", "CONTROLLER".to_owned()),
        ];
        match node.role {
            Role::Controller => pairs.push(("listeners", format!("CONTROLLER://{}", node.address))),
            Role::Broker => {
                let protocol = self.certificates.as_ref().map_or("PLAINTEXT", |_| "SSL");
                let mut listeners = format!("{protocol}://{}", node.address);
                if let Some(sasl_address) = &node.sasl_address {
                    listeners = format!("{listeners},SASL_SSL://{sasl_address}");
                }
                pairs.push(("listeners", listeners.clone()));
                pairs.push(("advertised.listeners", listeners));
            }
        }
        pairs.extend([
            ("metrics.listener", node.metrics.to_string()),
            ("log.dirs", dir),
            ("default.replication.factor", replication_factor.clone()),
        ]);
        if node.role == Role::Broker {
            pairs.extend([
                ("offsets.topic.replication.factor", replication_factor.clone()),
                ("transaction.state.log.replication.factor", replication_factor),
                ("transaction.state.log.min.isr", self.min_isr().to_string()),
            ]);
            pairs.extend(self.schema_registry_property(node));
            let store = self.object_store.as_deref();
            pairs.extend(store.into_iter().flat_map(tiered::broker_properties));
        }
        pairs.extend(self.is_diskless.then(|| diskless_property(node.role)));
        if let Some(certificates) = &self.certificates {
            let mut subjects: Vec<Subject> = self.nodes.iter().map(Node::subject).collect();
            // The operator is a super user, so that no ACL can lock it out.
            subjects.extend(OPERATOR.parse::<Subject>());
            let own = node.subject();
            let install_dir = certificates.join(own.name());
            pairs.extend(properties::node_properties(&own, &install_dir, &subjects));
            pairs.extend(self.authorizer_properties(node.role));
        }
        let mut line =
            |text_line: &str| writeln!(text, "{text_line}").expect("writing to a string cannot fail");
        pairs
            .iter()
            .for_each(|(key, value)| line(&render_property(key, value)));
        if !self.overrides.is_empty() {
            line("# Given with --set:");
            self.overrides
                .iter()
                .for_each(|(key, value)| line(&render_property(key, value)));
        }
        text
    }

    fn schema_registry_property(&self, broker: &Node) -> Option<(&'static str, String)> {
        let port = match self.schema_registry_port? {
            0 => self
                .last_registry_ports
                .get(broker.id as usize - 1)
                .map_or(0, |port| i32::from(*port)),
            first => i32::from(first) + broker.id - 1,
        };
        let listener = if broker.sasl_address.is_some() {
            "SASL_SSL"
        } else {
            "PLAINTEXT"
        };
        Some((
            "schema.registry.listener",
            format!("{listener}://127.0.0.1:{port}"),
        ))
    }

    /// Returns the authorization settings of a secure cluster. Resources without an ACL are open, so that ACLs can be
    /// tried one at a time.
    fn authorizer_properties(&self, role: Role) -> Vec<(&'static str, String)> {
        let mut pairs = vec![
            ("authorizer.class.name", AUTHORIZER.to_owned()),
            ("allow.everyone.if.no.acl.found", "true".to_owned()),
        ];
        match role {
            Role::Broker => pairs.push(("sasl.enabled.mechanisms", password::MECHANISM.to_owned())),
            Role::Controller => {
                let initial = self.password.as_ref().map(password::format_initial_credentials);
                pairs.extend(initial.map(|initial| (INITIAL_CREDENTIALS, initial)));
            }
        }
        pairs
    }

    /// Returns a warning for each setting that an existing cluster ignores, with the command that changes it.
    pub fn ignored_overrides(&self) -> Vec<String> {
        let provided = |key: &&str| self.overrides.iter().rfind(|(set, _)| set == *key);
        let line = |(key, value): &(String, String)| {
            format!(
                "--set {key}={value} has no effect: the cluster keeps the value from its first start; \
                 change it with `millrace config set brokers {key}={value} --bootstrap {}{}`",
                self.addresses(Role::Broker),
                self.certificate_args()
            )
        };
        FIRST_START_KEYS.iter().filter_map(provided).map(line).collect()
    }

    /// Returns a warning, with a fix, for each replica count that exceeds the number of brokers. `environment` applies
    /// to every node.
    pub fn unsatisfiable_settings(&self, environment: &[(String, String)]) -> Vec<String> {
        let config = self.nodes.last().and_then(|node| {
            NodeConfig::load(Some(&self.properties(node)), &[], local_sources(environment)).ok()
        });
        let Some(config) = config else {
            return Vec::new();
        };
        let available = i64::try_from(self.broker_count()).unwrap_or(i64::MAX);
        let line = |key: NodeKey<i64>, effect: &str, alternative: &dyn Fn() -> String| {
            let requested = config.get(key);
            (available < requested).then(|| {
                let with = pluralize(self.broker_count(), "broker");
                format!(
                    "{key}={requested}: with {with}, {effect}; use --brokers {requested}, or {}",
                    alternative()
                )
            })
        };
        let min_isr_key = keys::MIN_INSYNC_REPLICAS;
        let lower = || {
            let value = self.min_isr();
            let at = self.addresses(Role::Broker);
            let with = self.certificate_args();
            format!("`millrace config set brokers {min_isr_key}={value} --bootstrap {at}{with}`")
        };
        let every = "a write with acks=all needs every replica and waits while one is down";
        let factor = keys::DEFAULT_REPLICATION_FACTOR;
        let groups = keys::OFFSETS_TOPIC_REPLICATION_FACTOR;
        let transactions = keys::TRANSACTION_STATE_LOG_REPLICATION_FACTOR;
        let fewer = |key: NodeKey<i64>| move || format!("--set {key}={available}");
        [
            line(min_isr_key, every, &lower),
            line(
                factor,
                "topics must be created with an explicit replication factor",
                &fewer(factor),
            ),
            line(
                groups,
                "consumer groups are unavailable until there are enough brokers",
                &fewer(groups),
            ),
            line(
                transactions,
                "transactions are unavailable until there are enough brokers",
                &fewer(transactions),
            ),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// Validates the configurations before any node is started, and returns warnings about keys without effect.
    /// `environment` applies to every node.
    ///
    /// # Errors
    /// Returns one message per problem.
    pub fn check(&self, environment: &[(String, String)]) -> Result<Vec<ConfigWarning>, Vec<String>> {
        let mut errors: Vec<String> = Vec::new();
        let mut warnings = Vec::new();
        for (key, value) in self
            .overrides
            .iter()
            .filter(|(key, _)| RESERVED_KEYS.contains(&key.as_str()))
        {
            errors.push(format!(
                "--set {key}={value}: this key cannot be overridden, because `millrace up` sets it for each node"
            ));
        }
        for name in RESERVED_KEYS.map(env_var_name) {
            if environment
                .iter()
                .any(|(provided, value)| *provided == name && is_env_var_set(provided, value))
            {
                errors.push(format!(
                    "{name}: unset this variable, because it would apply to every node"
                ));
            }
        }
        if self.object_store.is_some() {
            errors.extend(tiered::conflicts(&self.overrides, environment));
        }
        let to_check: &[Node] = if errors.is_empty() { &self.nodes } else { &[] };
        for node in to_check {
            match resolve(&self.properties(node), environment, node.role) {
                Ok(config) => warnings.extend_from_slice(config.warnings()),
                Err(rejected) => errors.extend(rejected.iter().map(ToString::to_string)),
            }
        }
        errors.dedup();
        warnings.sort();
        warnings.dedup();
        if errors.is_empty() {
            Ok(warnings)
        } else {
            Err(errors)
        }
    }
}

/// Returns the setting that `--diskless` adds for a role.
fn diskless_property(role: Role) -> (&'static str, String) {
    let key = match role {
        Role::Broker => "log.dirs.ephemeral",
        Role::Controller => "log.diskless.enable",
    };
    (key, "true".to_owned())
}

fn command_config_arg(path: PathBuf) -> String {
    format!(" --command-config {}", shell_quote(&path.display().to_string()))
}

fn resolve(text: &str, environment: &[(String, String)], role: Role) -> Result<NodeConfig, Vec<ConfigError>> {
    let config = NodeConfig::load(Some(text), &[], local_sources(environment))?;
    match role {
        Role::Controller => ControllerSettings::from_config(&config).map(drop)?,
        Role::Broker => BrokerSettings::from_config(&config).map(drop)?,
    }
    Ok(config)
}

/// Returns a test plan with one controller and two brokers.
#[cfg(test)]
pub fn test_plan(dir: &std::path::Path, secure: bool) -> ClusterPlan {
    let args = UpArgs {
        controllers: 1,
        brokers: 2,
        dir: dir.to_owned(),
        port: 9092,
        secure,
        tiered: false,
        diskless: false,
        console_port: 0,
        no_console: true,
        schema_registry_port: None,
        no_schema_registry: true,
        sets: vec![],
    };
    ClusterPlan::new(&args, dir.to_owned(), "c".to_owned()).expect("the test plan must be valid")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(controllers: u8, brokers: u8, port: u16, sets: &[(&str, &str)]) -> UpArgs {
        let sets = sets
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect();
        UpArgs {
            controllers,
            brokers,
            dir: PathBuf::from("d"),
            port,
            secure: false,
            tiered: false,
            diskless: false,
            console_port: 0,
            no_console: true,
            schema_registry_port: None,
            no_schema_registry: true,
            sets,
        }
    }

    fn plan(args: &UpArgs) -> ClusterPlan {
        ClusterPlan::new(
            args,
            PathBuf::from("/tmp/a b"),
            "gOeqsRAGSZaV0SeZXRAmdA".to_owned(),
        )
        .unwrap()
    }

    #[test]
    fn first_start_keys_are_ignored_on_later_starts() {
        let sets = [
            ("min.insync.replicas", "1"),
            ("num.partitions", "4"),
            ("min.insync.replicas", "2"),
        ];
        let lines = plan(&args(1, 2, 9092, &sets)).ignored_overrides();
        assert_eq!(
            lines,
            [
                "--set min.insync.replicas=2 has no effect: the cluster keeps the value from its first \
                 start; change it with `millrace config set brokers min.insync.replicas=2 --bootstrap \
                 127.0.0.1:9092,127.0.0.1:9093`"
            ]
        );
        assert_eq!(
            plan(&args(1, 1, 9092, &[("num.partitions", "4")])).ignored_overrides(),
            [""; 0]
        );
    }

    #[test]
    fn unreachable_replica_counts_are_reported_with_a_fix() {
        let sets = [
            ("min.insync.replicas", "5"),
            ("default.replication.factor", "4"),
            ("offsets.topic.replication.factor", "4"),
            ("transaction.state.log.replication.factor", "4"),
        ];
        assert_eq!(
            plan(&args(1, 3, 9092, &sets)).unsatisfiable_settings(&[]),
            [
                "min.insync.replicas=5: with 3 brokers, a write with acks=all needs every replica and \
                 waits while one is down; use --brokers 5, or `millrace config set brokers \
                 min.insync.replicas=2 --bootstrap 127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094`",
                "default.replication.factor=4: with 3 brokers, topics must be created with an explicit \
                 replication factor; use --brokers 4, or --set default.replication.factor=3",
                "offsets.topic.replication.factor=4: with 3 brokers, consumer groups are unavailable \
                 until there are enough brokers; use --brokers 4, or --set \
                 offsets.topic.replication.factor=3",
                "transaction.state.log.replication.factor=4: with 3 brokers, transactions are \
                 unavailable until there are enough brokers; use --brokers 4, or --set \
                 transaction.state.log.replication.factor=3",
            ]
        );
        let sets = [("min.insync.replicas", "3")];
        assert_eq!(
            plan(&args(1, 3, 9092, &sets)).unsatisfiable_settings(&[]),
            [""; 0]
        );
        let environment = [("MILLRACE_CONF_MIN_INSYNC_REPLICAS".to_owned(), "2".to_owned())];
        let lines = plan(&args(1, 1, 9092, &[])).unsatisfiable_settings(&environment);
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert!(
            lines[0].starts_with("min.insync.replicas=2: with 1 broker, "),
            "{lines:?}"
        );
    }

    #[test]
    fn brokers_get_the_first_ports_and_controllers_the_next() {
        let plan = plan(&args(3, 2, 9092, &[]));
        assert_eq!(plan.addresses(Role::Broker), "127.0.0.1:9092,127.0.0.1:9093");
        assert_eq!(
            plan.addresses(Role::Controller),
            "127.0.0.1:9094,127.0.0.1:9095,127.0.0.1:9096"
        );
        let names: Vec<_> = plan.nodes.iter().map(Node::name).collect();
        assert_eq!(
            names,
            [
                "controller-101",
                "controller-102",
                "controller-103",
                "broker-1",
                "broker-2"
            ]
        );
        assert_eq!(plan.replication_factor(), 2);
    }

    #[test]
    fn port_range_must_fit_below_65536() {
        let errors = ClusterPlan::new(&args(3, 3, 65525, &[]), PathBuf::new(), String::new()).unwrap_err();
        assert_eq!(
            errors,
            ["--port 65525: the cluster needs 12 consecutive ports, and the highest port is 65535"]
        );
        assert!(ClusterPlan::new(&args(3, 3, 65524, &[]), PathBuf::new(), String::new()).is_ok());
    }

    #[test]
    fn broker_properties_are_complete() {
        let plan = plan(&args(1, 1, 9092, &[("log.segment.bytes", "2000000")]));
        let text = plan.properties(&plan.nodes[1]);
        assert_eq!(
            text,
            "# Configuration of broker-1. `millrace up` overwrites this file at every start; to change \
             a key, use \
             --set.\nprocess.roles=broker\nnode.id=1\ncluster.id=gOeqsRAGSZaV0SeZXRAmdA\ncontroller.quorum.voters=101@127.0.0.1:9093\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://127.0.0.1:9092\nadvertised.listeners=PLAINTEXT://127.0.0.1:9092\nmetrics.listener=127.0.0.1:9094\nlog.dirs=/tmp/a \
             b/broker-1/data\ndefault.replication.factor=1\noffsets.topic.replication.factor=1\ntransaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n# \
             Given with --set:\nlog.segment.bytes=2000000\n"
        );
    }

    #[test]
    fn every_node_accepts_its_generated_properties() {
        let plan = plan(&args(
            3,
            3,
            9092,
            &[("min.insync.replicas", "2"), ("num.io.threads", "4")],
        ));
        let warnings = plan.check(&[]).unwrap();
        assert_eq!(
            warnings
                .iter()
                .map(|warning| warning.key.as_str())
                .collect::<Vec<_>>(),
            ["num.io.threads"]
        );
    }

    #[test]
    fn every_listener_of_a_secure_plan_uses_tls() {
        let args = UpArgs {
            secure: true,
            ..args(3, 3, 9092, &[])
        };
        let plan = plan(&args);
        assert_eq!(plan.check(&[]).unwrap(), []);
        for node in &plan.nodes {
            let config = NodeConfig::resolve(Some(&plan.properties(node)), &[], &[]).unwrap();
            let (users, listeners, to_controllers) = match node.role {
                Role::Broker => {
                    let broker = BrokerSettings::from_config(&config).unwrap();
                    let tls = broker.listeners.into_iter().map(|listener| listener.tls);
                    (broker.super_users, tls.collect::<Vec<_>>(), broker.controller_tls)
                }
                Role::Controller => {
                    let controller = ControllerSettings::from_config(&config).unwrap();
                    let tls = controller.listeners.into_iter().map(|listener| listener.tls);
                    (controller.super_users, tls.collect(), controller.controller_tls)
                }
            };
            assert_eq!(users.len(), 7, "the nodes and the operator");
            assert!(to_controllers.is_some());
            assert!(listeners.iter().all(Option::is_some), "{listeners:?}");
        }
        assert_eq!(
            plan.sasl_addresses(),
            "127.0.0.1:9104,127.0.0.1:9105,127.0.0.1:9106"
        );
        let with = plan.certificate_args();
        assert_eq!(
            with,
            " --command-config '/tmp/a b/certificates/operator/client.properties'"
        );
    }

    #[test]
    fn invalid_setting_is_reported_once_not_per_node() {
        let plan = plan(&args(3, 3, 9092, &[("num.partitions", "x")]));
        assert_eq!(
            plan.check(&[]).unwrap_err(),
            ["num.partitions=x: wrong type; must be an integer of 1 or more"]
        );
    }

    #[test]
    fn per_node_keys_cannot_be_overridden() {
        let errors = plan(&args(1, 1, 9092, &[("node.id", "5")]))
            .check(&[])
            .unwrap_err();
        assert_eq!(
            errors,
            ["--set node.id=5: this key cannot be overridden, because `millrace up` sets it for each node"]
        );
        let environment = [("MILLRACE_CONF_NODE_ID".to_owned(), "5".to_owned())];
        let errors = plan(&args(1, 1, 9092, &[])).check(&environment).unwrap_err();
        assert!(
            errors.iter().any(|line| line.contains("MILLRACE_CONF_NODE_ID")),
            "{errors:?}"
        );
    }

    #[test]
    fn set_overrides_a_plan_default() {
        let plan = plan(&args(1, 3, 9092, &[("default.replication.factor", "2")]));
        let config = NodeConfig::resolve(Some(&plan.properties(&plan.nodes[1])), &[], &[]).unwrap();
        assert_eq!(config.get(keys::DEFAULT_REPLICATION_FACTOR), 2);
    }
}
