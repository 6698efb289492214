//! Replays `mgr ...` commands recorded from ceph-mon while no manager ran.

use mon_types::release::Release;
use serde_json::Value;

use super::harness::World;

/// The commands in order, one per line: command, result, message, output, and the number of new map epochs.
const STEPS: [(Release, &str); 3] = [
    (Release::Pacific, include_str!("../../../testdata/manager-16.jsonl")),
    (Release::Reef, include_str!("../../../testdata/manager-18.jsonl")),
    (Release::Tentacle, include_str!("../../../testdata/manager-20.jsonl")),
];

/// Error messages that moncluster words differently.
const REWORDED: [&str; 3] = ["command not known", "This command will disable operations", ""];

#[test]
fn replies_match_ceph_mon() {
    for (release, steps) in STEPS {
        let mut world = World::of_release(release);
        let mut answered = 0;
        for step in steps.lines() {
            let (command, code, text, output, epochs): (Value, i32, String, String, u32) =
                serde_json::from_str(step).unwrap();
            let before = world.services.state.maps.mgr.map.epoch.0;
            let reply = world.run(&command);
            assert_eq!(reply.code, code, "{release} {command}: {reply:?}");
            let is_reworded = code != 0 && REWORDED.iter().any(|begin| text.starts_with(begin));
            assert!(
                reply.message == text || (is_reworded && !reply.message.is_empty()),
                "{release} {command}: {reply:?}"
            );
            let given = String::from_utf8(reply.output.to_vec()).unwrap();
            let plain = |text: &str| {
                serde_json::from_str(text).map_or_else(|_| text.into(), |json: Value| json.to_string())
            };
            assert_eq!(plain(&given), plain(&output), "{release} {command}");
            let after = world.services.state.maps.mgr.map.epoch.0;
            assert_eq!(after - before, epochs, "{release} {command}");
            answered += 1;
        }
        assert!(answered >= 40, "{release} {answered}");
    }
}
