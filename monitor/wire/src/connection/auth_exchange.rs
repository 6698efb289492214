//! The application's calls in the authentication exchange.

use bytes::Bytes;

#[cfg(doc)]
use super::Event;
use super::{Connection, Phase, Side};
use crate::auth::{AuthBadMethod, AuthDone, AuthMethod, AuthRequest, Mode};
use crate::connection::ConnectionError;
use crate::crypto::{self, CipherPair, Secret};
use crate::tag::Tag;

impl Connection {
    /// Connector, after [`Event::Hello`] or [`Event::AuthBadMethod`]: requests a method, and offers `modes` in
    /// order of preference.
    ///
    /// # Errors
    /// Fails if called in the wrong state.
    pub fn auth_request(
        &mut self,
        method: AuthMethod,
        modes: &[Mode],
        payload: Bytes,
    ) -> Result<(), ConnectionError> {
        self.advance_phase(Side::Connector, Phase::Auth)?;
        self.modes_offered = modes.iter().map(|&mode| mode as u32).collect();
        let preferred_modes = self.modes_offered.clone();
        self.write(Tag::AuthRequest, &AuthRequest { method, preferred_modes, payload })
    }

    /// Connector, after [`Event::AuthReplyMore`]: sends the method's next payload.
    ///
    /// # Errors
    /// Fails if called in the wrong state.
    pub fn auth_request_more(&mut self, payload: &[u8]) -> Result<(), ConnectionError> {
        self.advance_phase(Side::Connector, Phase::Auth)?;
        self.write(Tag::AuthRequestMore, &payload)
    }

    /// Connector, after [`Event::AuthDone`] has authenticated the acceptor: installs the keys that the method
    /// negotiated. `AUTH_NONE` has no keys, and CRC mode has no connection secret.
    ///
    /// # Errors
    /// Fails if called in the wrong state, or if secure mode cannot use the secret.
    pub fn auth_complete(
        &mut self,
        session_key: &Secret,
        connection_secret: &Secret,
    ) -> Result<(), ConnectionError> {
        self.advance_phase(Side::Connector, Phase::Signature)?;
        self.begin_mode(session_key, connection_secret)
    }

    /// Acceptor: sends the method's next payload and waits for another request.
    ///
    /// # Errors
    /// Fails if called in the wrong state.
    pub fn auth_reply_more(&mut self, payload: &[u8]) -> Result<(), ConnectionError> {
        self.advance_phase(Side::Acceptor, Phase::Auth)?;
        self.write(Tag::AuthReplyMore, &payload)
    }

    /// Acceptor: rejects the request. The connector may send another.
    ///
    /// # Errors
    /// Fails if called in the wrong state.
    pub fn auth_bad_method(&mut self, refusal: &AuthBadMethod) -> Result<(), ConnectionError> {
        self.advance_phase(Side::Acceptor, Phase::Auth)?;
        self.first_request_seen = false;
        self.write(Tag::AuthBadMethod, refusal)
    }

    /// Acceptor: accepts the request, with the method's final payload and the negotiated keys.
    ///
    /// # Errors
    /// Fails if called in the wrong state, or if secure mode cannot use the secret.
    pub fn auth_done(
        &mut self,
        global_id: u64,
        mode: Mode,
        payload: Bytes,
        session_key: &Secret,
        connection_secret: &Secret,
    ) -> Result<(), ConnectionError> {
        self.advance_phase(Side::Acceptor, Phase::Signature)?;
        self.global_id = global_id;
        self.mode = Some(mode);
        self.write(Tag::AuthDone, &AuthDone { global_id, mode: mode as u32, payload })?;
        self.begin_mode(session_key, connection_secret)
    }

    fn advance_phase(&mut self, side: Side, next: Phase) -> Result<(), ConnectionError> {
        if self.phase != Phase::Application || self.side != side {
            return Err(ConnectionError::OutOfTurn);
        }
        self.phase = next;
        Ok(())
    }

    /// Closes the transcript, switches to the negotiated mode and sends the signature.
    fn begin_mode(
        &mut self,
        session_key: &Secret,
        connection_secret: &Secret,
    ) -> Result<(), ConnectionError> {
        let transcript = self.transcript.take().unwrap_or_default();
        if self.mode == Some(Mode::Secure) {
            let ciphers = CipherPair::new(connection_secret, self.side == Side::Connector)?;
            self.reader.enable_encryption(ciphers.rx);
            self.writer.enable_encryption(ciphers.tx);
        }
        self.expected_signature = crypto::signature(session_key, &transcript.sent);
        let signature_to_send = crypto::signature(session_key, &transcript.received);
        Ok(self.writer.write(Tag::AuthSignature, [&signature_to_send, &[], &[], &[]], &mut self.out)?)
    }
}
