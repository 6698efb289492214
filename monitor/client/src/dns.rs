//! Finding monitors in DNS: by host name, and by SRV record (`MonMap::init_with_dns_srv`).

use std::net::{IpAddr, ToSocketAddrs};

use hickory_resolver::config::{ResolverConfig, ResolverOpts};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::RData;
use hickory_resolver::{Resolver, system_conf};

/// The default of `mon_dns_srv_name`.
pub const SRV_NAME_DEFAULT: &str = "ceph-mon";

/// Returns the IPs of a host name, from the system's resolver; none if the name does not resolve.
#[must_use]
pub fn resolve(host: &str) -> Vec<IpAddr> {
    (host, 0).to_socket_addrs().into_iter().flatten().map(|socket| socket.ip()).collect()
}

/// Returns the monitors in the SRV records of `mon_dns_srv_name`, each as `HOST:PORT`. The list is empty if there are
/// no records, or if the host has no domain to search.
///
/// # Errors
/// When DNS does not say whether there are records.
pub fn srv_monitors(srv_name: &str) -> Result<Vec<String>, String> {
    let (config, options) = parse_resolv_conf(&std::fs::read("/etc/resolv.conf").unwrap_or_default())?;
    look_up(srv_name, config, options)
}

/// Like libc, uses this host if the file names no server.
fn parse_resolv_conf(file: &[u8]) -> Result<(ResolverConfig, ResolverOpts), String> {
    system_conf::parse_resolv_conf(file)
        .or_else(|_| system_conf::parse_resolv_conf([file, b"\nnameserver 127.0.0.1\n"].concat()))
        .map_err(|error| format!("invalid /etc/resolv.conf: {error}"))
}

fn look_up(srv_name: &str, config: ResolverConfig, options: ResolverOpts) -> Result<Vec<String>, String> {
    let names = query_names(srv_name, &config);
    let all = async {
        let builder = Resolver::builder_with_config(config, TokioRuntimeProvider::default());
        let resolver = builder.with_options(options).build().map_err(|error| error.to_string())?;
        // The resolver's own search would report only the result of the last name.
        let mut result = Ok(Vec::new());
        for name in names {
            match resolver.srv_lookup(name.as_str()).await {
                Ok(found) => {
                    return Ok(found.answers().iter().filter_map(|record| target(&record.data)).collect());
                }
                Err(error) if error.is_no_records_found() => {}
                Err(error) => result = Err(format!("cannot look up the SRV records of {name}: {error}")),
            }
        }
        result
    };
    let run = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(|error| error.to_string())?.block_on(all)
    };
    // The caller's thread may be in a runtime already.
    std::thread::scope(|scope| scope.spawn(run).join()).map_err(|_| "the DNS resolver failed".to_owned())?
}

/// Returns the absolute names to query, in order.
fn query_names(srv_name: &str, config: &ResolverConfig) -> Vec<String> {
    let search = if config.search().is_empty() {
        config.domain().into_iter().collect()
    } else {
        Vec::from_iter(config.search())
    };
    let search = search.into_iter().filter(|domain| domain.num_labels() > 0).map(ToString::to_string);
    let (service, domains): (_, Vec<String>) = match srv_name.split_once('_') {
        Some((service, domain)) if domain.ends_with('.') => (service, vec![domain.into()]),
        Some((service, domain)) => (
            service,
            std::iter::once(domain.into()).chain(search.map(|rest| format!("{domain}.{rest}"))).collect(),
        ),
        None => (srv_name, search.collect()),
    };
    let name = |domain: &String| format!("_{service}._tcp.{}.", domain.trim_end_matches('.'));
    domains.iter().filter(|_| !service.is_empty()).map(name).collect()
}

fn target(data: &RData) -> Option<String> {
    let RData::SRV(srv) = data else { return None };
    // A target of "." means that the service is not offered.
    (!srv.target.is_root()).then(|| format!("{}:{}", srv.target.to_ascii().trim_end_matches('.'), srv.port))
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use hickory_resolver::config::NameServerConfig;
    use hickory_resolver::proto::op::{Message, ResponseCode};
    use hickory_resolver::proto::rr::Record;
    use hickory_resolver::proto::rr::rdata::SRV;

    use super::*;

    /// Serves two monitors in `lab.test`, and fails for `broken.test`. Returns the port.
    fn start_server() -> u16 {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        std::thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok((length, client)) = socket.recv_from(&mut buffer) {
                let query = Message::from_vec(&buffer[..length]).unwrap();
                let name = query.queries[0].name().clone();
                let mut reply = Message::response(query.metadata.id, query.metadata.op_code);
                reply.add_queries(query.queries);
                match name.to_ascii().as_str() {
                    "_ceph-mon._tcp.lab.test." => {
                        for (host, port) in [("a.lab.test.", 3300), ("b.lab.test.", 6789)] {
                            let srv = RData::SRV(SRV::new(10, 20, port, host.parse().unwrap()));
                            reply.add_answer(Record::from_rdata(name.clone(), 60, srv));
                        }
                    }
                    "_ceph-mon._tcp.broken.test." => reply.metadata.response_code = ResponseCode::ServFail,
                    _ => reply.metadata.response_code = ResponseCode::NXDomain,
                }
                socket.send_to(&reply.to_vec().unwrap(), client).unwrap();
            }
        });
        port
    }

    #[test]
    fn the_default_name_server_is_this_host() {
        let (config, _) = parse_resolv_conf(b"search lab.test").unwrap();
        assert!(config.name_servers()[0].ip.is_loopback());
        assert_eq!(query_names("ceph-mon", &config), ["_ceph-mon._tcp.lab.test."]);
    }

    #[test]
    fn records_are_found_in_the_search_domains_and_a_failure_is_not_an_empty_list() {
        let mut server = NameServerConfig::udp([127, 0, 0, 1].into());
        server.connections[0].port = start_server();
        let find = |srv_name: &str, search: &[&str]| {
            let search = search.iter().map(|domain| domain.parse().unwrap()).collect();
            look_up(
                srv_name,
                ResolverConfig::from_parts(None, search, vec![server.clone()]),
                ResolverOpts::default(),
            )
        };
        let both = Ok(vec!["a.lab.test:3300".to_owned(), "b.lab.test:6789".to_owned()]);
        assert_eq!(find("ceph-mon", &["other.test", "broken.test", "lab.test"]), both);
        assert_eq!(find("ceph-mon_lab.test", &[]), both);
        assert_eq!(find("ceph-mon_lab", &["test"]), both);
        for (srv_name, search) in
            [("ceph-mon", &["other.test"][..]), ("ceph-mon", &["."]), ("", &["lab.test"])]
        {
            assert_eq!(find(srv_name, search), Ok(Vec::new()), "{srv_name} {search:?}");
        }
        let error = find("ceph-mon", &["broken.test", "other.test"]).unwrap_err();
        assert!(error.contains("_ceph-mon._tcp.broken.test"), "{error}");
    }
}
