//! Fuzz targets for Ceph-encoded values from the store and from messages.

use mon_cephx::ticket::{AuthTicket, TicketBlob, TicketCaps, TicketInfo};
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::auth::{EntityAuth, ExpiringKey, RotatingSecrets};
use mon_types::caps::MonCap;
use mon_types::command_desc::CommandTable;
use mon_types::compat_set::CompatSet;
use mon_types::connection_tracker::{ConnectionReport, ConnectionTracker};
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::{Decode, Encode};
use mon_types::entity::{EntityInstanceName, EntityName};
use mon_types::feature_map::FeatureMap;
use mon_types::features::MonFeatures;
use mon_types::health::{HealthCheckMap, HealthMutes, QuorumChecks};
use mon_types::key_server::{AuthFull, AuthIncremental, KeyServerData, Rotating};
use mon_types::kv::Transaction;
use mon_types::kv_delta::KvDelta;
use mon_types::log::{LogEntry, LogIncremental, LogSummary};
use mon_types::metadata::LastMetadata;
use mon_types::mgrmap::MgrMap;
use mon_types::mgrstat::MgrStat;
use mon_types::monmap::MonMap;
use mon_types::nvmeof::GatewayMap;
use mon_wire::auth::{AuthBadMethod, AuthDone, AuthRequest, Hello};
use mon_wire::ident::{ClientIdent, Reconnect, ServerIdent};

/// Decodes the input and, on success, checks that the value survives a round trip.
pub(crate) fn check_round_trip<T: Encode + Decode>(input: &[u8]) {
    let Ok(value) = T::from_bytes(input) else { return };
    let again = value.to_bytes();
    let Ok(decoded) = T::from_bytes(&again) else { panic!("an encoded value must decode: {again:?}") };
    assert_eq!(decoded.to_bytes(), again, "encoding is not stable");
}

pub(crate) fn monmap(input: &[u8]) {
    check_round_trip::<MonMap>(input);
}

pub(crate) fn transaction(input: &[u8]) {
    check_round_trip::<Transaction>(input);
}

/// Fuzzes store values. The first byte selects the type.
pub(crate) fn store_value(input: &[u8]) {
    let decoders = [
        check_round_trip::<CompatSet>,
        check_round_trip::<HealthCheckMap>,
        check_round_trip::<QuorumChecks>,
        check_round_trip::<HealthMutes>,
        check_round_trip::<LogEntry>,
        check_round_trip::<LogIncremental>,
        check_round_trip::<LogSummary>,
        check_round_trip::<KvDelta>,
        check_round_trip::<FeatureMap>,
        check_round_trip::<ConnectionTracker>,
        check_round_trip::<ConnectionReport>,
        check_round_trip::<LastMetadata>,
        check_round_trip::<CommandTable>,
        check_round_trip::<MonFeatures>,
        check_round_trip::<EntityAddr>,
        check_round_trip::<AddrVec>,
        check_round_trip::<EntityName>,
        check_round_trip::<EntityInstanceName>,
        check_round_trip::<MonCap>,
        check_round_trip::<MgrMap>,
        check_round_trip::<MgrStat>,
        check_round_trip::<GatewayMap>,
    ];
    run_selected_decoder(&decoders, input);
}

/// Fuzzes keys, tickets and handshake frames. The first byte selects the type.
pub(crate) fn auth_value(input: &[u8]) {
    let decoders = [
        check_round_trip::<AuthIncremental>,
        check_round_trip::<KeyServerData>,
        check_round_trip::<AuthFull>,
        check_round_trip::<Rotating>,
        check_round_trip::<RotatingSecrets>,
        check_round_trip::<ExpiringKey>,
        check_round_trip::<EntityAuth>,
        check_round_trip::<CryptoKey>,
        check_round_trip::<TicketBlob>,
        check_round_trip::<TicketInfo>,
        check_round_trip::<AuthTicket>,
        check_round_trip::<TicketCaps>,
        check_round_trip::<Hello>,
        check_round_trip::<AuthRequest>,
        check_round_trip::<AuthBadMethod>,
        check_round_trip::<AuthDone>,
        check_round_trip::<ClientIdent>,
        check_round_trip::<ServerIdent>,
        check_round_trip::<Reconnect>,
    ];
    run_selected_decoder(&decoders, input);
}

fn run_selected_decoder(decoders: &[fn(&[u8])], input: &[u8]) {
    if let Some((first, rest)) = input.split_first() {
        decoders[usize::from(*first) % decoders.len()](rest);
    }
}
