//! Compares messages for `--texts`. Scripts match some of them, and they tell apart two reasons for the same errno.

use serde_json::Value;

use super::client::Reply;
use super::state::Mismatch;

/// Number of words of ceph-mon's message that identify a kind of difference.
const KIND_WORDS: usize = 4;

/// Returns the messages of two replies if moncluster's does not contain ceph-mon's, apart from numbers and spacing.
pub(super) fn of_replies(moncluster: &Reply, ceph_mon: &Reply) -> Option<Mismatch> {
    let plain = |reply: &Reply| -> String {
        reply.message.chars().filter(|letter| !letter.is_ascii_digit() && !letter.is_whitespace()).collect()
    };
    let words = ceph_mon.message.split_whitespace().filter(|word| word.chars().all(char::is_alphabetic));
    (!plain(moncluster).contains(&plain(ceph_mon))).then(|| Mismatch {
        path: format!("message ({})", words.take(KIND_WORDS).collect::<Vec<_>>().join(" ")),
        moncluster: format!("{} {}", moncluster.code, moncluster.message),
        ceph_mon: format!("{} {}", ceph_mon.code, ceph_mon.message),
    })
}

/// Returns the summaries and details that differ, of the checks that both outputs of `health detail` have.
pub(super) fn of_health(moncluster: &Value, ceph_mon: &Value) -> Vec<Mismatch> {
    let mut found = Vec::new();
    for (code, ours) in moncluster["checks"].as_object().into_iter().flatten() {
        let Some(theirs) = ceph_mon["checks"].get(code) else { continue };
        found.extend(["summary", "detail"].into_iter().filter(|part| ours[part] != theirs[part]).map(
            |part| Mismatch {
                path: format!("health message {code}.{part}"),
                moncluster: ours[part].to_string(),
                ceph_mon: theirs[part].to_string(),
            },
        ));
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reply_may_add_words_and_change_numbers() {
        let reply = |message: &str| Reply { message: message.into(), ..Reply::default() };
        let ceph_mon = reply("pool 3  does not exist");
        assert!(of_replies(&reply("pool 17 does not exist: create it"), &ceph_mon).is_none());
        assert_eq!(of_replies(&reply("no pool 3"), &ceph_mon).unwrap().path, "message (pool does not exist)");
    }

    #[test]
    fn only_health_checks_of_both_sides_are_compared() {
        let moncluster = json!({"checks": {"A": {"summary": "a", "detail": ["x"]}, "B": {"summary": "b"}}});
        let found = of_health(&moncluster, &json!({"checks": {"A": {"summary": "a", "detail": ["y"]}}}));
        assert_eq!(found.iter().map(|found| &found.path).collect::<Vec<_>>(), ["health message A.detail"]);
    }
}
