//! Proof of key possession, which the client and the server both compute from the two challenges.

use hmac::{Hmac, KeyInit, Mac};
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::Encode;
use sha2::Sha256;
use subtle::ConstantTimeEq;

use crate::aes128;
use crate::seal::{Cipher, SealError, cipher, encode_envelope};

/// The challenges of both sides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Challenges {
    /// The server's challenge; never 0.
    pub(crate) server: u64,
    /// The client's challenge.
    pub(crate) client: u64,
}

/// Computes `CephXAuthenticate.key`: the XOR of the complete little-endian words of a MAC over the challenges.
///
/// For AES-128 the MAC is the encrypted challenges with their length prefix. aes256k encryption is randomized, so
/// its MAC is HMAC-SHA256 with the raw key.
pub(crate) fn prove(key: &CryptoKey, challenges: Challenges) -> Result<u64, SealError> {
    let blob = (challenges.server, challenges.client);
    let mac = match cipher(key)? {
        Cipher::Aes128(key) => aes128::encrypt(key, &encode_envelope(&blob)).as_slice().to_bytes(),
        Cipher::Aes256k(key) => hmac_sha256(key, &blob.to_bytes()).to_vec().into(),
    };
    Ok(mac.chunks_exact(8).fold(0, |folded, chunk| {
        let mut word = [0; 8];
        word.copy_from_slice(chunk);
        folded ^ u64::from_le_bytes(word)
    }))
}

/// Checks a proof in constant time.
pub(crate) fn verify(key: &CryptoKey, challenges: Challenges, proof: u64) -> Result<bool, SealError> {
    Ok(prove(key, challenges)?.ct_eq(&proof).into())
}

/// Computes HMAC-SHA256, which aes256k proofs and msgr2 signatures use.
fn hmac_sha256(key: &[u8], message: &[u8]) -> [u8; 32] {
    #[expect(clippy::expect_used, reason = "HMAC takes keys of every length")]
    let mut mac = <Hmac<Sha256> as KeyInit>::new_from_slice(key).expect("any length");
    mac.update(message);
    mac.finalize().into_bytes().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::keys_of_both_types;

    #[test]
    fn a_proof_holds_for_its_key_and_challenges_only() {
        for (key, other) in keys_of_both_types() {
            let challenges = Challenges { server: 11, client: 22 };
            let proof = prove(&key, challenges).unwrap();
            assert_eq!(verify(&key, challenges, proof), Ok(true));
            assert_eq!(verify(&key, challenges, proof ^ 1), Ok(false));
            assert_eq!(verify(&key, Challenges { server: 22, client: 11 }, proof), Ok(false));
            assert_eq!(verify(&other, challenges, proof), Ok(false));
        }
    }
}
