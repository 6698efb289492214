//! Parsers for option values. Their errors list the valid values.

use mon_types::crypto_key::CryptoKind;
use mon_types::monmap::CipherPolicy;
use mon_wire::auth::Mode;

use mon_cephx::methods::AuthMethods;

pub(super) fn split_list(text: Option<String>) -> Vec<String> {
    let text = text.unwrap_or_default();
    text.split([',', ';', ' ', '\t']).filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

pub(super) fn parse_pairs(text: &str) -> Result<Vec<(String, String)>, &'static str> {
    let pair = |part: String| match part.split_once('=') {
        Some((key, value)) if !key.is_empty() && !value.is_empty() => Ok((key.to_owned(), value.to_owned())),
        Some(_) | None => Err("use TYPE=NAME pairs, such as datacenter=a rack=b"),
    };
    split_list(Some(text.into())).into_iter().map(pair).collect()
}

pub(super) fn parse_auth_method(text: &str) -> Result<AuthMethods, &'static str> {
    let listed = split_list(Some(text.into()));
    if listed.is_empty() || listed.iter().any(|method| !matches!(method.as_str(), "cephx" | "none")) {
        return Err("use cephx, none or both");
    }
    let has = |method: &str| listed.iter().any(|listed| listed == method);
    Ok(AuthMethods { cephx: has("cephx"), none: has("none") })
}

pub(super) fn parse_modes(text: &str) -> Result<Vec<Mode>, &'static str> {
    let mode = |word: String| match word.as_str() {
        "secure" => Ok(Mode::Secure),
        "crc" => Ok(Mode::Crc),
        _ => Err("use secure, crc or both"),
    };
    let modes: Vec<Mode> = split_list(Some(text.into())).into_iter().map(mode).collect::<Result<_, _>>()?;
    if modes.is_empty() { Err("use secure, crc or both") } else { Ok(modes) }
}

pub(super) fn parse_ciphers(text: &str) -> Result<Vec<CryptoKind>, String> {
    let ciphers = split_list(Some(text.into()));
    ciphers.iter().map(|word| word.parse::<CryptoKind>().map_err(|error| error.to_string())).collect()
}

pub(super) fn parse_cipher_policy(text: &str) -> Result<CipherPolicy, &'static str> {
    match text {
        "compatible" => Ok(CipherPolicy::compatible()),
        "strict" => Ok(CipherPolicy::strict()),
        _ => Err("use compatible or strict"),
    }
}
