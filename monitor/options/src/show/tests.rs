use super::*;

fn addrs(text: &str) -> AddrVec {
    text.parse().unwrap()
}

#[test]
fn monitors_are_written_as_old_clients_read_them() {
    let monitors = [
        addrs("[v2:127.0.61.18:3301/0,v1:127.0.61.18:6791/0]"),
        addrs("v2:127.0.61.18:3302/0"),
        addrs("v1:127.0.61.18:6789/0"),
        addrs("v1:127.0.61.18:6790/0"),
    ];
    let shown = minimal_conf(&Database::default(), &Schema::new(Release::Reef), "F", &monitors);
    let hosts = "[v2:127.0.61.18:3301/0,v1:127.0.61.18:6791/0] v2:127.0.61.18:3302/0 127.0.61.18:6789/0 \
                 v1:127.0.61.18:6790/0";
    assert_eq!(shown, format!("# minimal ceph.conf for F\n[global]\n\tfsid = F\n\tmon_host = {hosts}\n"));
}
