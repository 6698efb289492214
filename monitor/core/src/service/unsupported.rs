//! ceph-mon commands that moncluster does not support, with the reasons.

use super::request::Errno;
use crate::effect::CommandReply;

/// First words of the command, and the reason.
const UNSUPPORTED: &[(&str, &str)] = &[("tell", "the ceph command does this itself")];

/// Returns the error reply for an unsupported command.
pub(crate) fn unsupported_reply(name: &str) -> CommandReply {
    let text = match reason(name) {
        Some(reason) => format!("'{name}' is not supported: {reason}"),
        None => format!("'{name}' is not supported by this monitor yet"),
    };
    CommandReply::refused(Errno::EOPNOTSUPP, text)
}

fn reason(name: &str) -> Option<&'static str> {
    UNSUPPORTED.iter().find(|(words, _)| starts_with_words(name, words)).map(|(_, reason)| *reason)
}

fn starts_with_words(name: &str, words: &str) -> bool {
    name.strip_prefix(words).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use mon_types::release::Release;

    use super::*;
    use crate::command::table::{Flags, Table};
    use crate::service::find;

    /// The list has exactly the commands that only ceph-mon serves.
    #[test]
    fn every_ceph_mon_command_is_served_or_has_a_reason() {
        let mut used = BTreeSet::new();
        for release in Release::ALL {
            for desc in Table::for_release(release).commands() {
                let name = desc.signature.prefix();
                let for_others = [Flags::MGR, Flags::OBSOLETE, Flags::TELL];
                if find(&name).is_none() && !for_others.iter().any(|flag| desc.flags.contains(*flag)) {
                    assert!(reason(&name).is_some(), "'{name}' is neither served nor listed");
                    used.extend(
                        UNSUPPORTED
                            .iter()
                            .find(|(words, _)| starts_with_words(&name, words))
                            .map(|(words, _)| *words),
                    );
                }
            }
        }
        let idle: Vec<_> = UNSUPPORTED.iter().filter(|(words, _)| !used.contains(words)).collect();
        assert!(idle.is_empty(), "served by now: {idle:?}");
    }
}
