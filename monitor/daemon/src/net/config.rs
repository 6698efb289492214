//! What the network needs to know before it starts.

use std::net::SocketAddr;
use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::entity::EntityName;
use mon_types::features::Features;
use mon_types::release::Release;
use mon_wire::Limits;
use mon_wire::auth::Mode;

/// Settings of the network.
#[derive(Debug, Clone)]
pub(crate) struct NetConfig {
    /// Our addresses as the monmap has them.
    pub addrs: AddrVec,
    /// Where to listen; usually the msgr2 address among `addrs`.
    pub bind: Vec<SocketAddr>,
    /// Where to listen for msgr1, if anywhere.
    pub legacy: Option<SocketAddr>,
    /// The name that we give to other monitors where none of them proves anything; none: they do, with cephx.
    pub unproven: Option<EntityName>,
    /// The wire features that we show.
    pub features: Features,
    /// The release whose commands the core knows.
    pub release: Release,
    /// Modes between monitors, best first (`ms_mon_cluster_mode`).
    pub cluster_modes: Vec<Mode>,
    /// Modes that clients and daemons may choose from (`ms_mon_client_mode`, `ms_mon_service_mode`).
    pub client_modes: Vec<Mode>,
    /// Limits of client sessions, and of connections whose kind is not yet known.
    pub client_limits: Arc<Limits>,
    /// Bytes that all clients together may make us keep.
    pub client_bytes_max: usize,
    /// Limits of sessions with monitors.
    pub peer_limits: Arc<Limits>,
}

impl NetConfig {
    /// Stock's defaults: secure is preferred, crc allowed.
    pub(crate) fn new(addrs: AddrVec, bind: Vec<SocketAddr>, features: Features) -> Self {
        Self {
            addrs,
            bind,
            legacy: None,
            unproven: None,
            features,
            release: Release::Tentacle,
            cluster_modes: vec![Mode::Secure, Mode::Crc],
            client_modes: vec![Mode::Secure, Mode::Crc],
            client_limits: Arc::new(Limits::client()),
            client_bytes_max: 256 << 20,
            peer_limits: Arc::new(Limits::peer()),
        }
    }
}
