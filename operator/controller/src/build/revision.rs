//! Pod revisions, which identify outdated pods.

use moncluster_api::MemberName;
use sha2::{Digest, Sha256};

use super::{BuildContext, config, pod};

/// Returns a short hash of all settings that require a new pod: the pod spec, the labels and annotations from the
/// spec, and the options that a monitor reads at startup. The role, the certificates and the membership are
/// excluded.
pub fn revision(scene: &BuildContext<'_>, member: &MemberName, fsid: &str, address: &str) -> String {
    let template = &scene.cluster.spec().pod_template;
    let mut hash = Sha256::new();
    hash.update(pod::pod(scene, member).to_string());
    hash.update(serde_json::json!([template.labels, template.annotations]).to_string());
    hash.update(config::options(scene));
    hash.update(fsid);
    hash.update(address);
    if scene.msgr1.contains(member) {
        hash.update("msgr1");
    }
    hex::encode(&hash.finalize()[..6])
}
