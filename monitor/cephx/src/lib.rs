//! cephx authentication of clients, daemons and monitors.
//!
//! The crate uses no clock and no sockets: the caller passes in bytes, keys, the wall time and randomness. The
//! frames around the payloads belong to msgr2 (`mon-wire`).
//!
//! Key material is held in types that are zeroed on drop and omit it from `Debug` output. Secrets are compared in
//! constant time.

mod aes128;
mod aes256k;
pub mod authorizer;
pub mod client;
#[cfg(test)]
mod golden_test;
mod grant;
#[cfg(test)]
mod handshake_test;
pub mod methods;
pub mod msgr1;
mod proof;
pub mod protocol;
pub mod rejection;
pub mod rotating;
pub mod seal;
pub mod server;
pub mod session;
#[cfg(test)]
mod session_test;
#[cfg(test)]
mod testing;
pub mod ticket;
pub mod view;
