//! Option values that would lock out all clients.
//!
//! Clients read their options from the database before they log in, so a value that prevents connecting could not
//! be reverted. ceph-mon accepts all of these. They were found by setting every messenger, authentication and
//! client library option to its extremes, and then requesting the status.

use crate::database::PREFIX;
use crate::module::Schema;
use crate::spec::OptionSpec;
use crate::target::option_name;

/// Returns why `config-key set KEY VALUE` must be rejected, if it would write such a value into the config
/// database.
#[must_use]
pub fn locks_out(options: &Schema, key: &str, value: &str) -> Option<String> {
    let (who, name) =
        key.strip_prefix(PREFIX)?.rsplit_once('/').unwrap_or_else(|| ("global", &key[PREFIX.len()..]));
    reason(who, &options.find(&option_name(name))?, value)
}

/// Returns why a value for `who` would lock out the administrator, and what to use instead. A value for other clients or
/// daemons can be reverted.
pub(crate) fn reason(who: &str, option: &OptionSpec<'_>, value: &str) -> Option<String> {
    let is_other = |part: &str| match part.split_once('.') {
        Some(("client", id)) => id != "admin",
        _ => matches!(part.split('.').next(), Some("osd" | "mds" | "mgr")),
    };
    if who.split('/').any(is_other) {
        return None;
    }
    let (word, instead) = bad_word(option.name, value)?;
    Some(format!("'{word}' in {} would keep everybody from connecting: use {instead}", option.name))
}

fn bad_word<'a>(option: &str, value: &'a str) -> Option<(&'a str, &'static str)> {
    let words = || value.split([' ', '\t', ',', ';', '=']).filter(|word| !word.is_empty());
    let unless = |is_good: bool, instead| (!is_good).then_some((value, instead));
    let (known, instead): (&[&str], _) = match option {
        "ms_client_mode"
        | "ms_cluster_mode"
        | "ms_service_mode"
        | "ms_mon_client_mode"
        | "ms_mon_cluster_mode"
        | "ms_mon_service_mode" => (&["crc", "secure"], "crc, secure or both"),
        // An empty value defers to the other three auth options.
        "auth_supported" if words().next().is_none() => return None,
        "auth_supported" | "auth_client_required" if !words().any(|word| word == "cephx") => {
            return Some((value, "cephx"));
        }
        "auth_supported" | "auth_client_required" | "auth_service_required" | "auth_cluster_required" => {
            (&["cephx", "none", "gss"], "cephx")
        }
        // Monitors are reached by TCP. `ms_cluster_type` only affects traffic between OSDs.
        "ms_public_type" if value.is_empty() => return None,
        "ms_type" | "ms_public_type" => {
            return unless(matches!(value, "async" | "async+posix"), "async+posix");
        }
        "ms_blackhole_mon" => return unless(matches!(value, "false" | "0"), "false"),
        "ms_connection_idle_timeout" => {
            return unless(value.parse() != Ok(0.0), "more than 0");
        }
        "ms_inject_socket_failures" => return unless(value != "1", "0"),
        _ => return None,
    };
    let bad = if words().next().is_none() { Some(value) } else { words().find(|word| !known.contains(word)) };
    bad.map(|word| (word, instead))
}

#[cfg(test)]
mod tests {
    use mon_types::release::Release;

    use super::*;

    #[test]
    fn lockout_values_are_detected_in_the_sections_that_the_administrator_needs() {
        let options = Schema::new(Release::Reef);
        for (name, value, is_bad) in [
            ("auth_client_required", "none", true),
            ("auth client required", "none", true),
            ("auth_client_required", "cephx,none", false),
            ("auth_supported", "", false),
            ("ms_mon_client_mode", "junk", true),
            ("ms_mon_client_mode", "", true),
            ("ms_type", "async+rdma", true),
            ("ms_type", "async+posix", false),
            ("ms_public_type", "", false),
            ("ms_cluster_type", "async+rdma", false),
            ("ms_blackhole_mon", "true", true),
            ("ms_connection_idle_timeout", "0", true),
            ("ms_connection_idle_timeout", "900", false),
            ("osd_memory_target", "0", false),
        ] {
            for section in ["global", "client.admin", "client/host:a"] {
                let reason = locks_out(&options, &format!("config/{section}/{name}"), value);
                assert_eq!(reason.is_some(), is_bad, "{section} {name} = {value}: {reason:?}");
            }
            for section in ["osd", "mds.a", "mgr/host:a", "client.rgw"] {
                assert_eq!(locks_out(&options, &format!("config/{section}/{name}"), value), None);
            }
            assert_eq!(locks_out(&options, name, value), None, "not a config database key");
        }
    }
}
