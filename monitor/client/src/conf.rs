//! The `ceph.conf` options that a client needs.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use mon_options::hosts;
use mon_types::addr::{AddrType, EntityAddr, PORT_LEGACY, PORT_MSGR2};
use mon_types::entity::EntityName;

use crate::ceph_conf::CephConf;
use crate::dns;

/// The options that apply to one entity. Its name's section overrides its type's, which overrides `global`.
#[derive(Debug, Default)]
pub(crate) struct Conf {
    options: BTreeMap<String, String>,
    /// The `mon_addr` values of the `[mon.*]` sections.
    mon_addrs: Vec<String>,
    /// The name of the file, which Ceph takes for that of the cluster.
    pub(crate) cluster: String,
}

impl Conf {
    pub(crate) fn for_entity(file: &CephConf, entity: &EntityName) -> Self {
        let sections = ["global".to_owned(), entity.kind.as_str().to_owned(), entity.to_string()];
        let settings = sections.iter().flat_map(|section| file.section(section));
        let mons = file.sections().filter(|section| section.starts_with("mon."));
        let mon_addr = |section| file.section(section).iter().rev().find(|setting| setting.key == "mon_addr");
        Self {
            cluster: "ceph".into(),
            options: settings.map(|setting| (setting.key.clone(), setting.value.clone())).collect(),
            mon_addrs: mons.filter_map(mon_addr).map(|setting| setting.value.clone()).collect(),
        }
    }

    /// Returns the monitor addresses from `mon_host`, or else from the `[mon.*]` sections, or else from DNS SRV.
    pub(crate) fn monitors(&self, entity: &EntityName) -> Result<Vec<SocketAddr>, String> {
        let set = |name| self.value(name, entity).filter(|listed| !listed.is_empty());
        let listed = match set("mon_host_override").or_else(|| set("mon_host")) {
            Some(listed) => listed,
            None if !self.mon_addrs.is_empty() => self.mon_addrs.join(","),
            None => {
                let srv_name = self.value("mon_dns_srv_name", entity);
                dns::srv_monitors(srv_name.as_deref().unwrap_or(dns::SRV_NAME_DEFAULT))?.join(",")
            }
        };
        match msgr2_sockets(&listed, &dns::resolve) {
            found if found.is_empty() && !listed.is_empty() => Err(format!(
                "no msgr2 address in '{listed}': correct mon_host or DNS. A monitor with only v1:IP:PORT needs \
                 `ceph mon set-addrs NAME [v2:IP:3300,v1:IP:PORT]`, and that address in mon_host"
            )),
            found => Ok(found),
        }
    }

    /// Returns the value of an option, with Ceph's metavariables expanded.
    pub(crate) fn value(&self, name: &str, entity: &EntityName) -> Option<String> {
        let value = self.options.get(name)?;
        let named = entity.to_string();
        Some(
            value
                .replace("$cluster", &self.cluster)
                .replace("$name", &named)
                .replace("$type", entity.kind.as_str())
                .replace("$id", &entity.id),
        )
    }
}

/// Returns the msgr2 addresses in a `mon_host` value, a comma-separated list of `10.0.0.1`, `10.0.0.1:3300`,
/// `v2:10.0.0.1:3300/0` or `[v2:10.0.0.1:3300,v1:10.0.0.1:6789]`. A monitor that is listed only with the legacy
/// port 6789 is tried at the default msgr2 port. Other legacy addresses and invalid entries are skipped, as are
/// host names, which would need a resolver.
#[must_use]
pub fn monitor_addresses(mon_host: &str) -> Vec<SocketAddr> {
    msgr2_sockets(mon_host, &|_| Vec::new())
}

fn msgr2_sockets(mon_host: &str, resolve: hosts::Resolver<'_>) -> Vec<SocketAddr> {
    let all = hosts::all_addrs(mon_host, resolve);
    let msgr2 = |addr: &EntityAddr| addr.socket.filter(|_| addr.kind == AddrType::Msgr2);
    let has_msgr2 = |ip| all.iter().filter_map(msgr2).any(|socket| socket.ip() == ip);
    let beside_legacy = |addr: &EntityAddr| {
        let legacy = addr.socket.filter(|socket| socket.port() == PORT_LEGACY && !has_msgr2(socket.ip()))?;
        Some(SocketAddr::new(legacy.ip(), PORT_MSGR2))
    };
    all.iter().filter_map(|addr| msgr2(addr).or_else(|| beside_legacy(addr))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(mon_host: &str) -> Vec<String> {
        monitor_addresses(mon_host).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn parses_all_mon_host_formats() {
        assert_eq!(addresses("10.0.0.1,10.0.0.2:3301"), ["10.0.0.1:3300", "10.0.0.2:3301"]);
        assert_eq!(
            addresses("[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] [v2:10.0.0.2:3300,v1:10.0.0.2:6789]"),
            ["10.0.0.1:3300", "10.0.0.2:3300"]
        );
        assert_eq!(addresses("[v2:[::1]:3300,v1:[::1]:6789],[fe80::1]"), ["[::1]:3300", "[fe80::1]:3300"]);
        assert_eq!(addresses("10.0.0.1:6789,v1:10.0.0.2:6789"), ["10.0.0.1:3300", "10.0.0.2:3300"]);
        assert_eq!(addresses("[v2:10.0.0.1:3301,v1:10.0.0.1:6789]"), ["10.0.0.1:3301"]);
        assert_eq!(addresses("v1:10.0.0.1:6790, ,nonsense"), Vec::<String>::new());
    }

    #[test]
    fn specific_sections_override_general_ones() {
        let text = "\
            [client.admin]\nkeyring = /tmp/$name.keyring # comment\n\
            [global]\nkeyring = general\nmon host = 10.0.0.1\n; comment\n\
            [client]\nkeyring = \"$cluster.$id\"\n[osd]\nkeyring = other\n";
        let admin: EntityName = "client.admin".parse().unwrap();
        let other: EntityName = "client.other".parse().unwrap();
        let mon: EntityName = "mon.a".parse().unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let file = CephConf::read(file.path()).unwrap();
        let keyring = |entity: &EntityName| Conf::for_entity(&file, entity).value("keyring", entity).unwrap();
        assert_eq!(keyring(&admin), "/tmp/client.admin.keyring");
        assert_eq!(keyring(&other), "ceph.other");
        assert_eq!(keyring(&mon), "general");
        assert_eq!(Conf::for_entity(&file, &mon).value("mon_host", &mon).unwrap(), "10.0.0.1");
        assert_eq!(Conf::for_entity(&file, &mon).monitors(&mon).unwrap(), ["10.0.0.1:3300".parse().unwrap()]);
    }

    #[test]
    fn monitors_are_found_in_their_sections_too() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "[mon.a]\nmon addr = 10.0.0.1:6789\n[mon.b]\nmon addr = 10.0.0.2:3301\n")
            .unwrap();
        let admin: EntityName = "client.admin".parse().unwrap();
        let found = Conf::for_entity(&CephConf::read(file.path()).unwrap(), &admin).monitors(&admin).unwrap();
        assert_eq!(found, ["10.0.0.1:3300".parse().unwrap(), "10.0.0.2:3301".parse().unwrap()]);
    }

    #[test]
    fn host_names_are_resolved() {
        let conf = Conf { options: [("mon_host".into(), "localhost:3301".into())].into(), ..Conf::default() };
        let found = conf.monitors(&"client.admin".parse().unwrap()).unwrap();
        assert!(found.contains(&"127.0.0.1:3301".parse().unwrap()), "{found:?}");
    }
}
