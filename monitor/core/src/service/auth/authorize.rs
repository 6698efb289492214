//! `fs authorize`: creates or updates a CephFS client entity with all the caps that it needs.

use std::collections::BTreeMap;

use mon_types::auth::EntityAuth;
use mon_types::caps::{Access, MdsGrant, MonCap, OsdGrant, PoolTag, Scope};
use mon_types::release::Release;

use super::commands::XML;
use super::entity::{check_changeable, key_kind, lookup_entity};
use super::{caps, keys, render};
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, fs};

pub(super) const COMMANDS: &[Command] = &[write(
    "fs authorize",
    "grant a client access to a CephFS file system; creates the client if needed",
    authorize,
)
.xml(XML)
.reveals_secrets()];

fn invalid(text: impl Into<String>) -> Failure {
    Failure::refused(Errno::EINVAL, text)
}

fn authorize(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let fs_word = call.arguments.text("filesystem").unwrap_or_default();
    let fs = Some(fs_word.to_owned()).filter(|fs| fs != "*" && fs != "all");
    if let Some(name) = fs.as_ref().filter(|name| !fs::exists(round, name)) {
        return Err(invalid(format!("filesystem {name} does not exist.")));
    }
    let (name, known) = lookup_entity(round, call)?;
    let name = check_changeable(round, name)?;
    let kind = key_kind(round, call)?;
    let (wanted, ignored) = parse_grants(round.identity.release, fs.as_ref(), &call.arguments.texts("caps"))?;
    let status =
        |text: Option<String>| text.into_iter().chain(ignored.clone()).collect::<Vec<_>>().join("\n");
    let form = call.arguments.format();
    let is_new = round.identity.release >= Release::Squid;

    let given = match &known {
        Some(known) if is_new => merge_caps(known, fs.as_ref(), &wanted)?,
        _ => new_caps(round.identity.release, fs.as_ref(), fs_word, &wanted),
    };
    for service in ["mds", "mon", "osd"] {
        let text = given.get(service).map_or("", String::as_str);
        caps::check(service, text).map_err(|error| invalid(error.to_string()))?;
    }
    let shown = |auth: &EntityAuth| match is_new {
        true => render::keyring(form, &name, auth),
        false => render::keyring_without_caps(form, &name, auth),
    };
    let text = status(known.is_some().then(|| format!("updated caps for {name}")));
    let mut auth = match known {
        Some(known) => {
            let has: BTreeMap<String, String> =
                known.caps_text().map(|(service, text)| (service.to_owned(), text)).collect();
            match (given.iter().all(|(service, text)| has.get(service) == Some(text)), is_new) {
                (true, true) => {
                    let text = status(Some(format!("no update for caps of {name}")));
                    return Ok(Prepared::unchanged(CommandReply::done(text)));
                }
                (true, false) => {
                    return Ok(Prepared::unchanged(
                        CommandReply::output(shown(&known)).with_message(status(None)),
                    ));
                }
                (false, true) => known,
                (false, false) => {
                    return Err(invalid(format!(
                        "{name} already has fs capabilities that differ from those supplied. To generate a new auth key for \
                         {name}, first remove {name} from configuration files, execute 'ceph auth rm {name}', then execute \
                         this command again."
                    )));
                }
            }
        }
        None => keys::generate(round, kind),
    };

    auth.caps.clear();
    given.iter().for_each(|(service, text)| auth.set_caps(service, text));
    let reply = CommandReply::output(shown(&auth)).with_message(text);
    keys::change(round, vec![(name, Some(auth))])?;
    Ok(Prepared::changed(reply))
}

/// Reads `PATH ACCESS [root_squash] ...`. A last path without an access is ignored (`AuthMonitor::prepare_command`),
/// with the returned warning: it may be a misspelt `root_squash`.
fn parse_grants(
    release: Release,
    fs: Option<&String>,
    words: &[&str],
) -> Result<(Vec<MdsGrant>, Option<String>), Failure> {
    let (mut grants, mut warning) = (Vec::new(), None);
    let mut words = words.iter().copied().peekable();
    while let Some(path) = words.next() {
        let Some(access) = words.next() else {
            warning = Some(format!("warning: ignored '{path}': a path needs an access such as r or rw"));
            break;
        };
        check_access(release, access)?;
        let root_squash = words.next_if_eq(&"root_squash").is_some();
        let mut text = format!("allow {access}");
        text.extend(fs.map(|fs| format!(" fsname={fs}")));
        text.extend((path != "/").then(|| format!(" path={path}")));
        text.extend(root_squash.then_some(" root_squash"));
        caps::check("mds", &text).map_err(|error| invalid(error.to_string()))?;
        let mut parsed = MdsGrant::parse_all(&text).unwrap_or_default();
        if parsed.len() != 1 {
            return Err(invalid(format!("invalid path '{path}': put a path with a comma in quotes")));
        }
        grants.append(&mut parsed);
    }
    match grants.is_empty() {
        true if warning.is_some() => Err(invalid("mds capability parse failed, stopped at '' of ''")),
        true => Err(invalid("no access specified: pass a path and r or rw")),
        false => Ok((grants, warning)),
    }
}

fn check_access(release: Release, access: &str) -> Result<(), Failure> {
    let rest = access.strip_prefix("rw").or_else(|| access.strip_prefix('r'));
    let is_good = (access == "*" && release >= Release::Reef)
        || rest.is_some_and(|rest| rest.chars().all(|letter| "ps".contains(letter)));
    if is_good {
        return Ok(());
    }
    let unknown = access.chars().find(|letter| !"rwps".contains(*letter));
    Err(invalid(match (release, unknown) {
        (_, Some(letter)) if access.starts_with("rw") => format!("Unknown permission flag '{letter}'."),
        (Release::Pacific | Release::Quincy, _) => "Permission flags must start with 'r' or 'rw'.".into(),
        (Release::Squid | Release::Tentacle, Some(letter)) => format!("Unknown permission flag '{letter}'."),
        _ => "Permission flags in MDS caps must start with 'r' or 'rw' or be '*' or 'all'".to_owned(),
    }))
}

/// Returns the caps of a new client. `fs_word` is the file system as the command names it, which may be `all`.
fn new_caps(
    release: Release,
    fs: Option<&String>,
    fs_word: &str,
    wanted: &[MdsGrant],
) -> BTreeMap<String, String> {
    // Up to Ceph 18, `*` gives no write access to the data pools.
    let writes =
        |grant: &MdsGrant| grant.allows_write() && (grant.access != "*" || release >= Release::Squid);
    let osd = osd_grant(fs_word, wanted.iter().any(writes));
    let all = [("mds", joined(wanted)), ("mon", mon_grant(fs)), ("osd", osd)];
    all.map(|(service, text)| (service.to_owned(), text)).into()
}

fn mon_grant(fs: Option<&String>) -> String {
    fs.map_or_else(|| "allow r".into(), |fs| format!("allow r fsname={fs}"))
}

fn osd_grant(fs: &str, writes: bool) -> String {
    format!("allow {} tag cephfs data={fs}", if writes { "rw" } else { "r" })
}

fn joined(grants: &[impl ToString]) -> String {
    grants.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Returns an existing entity's caps with the new grants added. Grants for other paths, pools and daemons are
/// unchanged.
fn merge_caps(
    known: &EntityAuth,
    fs: Option<&String>,
    wanted: &[MdsGrant],
) -> Result<BTreeMap<String, String>, Failure> {
    let mut all: BTreeMap<_, _> =
        known.caps_text().map(|(service, text)| (service.to_owned(), text)).collect();
    let unreadable =
        |error| invalid(format!("cannot add to invalid caps, fix them with 'ceph auth caps': {error}"));
    let present = |service: &str| all.get(service).map(String::as_str).filter(|text| !text.is_empty());
    let mds = present("mds").map(MdsGrant::parse_all).transpose().map_err(unreadable)?.unwrap_or_default();
    let osd = present("osd").map(OsdGrant::parse_all).transpose().map_err(unreadable)?.unwrap_or_default();
    let mon = present("mon").map(str::parse::<MonCap>).transpose().map_err(unreadable)?.unwrap_or_default();

    let new_mds = merge_mds_grants(&mds, wanted);
    let is_for_fs =
        |grant: &&MdsGrant| fs.is_none() || grant.fs_name.is_none() || grant.fs_name.as_ref() == fs;
    let still_writes = new_mds.as_ref().unwrap_or(&mds).iter().filter(is_for_fs).any(MdsGrant::allows_write);
    let new_osd = merge_osd_grants(&osd, fs, wanted.iter().any(MdsGrant::allows_write), still_writes);
    let changes = [
        ("mds", new_mds.map(|grants| joined(&grants))),
        ("osd", new_osd),
        ("mon", merge_mon_grants(&mon, fs)),
    ];
    all.extend(changes.into_iter().filter_map(|(service, text)| Some((service.to_owned(), text?))));
    Ok(all)
}

/// A new grant replaces the access of one for the same path. Returns `None` if nothing changes.
fn merge_mds_grants(before: &[MdsGrant], wanted: &[MdsGrant]) -> Option<Vec<MdsGrant>> {
    // ceph-mon writes merged paths without the leading slash.
    let relative = |path: &Option<String>| {
        path.as_ref().map(|path| path.trim_start_matches('/').to_owned()).filter(|path| !path.is_empty())
    };
    if before.is_empty() {
        return Some(wanted.to_vec());
    }
    let mut all = before.to_vec();
    for grant in wanted {
        let is_same = |known: &&mut MdsGrant| {
            known.fs_name == grant.fs_name && relative(&known.path) == relative(&grant.path)
        };
        match all.iter_mut().find(is_same) {
            Some(known) => {
                known.access.clone_from(&grant.access);
                // Only `auth caps` lifts this restriction.
                known.root_squash |= grant.root_squash;
            }
            None => all.push(grant.clone()),
        }
    }
    if all == before {
        return None;
    }
    all.iter_mut().for_each(|grant| grant.path = relative(&grant.path));
    Some(all)
}

/// Adds or updates the grant for the data pools. Write access stays while any path of the file system is writable, and is
/// added only if a new grant `writes`. Returns `None` if nothing changes.
fn merge_osd_grants(
    before: &[OsdGrant],
    fs: Option<&String>,
    writes: bool,
    still_writes: bool,
) -> Option<String> {
    let tag = PoolTag {
        application: "cephfs".into(),
        key: "data".into(),
        value: fs.cloned().unwrap_or_else(|| "*".into()),
    };
    let read_write = Access::READ | Access::WRITE;
    let own = before.iter().enumerate().find(|(_, grant)| {
        let is_plain = grant.namespace.is_none() && grant.network.is_none() && !grant.text.contains(" class");
        is_plain && grant.tag.as_ref() == Some(&tag) && [Access::READ, read_write].contains(&grant.access)
    });
    let mut all: Vec<String> = before.iter().map(|grant| grant.text.clone()).collect();
    match own {
        Some((index, grant)) => {
            let wrote = grant.access == read_write;
            let writes = writes || (wrote && still_writes);
            if writes == wrote {
                return None;
            }
            all[index] = osd_grant(&tag.value, writes);
        }
        None => all.push(osd_grant(&tag.value, writes)),
    }
    Some(joined(&all))
}

/// Adds the grant to see the file system. Returns `None` if it already exists.
fn merge_mon_grants(before: &MonCap, fs: Option<&String>) -> Option<String> {
    let is_there = before.grants().iter().any(|grant| {
        let reads = matches!(&grant.scope, Scope::Blanket { access, fs_name }
            if access.covers(Access::READ) && fs_name.as_ref() == fs);
        reads && grant.network.is_none()
    });
    match before.text() {
        _ if is_there => None,
        "" => Some(mon_grant(fs)),
        text => Some(format!("{text}, {}", mon_grant(fs))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the mds, mon and osd caps after `fs authorize a ENTITY WORDS`.
    fn authorized(before: [&str; 3], words: &[&str]) -> [String; 3] {
        let (fs, mut auth) = ("a".to_owned(), EntityAuth::default());
        let services = ["mds", "mon", "osd"];
        for (service, text) in services.into_iter().zip(before).filter(|(_, text)| !text.is_empty()) {
            auth.set_caps(service, text);
        }
        auth.set_caps("mgr", "profile rbd");
        let (wanted, _) = parse_grants(Release::Tentacle, Some(&fs), words).unwrap();
        let caps = merge_caps(&auth, Some(&fs), &wanted).unwrap();
        assert_eq!(caps["mgr"], "profile rbd");
        services.map(|service| caps[service].clone())
    }

    #[test]
    fn a_client_keeps_write_access_to_data_while_a_path_is_writable() {
        let (mon, osd) = ("allow r fsname=a", "allow rw tag cephfs data=a");
        let before = ["allow rwps fsname=a path=/dir", mon, osd];
        let mds = "allow rwps fsname=a path=dir, allow r fsname=a path=other";
        assert_eq!(
            authorized(before, &["/other", "r"]),
            [mds, mon, osd],
            "ceph-mon removes it: a write would hang"
        );
        let read_only = ["allow r fsname=a path=dir", mon, "allow r tag cephfs data=a"];
        assert_eq!(authorized(before, &["/dir", "r"]), read_only);
        assert_eq!(authorized(before, &["/dir", "rwps"]), before);
    }

    #[test]
    fn other_grants_stay() {
        let (mon, osd) = ("allow r fsname=a, profile rbd", "allow rw tag cephfs data=a, allow rwx pool=vms");
        let mds = "allow rw fsname=a path=a, allow rw fsname=a path=home";
        assert_eq!(authorized(["allow rw fsname=a path=/a", mon, osd], &["/home", "rw"]), [mds, mon, osd]);
        assert_eq!(
            authorized(["", "profile rbd", "profile rbd pool=vms"], &["/", "rw"]),
            [
                "allow rw fsname=a",
                "profile rbd, allow r fsname=a",
                "profile rbd pool=vms, allow rw tag cephfs data=a"
            ],
        );
    }

    #[test]
    fn limits_of_a_tenant_stay() {
        let before = [
            "allow rw fsname=a path=/t uid=1 gids=1,2",
            "allow r fsname=a",
            "allow rw pool=data namespace=t",
        ];
        let [mds, _, osd] = authorized(before, &["/x", "r", "/t", "rws"]);
        assert_eq!(mds, "allow rws fsname=a path=t uid=1 gids=1,2, allow r fsname=a path=x");
        assert_eq!(osd, "allow rw pool=data namespace=t, allow rw tag cephfs data=a");
        let [_, _, osd] = authorized(before, &["/x", "r"]);
        assert_eq!(osd, "allow rw pool=data namespace=t, allow r tag cephfs data=a");
    }

    #[test]
    fn root_squash_is_added_but_never_removed() {
        let caps = |mds| [mds, "allow r fsname=a", "allow rw tag cephfs data=a"];
        let squashed = caps("allow rw fsname=a root_squash");
        assert_eq!(authorized(caps("allow rw fsname=a"), &["/", "rw", "root_squash"]), squashed);
        assert_eq!(authorized(squashed, &["/", "rw"]), squashed);
    }

    #[test]
    fn the_first_mds_grant_keeps_its_slash() {
        assert_eq!(authorized(["", "allow r", ""], &["/dir", "r"])[0], "allow r fsname=a path=/dir");
    }

    #[test]
    fn a_last_path_without_an_access_is_ignored() {
        assert_eq!(authorized(["", "", ""], &["/a", "rw", "/b"])[0], "allow rw fsname=a path=/a");
        assert!(parse_grants(Release::Tentacle, None, &["/a"]).is_err());
    }

    #[test]
    fn a_path_cannot_carry_another_grant() {
        assert!(parse_grants(Release::Tentacle, None, &["/x, allow *", "r"]).is_err());
        assert!(parse_grants(Release::Tentacle, None, &["\"/x, y\"", "r"]).is_ok());
        assert!(parse_grants(Release::Tentacle, None, &[]).is_err());
    }
}
