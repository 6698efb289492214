//! The outgoing connection to a manager that has only a msgr1 address (`ProtocolV1::send_connect_message`).
//!
//! ```text
//! banner | own address               <->   banner | two addresses
//! connect | authorizer                ->
//!                                    <-    challenge
//! connect | authorizer with response  ->
//!                                    <-    ready | reply to the authorizer
//! ```

use std::net::SocketAddr;
use std::sync::Arc;

use mon_cephx::authorizer::unauthenticated_request;
use mon_cephx::msgr1::message_signature;
use mon_types::addr::EntityAddr;
use mon_types::encode::{Decode, Encode};
use mon_types::features::Features;
use mon_wire::auth::AuthMethod;
use mon_wire::msgr1::{
    BANNER, Connect, ConnectReply, Msgr1Error, Session, Signer, TAG_CHALLENGE, TAG_READY, TAG_SEQ,
};
use mon_wire::{ConnectionError, Identity, Limits};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::Shared;
use super::dial::mgr_authorizer;
use super::handshake::HandshakeError;
use super::socket::Socket;

/// Connects and authenticates, without a timeout.
pub(super) async fn dial_mgr(
    shared: &Shared,
    to: SocketAddr,
    identity: Identity,
    limits: Arc<Limits>,
) -> Result<(Session, Socket), HandshakeError> {
    let proof = mgr_authorizer(shared)?;
    let mut stream = TcpStream::connect(to).await?;
    let mut greeting = BANNER.to_vec();
    identity.addrs.0.first().copied().unwrap_or_default().encode_legacy(&mut greeting);
    stream.write_all(&greeting).await?;
    if !read(&mut stream, BANNER.len() + 2 * EntityAddr::LEGACY_LEN).await?.starts_with(BANNER) {
        return Err(ConnectionError::from(Msgr1Error::Banner).into());
    }
    let (method, mut authorizer) = match (&proof, &shared.config.auth_none_name) {
        (Some(proof), _) => (AuthMethod::CEPHX, proof.request(&mut rand::rng())?),
        (None, name) => (AuthMethod::NONE, name.as_ref().map(unauthenticated_request).unwrap_or_default()),
    };
    let reply = loop {
        // A manager's protocol number is 0.
        let connect = Connect {
            features: identity.features_supported,
            host_type: identity.kind as u32,
            global_seq: 1,
            authorizer_protocol: method.0,
            authorizer_len: authorizer.len() as u32,
            ..Connect::default()
        };
        stream.write_all(&[&connect.to_bytes()[..], &authorizer[..]].concat()).await?;
        let reply = ConnectReply::from_bytes(&read(&mut stream, ConnectReply::LEN).await?)
            .map_err(|error| ConnectionError::from(Msgr1Error::from(error)))?;
        if reply.authorizer_len as usize > limits.handshake_frame_bytes_max {
            return Err(ConnectionError::HandshakeTooLong(limits.handshake_frame_bytes_max).into());
        }
        let payload = read(&mut stream, reply.authorizer_len as usize).await?;
        match (reply.tag, &proof) {
            (TAG_CHALLENGE, Some(proof)) => {
                authorizer = proof.respond_to_challenge(&payload, &mut rand::rng())?
            }
            (TAG_READY | TAG_SEQ, _) => {
                proof.as_ref().map(|proof| proof.verify(&payload)).transpose()?;
                break reply;
            }
            (tag, _) => return Err(HandshakeError::RejectedByPeer(tag.into())),
        }
    };
    if reply.tag == TAG_SEQ {
        stream.read_u64_le().await?;
        stream.write_u64_le(0).await?;
    }
    let signer = proof.map(|proof| -> Box<Signer> {
        Box::new(move |summary| message_signature(proof.session_key(), summary).ok())
    });
    let features = Features(reply.features & identity.features_supported);
    let session = Session::connected(identity.into(), to, features, signer, limits, shared.clock.mono());
    Ok((session, Socket::new(stream)?))
}

async fn read(stream: &mut TcpStream, len: usize) -> std::io::Result<Vec<u8>> {
    let mut bytes = vec![0; len];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}
