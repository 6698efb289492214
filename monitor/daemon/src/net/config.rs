//! Network configuration.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_cephx::methods::RequiredMethods;
use mon_types::addr::AddrVec;
use mon_types::entity::EntityName;
use mon_types::features::Features;
use mon_types::release::Release;
use mon_wire::Limits;
use mon_wire::auth::Mode;

/// Settings of the network.
#[derive(Debug, Clone)]
pub(crate) struct NetConfig {
    /// This monitor's addresses, as in the monmap.
    pub addrs: AddrVec,
    /// Bind addresses for msgr2, usually those in `addrs`. Other monitors connect to the first.
    pub bind: Vec<SocketAddr>,
    /// Bind addresses for msgr1.
    pub legacy: Vec<SocketAddr>,
    /// How long to retry the first bind address.
    pub bind_timeout: Duration,
    /// The authentication methods that peers may use.
    pub methods: RequiredMethods,
    /// The name sent to other monitors if monitors do not authenticate each other. `None` if they use cephx.
    pub auth_none_name: Option<EntityName>,
    /// The advertised wire features.
    pub features: Features,
    /// The release whose commands the core knows.
    pub release: Release,
    /// Modes between monitors and with managers, in order of preference (`ms_mon_cluster_mode`).
    pub cluster_modes: Vec<Mode>,
    /// Modes that clients and other daemons may choose from (`ms_mon_service_mode`).
    pub client_modes: Vec<Mode>,
    /// Limits of client sessions, and of connections whose kind is not yet known.
    pub client_limits: Arc<Limits>,
    /// Maximum bytes buffered for all clients together.
    pub client_bytes_max: usize,
    /// Limits of sessions with monitors.
    pub peer_limits: Arc<Limits>,
}

impl NetConfig {
    /// Uses ceph-mon's defaults: secure is preferred, and crc is allowed.
    pub(crate) fn new(addrs: AddrVec, bind: Vec<SocketAddr>, features: Features) -> Self {
        Self {
            addrs,
            bind,
            legacy: Vec::new(),
            bind_timeout: Duration::ZERO,
            methods: RequiredMethods::default(),
            auth_none_name: None,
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
