//! A member's addresses in Ceph's notation.

use crate::MSGR1_PORT;

/// Returns the msgr1 address for a msgr2 address, both as `IP:PORT`.
pub fn msgr1_address(address: &str) -> String {
    format!("{}:{MSGR1_PORT}", address.rsplit_once(':').map_or(address, |(ip, _)| ip))
}

/// Formats an address vector: `[v2:IP:PORT]` or `[v2:IP:PORT,v1:IP:6789]`.
pub fn addrvec(address: &str, msgr1: bool) -> String {
    if msgr1 { format!("[v2:{address},v1:{}]", msgr1_address(address)) } else { format!("[v2:{address}]") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_families() {
        assert_eq!(addrvec("10.0.0.1:3300", false), "[v2:10.0.0.1:3300]");
        assert_eq!(addrvec("10.0.0.1:4000", true), "[v2:10.0.0.1:4000,v1:10.0.0.1:6789]");
        assert_eq!(addrvec("[fd00::1]:3300", true), "[v2:[fd00::1]:3300,v1:[fd00::1]:6789]");
    }
}
