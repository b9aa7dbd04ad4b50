//! An MIT Kerberos KDC on loopback, with a realm that exists only in a temporary directory.

use std::fs;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use tempfile::TempDir;

use super::declared::Tool;
use crate::cluster::{ClusterBuilder, Role, ports};
use crate::process::Process;
use crate::{clients, wait};

/// The principal of all nodes.
pub const SERVICE: &str = "kafka/localhost";
/// The realm of all principals.
pub const REALM: &str = "MILLRACE.TEST";

/// A running KDC.
pub struct Kdc {
    process: Option<Process>,
    port: u16,
    dir: TempDir,
}

impl Kdc {
    /// Starts a KDC that knows [`SERVICE`].
    pub fn start() -> Result<Kdc> {
        Tool::Kerberos.assert_declared();
        let mut kdc = Kdc {
            process: None,
            port: ports::free()?,
            dir: tempfile::tempdir()?,
        };
        kdc.set_clock_skew(300)?;
        let address = format!("127.0.0.1:{}", kdc.port);
        let profile = format!(
            "[realms]\n{REALM} = {{\nkdc_listen = {address}\nkdc_tcp_listen = {address}\ndatabase_name = {}\nkey_stash_file = {}\n\
             max_renewable_life = 1d\n}}\n[logging]\nkdc = STDERR\n",
            kdc.path("database"),
            kdc.path("stash")
        );
        fs::write(kdc.path("kdc.conf"), profile)?;
        kdc.run("/usr/sbin/kdb5_util", &["create", "-s", "-P", "master"])?;
        kdc.add_principal(SERVICE, "1d")?;
        let mut server = kdc.configure(Command::new("/usr/sbin/krb5kdc"));
        server.arg("-n");
        kdc.process = Some(Process::start(server, kdc.path("kdc.log").as_ref())?);
        wait::until("the KDC", Duration::from_secs(30), || {
            Ok(TcpStream::connect(&address)?)
        })?;
        Ok(kdc)
    }

    /// Writes krb5.conf, which running nodes read again. No KDC is ever looked up in DNS.
    pub fn set_clock_skew(&self, seconds: u32) -> Result<()> {
        let text = format!(
            "[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_lookup_realm = false\nudp_preference_limit = 1\n\
             clockskew = {seconds}\n[realms]\n{REALM} = {{\nkdc = 127.0.0.1:{}\n}}\n",
            self.port
        );
        fs::write(self.path("next.conf"), text)?;
        Ok(fs::rename(self.path("next.conf"), self.path("krb5.conf"))?)
    }

    /// Returns the path of a file in the KDC's directory.
    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    /// Returns the path of a principal's keytab.
    pub fn keytab(&self, principal: &str) -> String {
        self.path(&format!("{}.keytab", principal.replace('/', "-")))
    }

    /// Adds a principal with a keytab and a maximum lifetime of tickets, such as `20s`.
    pub fn add_principal(&self, principal: &str, lifetime: &str) -> Result<()> {
        self.admin(&["addprinc", "-randkey", "-maxlife", lifetime, principal])?;
        self.rotate_key(principal)
    }

    /// Gives a principal a new key, and adds that to its keytab.
    pub fn rotate_key(&self, principal: &str) -> Result<()> {
        self.admin(&["ktadd", "-k", &self.keytab(principal), principal])
    }

    /// Removes all keys but the newest from a keytab.
    pub fn remove_old_keys(&self, principal: &str) -> Result<()> {
        self.admin(&["ktremove", "-k", &self.keytab(principal), principal, "old"])
    }

    /// Runs a command of `kadmin`.
    pub fn admin(&self, arguments: &[&str]) -> Result<()> {
        self.run("/usr/sbin/kadmin.local", arguments)
    }

    /// Runs a Kerberos tool.
    pub fn run(&self, program: &str, arguments: &[&str]) -> Result<()> {
        let mut command = self.configure(Command::new(program));
        command.args(arguments);
        clients::run(command, &[]).map(drop)
    }

    fn environment(&self) -> [(&'static str, String); 5] {
        [
            ("KRB5_CONFIG", self.path("krb5.conf")),
            ("KRB5_KDC_PROFILE", self.path("kdc.conf")),
            ("KRB5CCNAME", self.path("tickets")),
            ("KRB5RCACHEDIR", self.path("")),
            (
                "JDK_JAVA_OPTIONS",
                format!("-Djava.security.krb5.conf={}", self.path("krb5.conf")),
            ),
        ]
    }

    /// Makes a program use this KDC.
    pub fn configure(&self, mut command: Command) -> Command {
        command.envs(self.environment());
        command
    }

    /// Gives the brokers a listener with GSSAPI, which is Kafka's default mechanism.
    pub fn secure(&self, mut builder: ClusterBuilder) -> ClusterBuilder {
        for (name, value) in self.environment() {
            builder =
                builder
                    .environment(Role::Broker, name, &value)
                    .environment(Role::Controller, name, &value);
        }
        builder.sasl_plaintext().set(
            "listener.name.sasl_plaintext.gssapi.sasl.jaas.config",
            self.jaas(SERVICE),
        )
    }

    /// Returns `sasl.jaas.config` for a principal's keytab.
    pub fn jaas(&self, principal: &str) -> String {
        let module = "com.sun.security.auth.module.Krb5LoginModule";
        format!(
            "{module} required useKeyTab=true storeKey=true keyTab=\"{}\" principal=\"{principal}@{REALM}\";",
            self.keytab(principal)
        )
    }

    /// Writes the properties of a client with further lines, and returns their path.
    pub fn client_file(&self, principal: &str, extra: &str) -> Result<String> {
        let path = format!("{}.properties", self.keytab(principal));
        let jaas = self.jaas(principal);
        fs::write(
            &path,
            format!(
                "security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\nsasl.jaas.config={jaas}\n{extra}\n"
            ),
        )?;
        Ok(path)
    }

    /// Returns kcat with a principal's keytab.
    pub fn kcat(&self, bootstrap: &str, principal: &str) -> Command {
        let mut command = self.configure(Command::new("kcat"));
        // Cargo would make it load the librdkafka of these tests, which is built without GSSAPI.
        command.env_remove("LD_LIBRARY_PATH");
        command.args([
            "-b",
            bootstrap,
            "-Xsecurity.protocol=sasl_plaintext",
            "-Xsasl.mechanism=GSSAPI",
        ]);
        command.arg(format!("-Xsasl.kerberos.keytab={}", self.keytab(principal)));
        command.arg(format!("-Xsasl.kerberos.principal={principal}"));
        command
    }
}
