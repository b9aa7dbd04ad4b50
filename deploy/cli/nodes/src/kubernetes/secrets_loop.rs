//! The loop of `kubernetes secrets`, which keeps the Secrets and the cluster's passwords up to date.

use std::convert::Infallible;
use std::time::Duration;

use cli_io::terminal::eprint;
use host::{Clock as _, OsClock};

use super::api::KubeApi;
use super::passwords::{self, Passwords};
use super::secrets::{SecretsArgs, reconcile, reconcile_users};

/// A broker that moves to another worker node waits up to this long for a certificate with its new address.
const RECONCILE_INTERVAL: Duration = Duration::from_secs(5);

/// Runs until cancelled. The two loops are separate, so that an unreachable cluster delays no certificate.
pub async fn run(api: &impl KubeApi, args: &SecretsArgs) -> Infallible {
    let mut applied = Passwords::new();
    tokio::select! {
        never = repeat("Secrets", async || reconcile(api, args, OsClock::new().wall()).await) => never,
        never = repeat("users", async || update_users(api, args, &mut applied).await) => never,
    }
}

async fn update_users(api: &impl KubeApi, args: &SecretsArgs, applied: &mut Passwords) -> Result<(), String> {
    let (Some(brokers), Some(name)) = (&args.brokers, &args.broker_secret) else {
        return Ok(());
    };
    let tls_secret = api
        .get("secrets", name)
        .await?
        .ok_or_else(|| format!("waiting for the Secret {name}"))?;
    let (desired, mut errors) = reconcile_users(api, args, &tls_secret, OsClock::new().wall()).await;
    if let Err(error) = passwords::apply(brokers, &tls_secret, &desired, applied).await {
        errors.push(format!("cannot set the passwords yet: {error}"));
    }
    errors.is_empty().then_some(()).ok_or_else(|| errors.join("\n"))
}

/// Reports each error once and keeps retrying.
async fn repeat(what: &str, mut step: impl AsyncFnMut() -> Result<(), String>) -> Infallible {
    let mut before = Ok(());
    loop {
        let outcome = step().await;
        match &outcome {
            _ if outcome == before => {}
            Ok(()) => eprint(&format!("the {what} are up to date")),
            Err(reason) => eprint(reason),
        }
        before = outcome;
        tokio::time::sleep(RECONCILE_INTERVAL).await;
    }
}
