//! Conformance tests that every backend must pass.

use bytes::Bytes;
use mon_types::kv::{PageLimit, StoreError, Transaction};

use crate::store::KvStore;

/// Runs all checks. `create` returns a new, empty store on each call.
///
/// # Panics
/// When the store does not conform.
pub fn conformance<S: KvStore>(mut create: impl FnMut() -> S) {
    puts_and_reads(&create());
    operations_apply_in_order(&create());
    prefixes_do_not_leak(&create());
    ranges_are_half_open(&create());
    scans_are_ordered_and_bounded(&create());
    keys_sort_by_their_bytes(&create());
    counters(&create());
    batches_apply_together(&create());
    binary_values_and_empty_ones(&create());
    compaction_hints_change_nothing(&create());
    digests(&create(), &create());
}

/// The prefixes that [`any_write`] uses; one is a prefix of the other.
pub const PREFIXES: [&str; 2] = ["p", "pa"];
/// The keys that [`any_write`] uses; few enough that writes often collide. The last two sort differently as bytes
/// and as strings.
pub const KEYS: [&str; 7] = ["", "a", "ab", "b", "b\0", "\u{10ff80}", "é"];

/// Returns a transaction of a few random puts, erases and range erases. `below` returns a random number that is
/// less than its argument.
pub fn any_write(mut below: impl FnMut(usize) -> usize) -> Transaction {
    let mut write = Transaction::new();
    for _ in 0..below(5) {
        let prefix = PREFIXES[below(PREFIXES.len())];
        let [key, end] = [(); 2].map(|()| KEYS[below(KEYS.len())]);
        match below(5) {
            0 => write.erase(prefix, key),
            1 => write.erase_range(prefix, key, end),
            _ => write.put_u64(prefix, key, below(usize::MAX) as u64),
        }
    }
    write
}

fn apply(store: &impl KvStore, fill: impl FnOnce(&mut Transaction)) {
    let mut transaction = Transaction::new();
    fill(&mut transaction);
    let sync = transaction.ops().len().is_multiple_of(2);
    assert_eq!(store.apply(&[transaction], sync), Ok(()));
}

fn expect(store: &impl KvStore, prefix: &str, key: &str, wanted: Option<&'static str>) {
    let wanted = wanted.map(|text| Bytes::from_static(text.as_bytes()));
    assert_eq!(store.read(prefix, key), Ok(wanted), "{prefix}/{key}");
}

fn expect_keys(store: &impl KvStore, prefix: &str, start: &str, limit: usize, wanted: &[&str]) {
    let keys =
        store.scan(prefix, start, limit).map(|page| page.into_iter().map(|(key, _)| key).collect::<Vec<_>>());
    assert_eq!(keys.as_deref(), Ok(wanted.iter().map(|k| (*k).to_owned()).collect::<Vec<_>>().as_slice()));
}

fn puts_and_reads(store: &impl KvStore) {
    expect(store, "paxos", "1", None);
    apply(store, |t| t.put("paxos", "1", "one"));
    expect(store, "paxos", "1", Some("one"));
    apply(store, |t| t.put("paxos", "1", "uno"));
    expect(store, "paxos", "1", Some("uno"));
    apply(store, |t| t.erase("paxos", "1"));
    expect(store, "paxos", "1", None);
    apply(store, |t| t.erase("paxos", "never there"));
}

fn operations_apply_in_order(store: &impl KvStore) {
    apply(store, |t| {
        t.put("p", "a", "1");
        t.erase("p", "a");
        t.put("p", "b", "1");
        t.put("p", "b", "2");
        t.put("p", "c", "1");
        t.erase_range("p", "c", "d");
        t.erase_range("p", "d", "e");
        t.put("p", "d", "after the range");
    });
    expect(store, "p", "a", None);
    expect(store, "p", "b", Some("2"));
    expect(store, "p", "c", None);
    expect(store, "p", "d", Some("after the range"));
}

fn prefixes_do_not_leak(store: &impl KvStore) {
    apply(store, |t| {
        t.put("log", "1", "log");
        t.put("logm", "1", "logm");
        t.put("logm", "m\u{1}", "logm");
        t.put("a", "z", "before");
    });
    expect_keys(store, "log", "", 10, &["1"]);
    expect_keys(store, "logm", "", 10, &["1", "m\u{1}"]);
    expect_keys(store, "lo", "", 10, &[]);
    expect_keys(store, "zzz", "", 10, &[]);
    apply(store, |t| t.erase_range("log", "", "~"));
    expect_keys(store, "log", "", 10, &[]);
    expect_keys(store, "logm", "", 10, &["1", "m\u{1}"]);
}

fn ranges_are_half_open(store: &impl KvStore) {
    apply(store, |t| ["1", "10", "2", "3"].into_iter().for_each(|key| t.put("p", key, "x")));
    apply(store, |t| t.erase_range("p", "10", "3"));
    expect_keys(store, "p", "", 10, &["1", "3"]);
    apply(store, |t| t.erase_range("p", "3", "1"));
    apply(store, |t| t.erase_range("p", "3", "3"));
    expect_keys(store, "p", "", 10, &["1", "3"]);
}

fn scans_are_ordered_and_bounded(store: &impl KvStore) {
    apply(store, |t| ["b", "a/b", "a", "c", "a/", "ab"].into_iter().for_each(|key| t.put("p", key, "x")));
    expect_keys(store, "p", "", usize::MAX, &["a", "a/", "a/b", "ab", "b", "c"]);
    expect_keys(store, "p", "a/", 2, &["a/", "a/b"]);
    expect_keys(store, "p", "a0", 1, &["ab"]);
    expect_keys(store, "p", "d", 5, &[]);
    expect_keys(store, "p", "", 0, &[]);
    let page = store.scan_page("p", "", PageLimit { keys: 5, bytes: 3 });
    assert_eq!(page.map(|page| page.len()), Ok(3), "a page ends at its limit in bytes");
}

fn keys_sort_by_their_bytes(store: &impl KvStore) {
    // The bytes are 7a, 80, c3 a9, e9, f0 9f 98 80 and ff.
    let keys = ["z", "\u{10ff80}", "é", "\u{10ffe9}", "😀", "\u{10ffff}"];
    apply(store, |t| keys.into_iter().for_each(|key| t.put("p", key, "x")));
    for (at, key) in keys.into_iter().enumerate() {
        expect(store, "p", key, Some("x"));
        expect_keys(store, "p", &format!("{key}\0"), 10, &keys[at + 1..]);
    }
    apply(store, |t| t.erase_range("p", keys[2], keys[1]));
    apply(store, |t| t.erase_range("p", keys[3], keys[4]));
    expect_keys(store, "p", "", 10, &[keys[0], keys[1], keys[2], keys[4], keys[5]]);
}

fn counters(store: &impl KvStore) {
    assert_eq!(store.read_u64("paxos", "last_committed"), Ok(None));
    apply(store, |t| t.put_u64("paxos", "last_committed", 0x0102_0304_0506_0708));
    assert_eq!(store.read_u64("paxos", "last_committed"), Ok(Some(0x0102_0304_0506_0708)));
    apply(store, |t| t.put("paxos", "last_committed", "short"));
    let damaged = store.read_u64("paxos", "last_committed");
    assert!(matches!(damaged, Err(StoreError::Damaged { .. })), "{damaged:?}");
}

fn batches_apply_together(store: &impl KvStore) {
    let batch: Vec<Transaction> = (0..3)
        .map(|i| {
            let mut transaction = Transaction::new();
            transaction.put("p", "last", format!("{i}"));
            transaction.put("p", format!("key {i}"), "x");
            transaction
        })
        .collect();
    assert_eq!(store.apply(&batch, true), Ok(()));
    expect(store, "p", "last", Some("2"));
    expect_keys(store, "p", "key", 10, &["key 0", "key 1", "key 2", "last"]);
    assert_eq!(store.apply(&[], true), Ok(()));
    assert_eq!(store.apply(&[Transaction::new()], false), Ok(()));
}

fn binary_values_and_empty_ones(store: &impl KvStore) {
    let binary: Vec<u8> = (0..=255).cycle().take(100_000).collect();
    apply(store, |t| {
        t.put("p", "binary", binary.clone());
        t.put("p", "empty", "");
        t.put("p", "", "an empty key");
        t.put("p", "with\0nul", "x");
    });
    assert_eq!(store.read("p", "binary"), Ok(Some(binary.into())));
    expect(store, "p", "empty", Some(""));
    expect(store, "p", "", Some("an empty key"));
    expect_keys(store, "p", "", 10, &["", "binary", "empty", "with\0nul"]);
}

fn compaction_hints_change_nothing(store: &impl KvStore) {
    use mon_types::kv::Op::Compact;
    apply(store, |t| {
        t.put("p", "a", "1");
        t.push(Compact { prefix: "p".into(), range: None });
        t.push(Compact { prefix: "p".into(), range: Some(("a".into(), "b".into())) });
        t.push(Compact { prefix: "absent".into(), range: Some(("z".into(), "a".into())) });
    });
    expect(store, "p", "a", Some("1"));
}

fn digests(left: &impl KvStore, right: &impl KvStore) {
    assert_eq!(left.digest("p").map(|d| (d.keys, d.bytes)), Ok((0, 0)));
    // More keys than one page of the digest's scan, written in different orders.
    for i in 0..700 {
        apply(left, |t| t.put("p", i.to_string(), format!("value {i}")));
        apply(right, |t| t.put("p", (699 - i).to_string(), format!("value {}", 699 - i)));
    }
    assert_eq!(left.digest("p").map(|d| d.keys), Ok(700));
    assert_eq!(left.digest("p"), right.digest("p"));
    apply(right, |t| t.put("p", "350", "another value"));
    assert_ne!(left.digest("p"), right.digest("p"));
    assert_eq!(left.digest("q"), right.digest("q"));
}
