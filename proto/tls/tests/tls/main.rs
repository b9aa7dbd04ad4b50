//! The crate as a node and its operator meet it: files made by the usual tools, and handshakes without a socket.

mod java;
mod pki;
mod reasons;
mod reload;
mod stores;
mod trust;
