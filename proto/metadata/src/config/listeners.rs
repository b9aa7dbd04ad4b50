//! Listeners: where a node binds, what it tells others to dial, and which protocol a listener speaks.
//! The checks are Kafka's at start, and name the key to mend (BC-055).

use std::collections::BTreeMap;

use super::error::{ConfigError, ConfigErrorKind};
use super::host_port::split_valid_host_port;
use super::node::NodeConfig;
use super::sasl::{SaslClientSettings, SaslServerSettings};
use super::sasl_parser::{check_mechanism_enabled, parse_node_sasl, parse_server_sasl};
use super::sasl_scope::push_once;
use super::tls::{ClientAuth, TlsConfigReader, TlsSettings};
use super::voters::is_unspecified;
use crate::record::SecurityProtocol;

/// Where a listener binds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerAddress {
    /// The name of the listener, in capitals.
    pub name: String,
    /// The host; `None` is every address.
    pub host: Option<String>,
    /// The port; 0 lets the system choose one, as for any socket.
    pub port: u16,
}

/// What others are told to dial.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdvertisedAddress {
    /// The host; `None` is the name of this machine.
    pub host: Option<String>,
    /// The port; `None` is the port that was bound.
    pub port: Option<u16>,
}

/// A listener of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerListener {
    /// Where it binds, and its name.
    pub bind: ListenerAddress,
    /// What clients and brokers are told; `None` where `advertised.listeners` leaves it out.
    pub advertised: Option<AdvertisedAddress>,
    /// How it is protected; `None` is plain text.
    pub tls: Option<TlsSettings>,
    /// How callers log in; `None` where they need not.
    pub sasl: Option<SaslServerSettings>,
}

/// A listener of a controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerListener {
    /// Where it binds, and its name.
    pub bind: ListenerAddress,
    /// How it is protected; `None` is plain text.
    pub tls: Option<TlsSettings>,
    /// How nodes log in; `None` where they need not.
    pub sasl: Option<SaslServerSettings>,
}

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const PROTOCOLS: &str = "listener.security.protocol.map";
const CONTROLLER_NAMES: &str = "controller.listener.names";
const INTER_BROKER: &str = "inter.broker.listener.name";
const INTER_BROKER_PROTOCOL: &str = "security.inter.broker.protocol";
const INTER_BROKER_MECHANISM: &str = "sasl.mechanism.inter.broker.protocol";
const CONTROLLER_MECHANISM: &str = "sasl.mechanism.controller.protocol";
const CLIENT_AUTH: &str = "ssl.client.auth";
const EXPECTED_FORMAT: &str = "must be NAME://host:port entries separated by commas, with ports up to 65535";

/// The listeners of a broker and the name of the one that brokers use.
pub(super) fn broker_listeners(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> (Vec<BrokerListener>, String) {
    let bound = endpoints(config, LISTENERS, errors);
    check_ports(&bound, errors);
    let protocols = protocols_in_use(config, &bound, errors);
    let controller_listener_names = controller_names(config);
    for endpoint in bound
        .iter()
        .filter(|endpoint| controller_listener_names.contains(&endpoint.name))
    {
        let allowed = "a controller listener must not appear in listeners, because this node is a broker";
        errors.push(ConfigError::conflict(CONTROLLER_NAMES, &endpoint.name, allowed));
    }
    let mut listeners = advertise(config, bound, errors);
    let inter_broker = inter_broker_name(config, errors);
    for listener in &mut listeners {
        let name = &listener.bind.name;
        listener.tls = server_tls(config, name, &protocols, errors);
        listener.sasl = server_sasl(config, name, &protocols, errors);
        let uses_mutual_tls = *name == inter_broker && listener.sasl.is_none();
        if let Some(tls) = listener.tls.as_mut().filter(|_| uses_mutual_tls) {
            // Brokers show who they are, whatever is asked of clients.
            tls.client_auth = tls.client_auth.max(ClientAuth::Requested);
        }
    }
    let advertised_entry =
        |listener: &BrokerListener| listener.advertised.is_some() && listener.bind.name == inter_broker;
    if !listeners.is_empty() && !listeners.iter().any(advertised_entry) {
        let allowed = "must be the name of an advertised listener";
        errors.push(ConfigError::conflict(INTER_BROKER, &inter_broker, allowed));
    }
    (listeners, inter_broker)
}

/// The listeners of a controller: those that `controller.listener.names` names.
pub(super) fn controller_listeners(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> Vec<ControllerListener> {
    let names = controller_names(config);
    if names.is_empty() {
        let allowed = "set it to the names of the controller's listeners";
        errors.push(ConfigError::missing(CONTROLLER_NAMES, allowed));
        return Vec::new();
    }
    if config.raw_value(LISTENERS).is_none() {
        errors.push(ConfigError::missing(
            LISTENERS,
            format!("set it to {}://host:port", names[0]),
        ));
        return Vec::new();
    }
    let bound = endpoints(config, LISTENERS, errors);
    check_ports(&bound, errors);
    let protocols = protocols_in_use(config, &bound, errors);
    for endpoint in bound.iter().filter(|endpoint| !names.contains(&endpoint.name)) {
        let allowed = "must be named in controller.listener.names, because this node is a controller";
        errors.push(ConfigError::conflict(LISTENERS, &endpoint.name, allowed));
    }
    let listener = |bind: ListenerAddress| {
        let mut tls = server_tls(config, &bind.name, &protocols, errors);
        let sasl = server_sasl(config, &bind.name, &protocols, errors);
        if let Some(tls) = tls.as_mut().filter(|_| sasl.is_none()) {
            // Only nodes may come, and a node shows who it is.
            tls.client_auth = ClientAuth::Required;
        }
        ControllerListener { bind, tls, sasl }
    };
    bound.into_iter().map(listener).collect()
}

/// How a broker logs in at others, where the listener between them wants it.
pub(super) fn inter_broker_sasl_settings(
    config: &NodeConfig,
    listeners: &[BrokerListener],
    inter_broker: &str,
    errors: &mut Vec<ConfigError>,
) -> Option<SaslClientSettings> {
    let listener = listeners
        .iter()
        .find(|listener| listener.bind.name == inter_broker)?;
    listener.sasl.as_ref()?;
    let sasl_client = parse_node_sasl(config, inter_broker, INTER_BROKER_MECHANISM, errors);
    check_mechanism_enabled(
        sasl_client.as_ref(),
        listener.sasl.as_ref(),
        INTER_BROKER_MECHANISM,
        errors,
    );
    sasl_client
}

/// How a node logs in at controllers, where they want it; `own` are the listeners of a controller.
pub(super) fn controller_sasl_settings(
    config: &NodeConfig,
    controller_listeners: &[ControllerListener],
    errors: &mut Vec<ConfigError>,
) -> Option<SaslClientSettings> {
    let (name, protocol) = controller_protocol(config)?;
    if !is_sasl(protocol) {
        return None;
    }
    let sasl_client = parse_node_sasl(config, &name, CONTROLLER_MECHANISM, errors);
    let controller_listeners = controller_listeners
        .iter()
        .find(|listener| listener.bind.name == name);
    let sasl = controller_listeners.and_then(|listener| listener.sasl.as_ref());
    check_mechanism_enabled(sasl_client.as_ref(), sasl, CONTROLLER_MECHANISM, errors);
    sasl_client
}

/// The first of `controller.listener.names`, and what it speaks.
fn controller_protocol(config: &NodeConfig) -> Option<(String, SecurityProtocol)> {
    let name = controller_names(config).into_iter().next()?;
    // What is wrong with the map was said of the listeners.
    let protocols = protocols(config, &mut Vec::new());
    let protocol = protocols.get(&name).copied();
    Some((name, protocol.unwrap_or(SecurityProtocol::Plaintext)))
}

/// How controllers are dialled: as the first of `controller.listener.names` is protected.
pub(super) fn controller_tls_settings(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> Option<TlsSettings> {
    let (name, protocol) = controller_protocol(config)?;
    match protocol {
        SecurityProtocol::Plaintext | SecurityProtocol::SaslPlaintext => None,
        SecurityProtocol::Ssl => Some(tls_with_key_store(config, &name, errors)),
        // Who logs in needs no certificate.
        SecurityProtocol::SaslSsl => {
            let (tls, found) = parse_tls(config, &name);
            found.into_iter().for_each(|error| push_once(errors, error));
            Some(tls)
        }
    }
}

const fn is_sasl(protocol: SecurityProtocol) -> bool {
    matches!(
        protocol,
        SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl
    )
}

/// How callers log in at a listener, if they must.
fn server_sasl(
    config: &NodeConfig,
    name: &str,
    protocols: &BTreeMap<String, SecurityProtocol>,
    errors: &mut Vec<ConfigError>,
) -> Option<SaslServerSettings> {
    let requires_sasl = protocols.get(name).copied().is_some_and(is_sasl);
    requires_sasl.then(|| parse_server_sasl(config, name, errors))
}

/// How a listener is protected, if it is.
fn server_tls(
    config: &NodeConfig,
    name: &str,
    protocols: &BTreeMap<String, SecurityProtocol>,
    errors: &mut Vec<ConfigError>,
) -> Option<TlsSettings> {
    match protocols.get(name)? {
        SecurityProtocol::Plaintext | SecurityProtocol::SaslPlaintext => None,
        SecurityProtocol::Ssl => Some(tls_with_key_store(config, name, errors)),
        SecurityProtocol::SaslSsl => {
            let mut tls = tls_with_key_store(config, name, errors);
            // As in Kafka, who logs in is asked for a certificate only where the listener itself says so.
            let requested = config.scoped_value(name, None, CLIENT_AUTH);
            if requested.is_none_or(|(key, _)| key == CLIENT_AUTH) {
                tls.client_auth = ClientAuth::None;
            }
            Some(tls)
        }
    }
}

/// `ssl.*` of a listener, which must name a key and a certificate.
fn tls_with_key_store(config: &NodeConfig, name: &str, errors: &mut Vec<ConfigError>) -> TlsSettings {
    let (tls, mut found) = parse_tls(config, name);
    if found.is_empty() && tls.key_store.is_none() {
        let key = format!("{}ssl.keystore.location", tls.prefix);
        let allowed = format!("listener {name} uses TLS and needs a private key and a certificate");
        found.push(ConfigError::missing(&key, allowed));
    }
    found.into_iter().for_each(|error| push_once(errors, error));
    tls
}

/// `ssl.*` of a listener, and what is wrong with it.
fn parse_tls(config: &NodeConfig, name: &str) -> (TlsSettings, Vec<ConfigError>) {
    let reader = TlsConfigReader {
        prefix: config.listener_prefix(name),
        lookup: &|key| config.listener_value(name, key),
    };
    let mut found = Vec::new();
    (reader.settings(&mut found), found)
}

fn controller_names(config: &NodeConfig) -> Vec<String> {
    config
        .list(CONTROLLER_NAMES)
        .iter()
        .map(|name| name.to_ascii_uppercase())
        .collect()
}

/// What others dial to reach a controller that is not among its own voters.
pub(super) fn controller_advertised_endpoint(
    config: &NodeConfig,
    listeners: &[ControllerListener],
    errors: &mut Vec<ConfigError>,
) -> Option<ListenerAddress> {
    let name = controller_names(config).into_iter().next()?;
    let bound = listeners.iter().map(|listener| listener.bind.clone());
    let mut all = endpoints(config, ADVERTISED, errors).into_iter().chain(bound);
    let found = all.find(|endpoint| endpoint.name == name);
    let found = found.filter(|found| found.port != 0 && !found.host.as_deref().is_some_and(is_unspecified));
    if found.is_none() && !listeners.is_empty() {
        let allowed =
            format!("set {name}://host:port to the address at which the other nodes reach this controller");
        errors.push(ConfigError::missing(ADVERTISED, allowed));
    }
    found
}

/// The endpoints of a key, errors for entries that are none and for names given twice.
fn endpoints(config: &NodeConfig, key: &str, errors: &mut Vec<ConfigError>) -> Vec<ListenerAddress> {
    let mut found: Vec<ListenerAddress> = Vec::new();
    for entry in config.list(key) {
        match parse_endpoint(&entry) {
            None => errors.push(ConfigError::new(
                key,
                Some(&entry),
                ConfigErrorKind::WrongType,
                EXPECTED_FORMAT,
            )),
            Some(endpoint) if found.iter().any(|known| known.name == endpoint.name) => {
                errors.push(ConfigError::conflict(
                    key,
                    &entry,
                    "each listener name may appear only once",
                ));
            }
            Some(endpoint) => found.push(endpoint),
        }
    }
    found
}

fn parse_endpoint(entry: &str) -> Option<ListenerAddress> {
    let (name, address) = entry.split_once("://")?;
    let (host, port) = split_valid_host_port(address)?;
    let is_valid = !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    is_valid.then_some(())?;
    Some(ListenerAddress {
        name: name.to_ascii_uppercase(),
        host: (!host.is_empty()).then(|| host.to_owned()),
        port,
    })
}

/// Two listeners share a port only as the IPv4 and the IPv6 address of it.
fn check_ports(bound: &[ListenerAddress], errors: &mut Vec<ConfigError>) {
    for (index, later) in bound
        .iter()
        .enumerate()
        .filter(|(_, endpoint)| endpoint.port != 0)
    {
        let clashes =
            |earlier: &&ListenerAddress| earlier.port == later.port && !is_dual_stack_pair(earlier, later);
        if bound[..index].iter().any(|earlier| clashes(&earlier)) {
            let display_value = format!(
                "{}://{}:{}",
                later.name,
                later.host.as_deref().unwrap_or_default(),
                later.port
            );
            errors.push(ConfigError::conflict(
                LISTENERS,
                &display_value,
                "each listener needs its own port",
            ));
        }
    }
}

fn is_dual_stack_pair(left: &ListenerAddress, valid: &ListenerAddress) -> bool {
    let is_v6 = |endpoint: &ListenerAddress| endpoint.host.as_deref().is_some_and(|host| host.contains(':'));
    let is_v4 = |endpoint: &ListenerAddress| {
        let dotted = |host: &str| host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        endpoint.host.as_deref().is_some_and(dotted)
    };
    (is_v4(left) && is_v6(valid)) || (is_v6(left) && is_v4(valid))
}

/// The protocols; errors for listeners in use that have none.
fn protocols_in_use(
    config: &NodeConfig,
    bound: &[ListenerAddress],
    errors: &mut Vec<ConfigError>,
) -> BTreeMap<String, SecurityProtocol> {
    let protocols = protocols(config, errors);
    for endpoint in bound {
        if !protocols.contains_key(&endpoint.name) {
            let allowed = format!(
                "{PROTOCOLS} must define a protocol for listener {}",
                endpoint.name
            );
            errors.push(ConfigError::conflict(LISTENERS, &endpoint.name, allowed));
        }
    }
    protocols
}

/// Listener name to protocol. As in Kafka, a controller's listener needs no entry while the map is not given.
fn protocols(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> BTreeMap<String, SecurityProtocol> {
    let text = config.text(PROTOCOLS).unwrap_or_default();
    let mut found = BTreeMap::new();
    for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let pair = entry
            .rsplit_once(':')
            .map(|(name, protocol)| (name.trim(), protocol.trim().parse()));
        match pair {
            Some((name, Ok(protocol))) if !name.is_empty() => {
                found.insert(name.to_ascii_uppercase(), protocol);
            }
            _ => {
                let names = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
                let allowed = format!(
                    "must be NAME:PROTOCOL entries separated by commas, where PROTOCOL is one of {names}"
                );
                errors.push(ConfigError::new(
                    PROTOCOLS,
                    Some(entry),
                    ConfigErrorKind::OutOfRange,
                    allowed,
                ));
            }
        }
    }
    if config.raw_value(PROTOCOLS).is_none() {
        for name in controller_names(config) {
            found.entry(name).or_insert(SecurityProtocol::Plaintext);
        }
    }
    found
}

/// What is told of each listener: `advertised.listeners`, or where it binds.
fn advertise(
    config: &NodeConfig,
    bound: Vec<ListenerAddress>,
    errors: &mut Vec<ConfigError>,
) -> Vec<BrokerListener> {
    let provided = config.raw_value(ADVERTISED).is_some();
    let advertised_entry = if provided {
        endpoints(config, ADVERTISED, errors)
    } else {
        bound.clone()
    };
    for endpoint in &advertised_entry {
        if endpoint.host.as_deref().is_some_and(is_unspecified) {
            let display_value = format!(
                "{}://{}:{}",
                endpoint.name,
                endpoint.host.as_deref().unwrap_or_default(),
                endpoint.port
            );
            errors.push(ConfigError::conflict(
                ADVERTISED,
                &display_value,
                "each listener must advertise an address that clients can reach",
            ));
        }
        if !bound.iter().any(|listener| listener.name == endpoint.name) {
            errors.push(ConfigError::conflict(
                ADVERTISED,
                &endpoint.name,
                "every advertised listener must also appear in listeners",
            ));
        }
    }
    let advertised = |name: &str| {
        advertised_entry
            .iter()
            .find(|endpoint| endpoint.name == name)
            .map(|endpoint| AdvertisedAddress {
                host: endpoint.host.clone(),
                port: (endpoint.port != 0).then_some(endpoint.port),
            })
    };
    bound
        .into_iter()
        .map(|bind| BrokerListener {
            advertised: advertised(&bind.name),
            bind,
            tls: None,
            sasl: None,
        })
        .collect()
}

fn inter_broker_name(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> String {
    let named = config.text(INTER_BROKER);
    if let (Some(name), Some(_)) = (&named, config.raw_value(INTER_BROKER_PROTOCOL)) {
        let allowed = format!("set either this key or {INTER_BROKER_PROTOCOL}, not both");
        errors.push(ConfigError::conflict(INTER_BROKER, name, allowed));
    }
    // As in Kafka, the protocol's own name is then that of the listener.
    let named = named.or_else(|| config.text(INTER_BROKER_PROTOCOL));
    named.map_or_else(|| "PLAINTEXT".to_owned(), |name| name.to_ascii_uppercase())
}
