//! Checks whether any controller address accepts connections.
//!
//! This module must not treat an unresponsive controller as absent. It may be busy, or about to become active.

use std::collections::BTreeSet;

use broker_core::lifecycle::ProbeOutcome;
use config::split_host_port;
use futures::future::select_ok;
use net::dial;

use super::{CHANNEL_TIMEOUTS, ControllerClient};

impl ControllerClient {
    /// Connects to all known addresses concurrently, except those of foreign controllers.
    pub async fn probe(&self) -> ProbeOutcome {
        let mut addresses: BTreeSet<String> = self.configured.iter().cloned().collect();
        addresses.extend(self.state.lock().addresses.values().cloned());
        addresses.extend(self.state.lock().discovered.iter().cloned());
        addresses.retain(|address| !self.state.lock().foreign.contains_key(address));
        if addresses.is_empty() {
            return ProbeOutcome::Unreachable;
        }
        let dials = addresses.into_iter().map(|address| {
            Box::pin(async move {
                let (host, port) = split_host_port(&address).ok_or(())?;
                let dialled = dial(host, port, CHANNEL_TIMEOUTS.connect).await;
                dialled.map(drop).map_err(drop)
            })
        });
        match select_ok(dials).await {
            Ok(_) => ProbeOutcome::Reachable,
            Err(()) => ProbeOutcome::Unreachable,
        }
    }
}

#[cfg(test)]
mod tests {
    use config::ControllerAddress;
    use tokio::net::TcpSocket;

    use super::*;

    #[tokio::test]
    async fn one_listening_controller_is_reachable_even_if_unresponsive() {
        // Keep the port bound so that no other process listens on it.
        let bound = || {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
            socket
        };
        let stopped = bound();
        let hangs = bound();
        let address = |socket: &TcpSocket| ControllerAddress {
            id: None,
            host: "127.0.0.1".into(),
            port: socket.local_addr().unwrap().port(),
        };
        let controllers = ControllerClient::new(&[address(&stopped), address(&hangs)], None);
        assert_eq!(controllers.probe().await, ProbeOutcome::Unreachable);
        let _listener = hangs.listen(1).unwrap();
        assert_eq!(controllers.probe().await, ProbeOutcome::Reachable);
    }
}
