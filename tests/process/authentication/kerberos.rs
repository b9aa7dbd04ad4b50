//! SASL GSSAPI with a real KDC.
#![cfg(feature = "ci")]

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::clients::{self, millrace, millrace_command};
use harness::cluster::{Cluster, broker};
use harness::process::Process;
use harness::raw::{Connection, NewTopic};
use harness::session::brokers;
use harness::tools::kafka;
use harness::tools::kdc::{Kdc, SERVICE};
use harness::{TIMEOUT, needs, queries, wait};
use wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use wire::{ApiKey, Message as _, Reader, RequestHeader};

use super::fixture::addresses;
use crate::audit::fixture::wait_for_event;
use crate::mirrors::fixture::wait_until_caught_up;

fn cli(kdc: &Kdc, bootstrap: &str, (user, extra): (&str, &str), line: &str) -> Command {
    let line = format!(
        "{line} --command-config {}",
        kdc.client_file(user, extra).unwrap()
    );
    kdc.configure(millrace_command(bootstrap, &line).unwrap())
}

/// Starts a cluster whose nodes use Kerberos with each other too.
fn start_with_kerberos_between_nodes(kdc: &Kdc) -> Cluster {
    kdc.secure(brokers(2))
        .set(
            "listener.security.protocol.map",
            "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        )
        .set(
            "listener.name.controller.gssapi.sasl.jaas.config",
            kdc.jaas(SERVICE),
        )
        .set("controller.listener.names", "CONTROLLER")
        .set("inter.broker.listener.name", "SASL_PLAINTEXT")
        .set("sasl.kerberos.service.name", "kafka")
        .set(
            "sasl.kerberos.principal.to.local.rules",
            "RULE:[2:$1-$2](Mirror.*)/L,DEFAULT",
        )
        .set("audit.log.topic.enable", true)
        .start()
        .unwrap()
}

#[test]
fn clients_nodes_and_mirrors_authenticate_through_a_key_rotation() {
    needs!(Java, Kcat, Kerberos);
    let kdc = Kdc::start().unwrap();
    for user in ["cli", "java", "kcat", "Mirror/standby"] {
        kdc.add_principal(user, "1h").unwrap();
    }
    let mut cluster = start_with_kerberos_between_nodes(&kdc);
    let at = &addresses(&cluster)[0];
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 1, 2)).unwrap();
    let standby = kdc.secure(brokers(1)).start().unwrap();
    let source_config = kdc.client_file("Mirror/standby", "").unwrap();
    let create = format!("mirror create m --source {at} --source-config {source_config} --topic orders");
    clients::run(
        kdc.configure(millrace_command(&standby.bootstrap(), &create).unwrap()),
        &[],
    )
    .unwrap();
    std::fs::remove_file(kdc.keytab("Mirror/standby")).unwrap();

    // The mirror and the other broker still hold tickets for the old key.
    kdc.rotate_key(SERVICE).unwrap();
    kdc.remove_old_keys(SERVICE).unwrap();
    for id in [broker(1), broker(2)] {
        cluster.restart(id).unwrap();
        cluster.wait_until_serving().unwrap();
        queries::wait_for_full_isr(&cluster.bootstrap(), "orders", TIMEOUT).unwrap();
    }

    clients::run(cli(&kdc, at, ("cli", ""), "produce orders"), b"cli\n").unwrap();
    let mut java = kdc.configure(kafka::tool("kafka-console-producer").unwrap());
    java.args([
        "--bootstrap-server",
        at,
        "--topic",
        "orders",
        "--command-config",
        &kdc.client_file("java", "").unwrap(),
    ]);
    clients::run(java, b"java\n").unwrap();
    let mut kcat = kdc.kcat(at, "kcat");
    kcat.args(["-P", "-t", "orders"]);
    clients::run(kcat, b"kcat\n").unwrap();
    use_ticket_cache(&kdc, at);

    wait_until_caught_up(&standby.bootstrap(), "m").unwrap();
    let copied = millrace(
        &standby.bootstrap(),
        "consume orders --from-beginning --max-messages 4 --timeout 60",
    );
    assert_eq!(copied.unwrap(), "cli\njava\nkcat\ncache\n");
    for user in ["cli", "java", "kcat", "kafka", "mirror-standby"] {
        let filter = format!("--kind authentication --operation GSSAPI --principal {user}");
        wait_for_event(&cluster, &filter);
    }
    let detail =
        &wait_for_event(&cluster, "--kind authentication --principal mirror-standby")["status_detail"];
    assert!(detail.to_string().contains("Mirror/standby@"), "{detail}");
}

/// Uses the tickets that kcat has left. They come before a keytab.
fn use_ticket_cache(kdc: &Kdc, at: &str) {
    let jaas = "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true";
    clients::run(
        cli(kdc, at, ("kcat", &format!("{jaas};")), "produce orders"),
        b"cache\n",
    )
    .unwrap();
    let both = format!("{jaas} useKeyTab=true keyTab=\"/absent.keytab\";");
    clients::run(cli(kdc, at, ("kcat", &both), "topic list"), &[]).unwrap();
    let not_cached = kdc
        .jaas("cli")
        .replace("required", "required useTicketCache=true");
    clients::run(
        cli(
            kdc,
            at,
            ("cli", &format!("sasl.jaas.config={not_cached}")),
            "topic list",
        ),
        &[],
    )
    .unwrap();
}

fn read_frame(stream: &mut TcpStream) -> Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = length.to_vec();
    stream
        .take(u32::from_be_bytes(length).into())
        .read_to_end(&mut frame)?;
    Ok(frame)
}

/// Relays the CLI's requests to the broker up to its ticket, which is returned instead.
fn intercept_ticket(kdc: &Kdc, cluster: &Cluster, user: &str) -> Result<SaslAuthenticateRequest> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let command = cli(kdc, &listener.local_addr()?.to_string(), (user, ""), "topic list");
    let _client = Process::start(command, kdc.path("client.log").as_ref())?;
    let (mut client, _) = listener.accept()?;
    let mut server = TcpStream::connect(&addresses(cluster)[0])?;
    loop {
        let frame = read_frame(&mut client)?;
        let mut body = Reader::new(frame[4..].to_vec().into());
        let header = RequestHeader::decode(&mut body)?;
        if header.api_key == ApiKey::SaslAuthenticate {
            return Ok(SaslAuthenticateRequest::decode(header.api_version, &mut body)?);
        }
        server.write_all(&frame)?;
        client.write_all(&read_frame(&mut server)?)?;
    }
}

fn present(cluster: &Cluster, ticket: &SaslAuthenticateRequest) -> Result<()> {
    let mut connection = Connection::open(&addresses(cluster)[0])?;
    connection.call(
        1,
        &SaslHandshakeRequest {
            mechanism: "GSSAPI".to_owned(),
        },
    )?;
    let response = connection.call(2, ticket)?;
    ensure!(!response.error_code.is_error(), "{:?}", response.error_message);
    Ok(())
}

#[track_caller]
fn assert_fails<T: std::fmt::Debug>(result: Result<T>, cause: &str) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains(cause), "{error}");
}

#[test]
fn replayed_expired_and_stale_tickets_are_rejected() {
    needs!(Kerberos);
    let kdc = Kdc::start().unwrap();
    kdc.add_principal("ann", "1h").unwrap();
    kdc.add_principal("brief", "4s").unwrap();
    let mut cluster = kdc.secure(brokers(1)).start().unwrap();
    let [used, stale] = ["ann"; 2].map(|user| intercept_ticket(&kdc, &cluster, user).unwrap());
    let expiring = wait::until("a ticket within its lifetime", TIMEOUT, || {
        intercept_ticket(&kdc, &cluster, "brief")
    })
    .unwrap();

    present(&cluster, &used).unwrap();
    assert_fails(present(&cluster, &used), "replay");
    cluster.restart(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();
    assert_fails(present(&cluster, &used), "replay");
    for length in [0, 1, 20, used.auth_bytes.len() - 1] {
        assert_fails(
            present(
                &cluster,
                &SaslAuthenticateRequest {
                    auth_bytes: used.auth_bytes.slice(..length),
                },
            ),
            "Authentication failed",
        );
    }

    kdc.set_clock_skew(1).unwrap();
    // Presenting a ticket too early would turn the next attempt into a replay.
    wait::sleep(Duration::from_secs(7));
    assert_fails(present(&cluster, &expiring), "the ticket has expired");
    assert_fails(present(&cluster, &stale), "the clock skew is too great");
}

#[test]
fn errors_name_a_wrong_service_name_an_outdated_keytab_and_a_missing_rule() {
    needs!(Kerberos);
    let kdc = Kdc::start().unwrap();
    for principal in ["ann", "http/localhost"] {
        kdc.add_principal(principal, "1h").unwrap();
    }
    let cluster = kdc
        .secure(brokers(1))
        .set("sasl.kerberos.principal.to.local.rules", "RULE:[1:$1]")
        .start()
        .unwrap();
    let list = |user, extra| {
        clients::run(
            cli(&kdc, &addresses(&cluster)[0], (user, extra), "topic list"),
            &[],
        )
    };

    list("ann", "").unwrap();
    assert_fails(
        list("ann", "sasl.kerberos.service.name=unknown"),
        "sasl.kerberos.service.name",
    );
    assert_fails(
        list("ann", "sasl.kerberos.service.name=http"),
        "sasl.kerberos.service.name",
    );
    assert_fails(list("http/localhost", ""), "principal.to.local.rules");
    assert_fails(list("nobody", ""), "cannot read the keytab");
    for principal in [SERVICE, "ann"] {
        kdc.admin(&["cpw", "-randkey", principal]).unwrap();
        assert_fails(list("ann", ""), "a keytab is outdated");
        kdc.rotate_key(principal).unwrap();
        list("ann", "").unwrap();
    }

    std::fs::rename(kdc.keytab("ann"), kdc.keytab(SERVICE)).unwrap();
    let check = format!(
        "config check {}",
        cluster.config_path(broker(1)).unwrap().display()
    );
    assert_fails(
        clients::run(kdc.configure(millrace_command("", &check).unwrap()), &[]),
        "keytab must have the principal",
    );
}
