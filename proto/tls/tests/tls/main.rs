//! The crate as a node and its operator meet it: files made by the usual tools, and handshakes without a socket.

mod handshake_errors;
mod java;
mod pki;
mod reload;
mod stores;
mod trust;
