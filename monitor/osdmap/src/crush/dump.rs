//! JSON output of a CRUSH map, with the keys of `ceph osd crush dump` and related commands.

mod rules;
mod tree;
mod tunables;

use mon_types::release::Release;
use serde_json::{Map, Value, json};
pub use tree::TreeNode;

use super::choose_args::{ChooseArg, ChooseArgs};
use super::{Bucket, CrushMap};

impl CrushMap {
    /// Returns the output of `osd crush dump`, as ceph-mon of this release prints it.
    #[must_use]
    pub fn dump(&self, release: Release) -> Value {
        json!({
            "devices": (0..self.max_devices).map(|id| self.dump_device(id)).collect::<Vec<_>>(),
            "types": self.dump_types(),
            "buckets": self.all_buckets().map(|bucket| self.dump_bucket(bucket)).collect::<Vec<_>>(),
            "rules": self.dump_rules(release),
            "tunables": self.dump_tunables(release),
            "choose_args": self.dump_choose_args(),
        })
    }

    /// Returns the output of `osd crush weight-set dump`.
    #[must_use]
    pub fn dump_choose_args(&self) -> Value {
        self.choose_args
            .iter()
            .map(|(pool, args)| (pool.to_string(), dump_args(args)))
            .collect::<Map<_, _>>()
            .into()
    }

    fn dump_device(&self, id: i32) -> Value {
        let mut device = Map::new();
        device.insert("id".into(), id.into());
        let name = self.names.get(&id).cloned().unwrap_or_else(|| format!("device{id}"));
        device.insert("name".into(), name.into());
        if let Some(class) = self.class_of(id) {
            device.insert("class".into(), class.into());
        }
        device.into()
    }

    fn dump_types(&self) -> Vec<Value> {
        let unnamed = (!self.types.contains_key(&0)).then_some((0, "device"));
        let named = self.types.iter().map(|(id, name)| (*id, name.as_str()));
        unnamed.into_iter().chain(named).map(|(id, name)| json!({ "type_id": id, "name": name })).collect()
    }

    fn dump_bucket(&self, bucket: &Bucket) -> Value {
        let mut out = Map::new();
        let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
        let type_id = i32::from(bucket.type_id);
        put("id", bucket.id.into());
        if let Some(name) = self.names.get(&bucket.id) {
            put("name", name.as_str().into());
        }
        put("type_id", type_id.into());
        if let Some(name) = self.types.get(&type_id) {
            put("type_name", name.as_str().into());
        }
        put("weight", bucket.weight.into());
        put("alg", bucket.alg().name().into());
        put("hash", if bucket.hash == 0 { "rjenkins1" } else { "unknown" }.into());
        let item = |(pos, (id, weight))| json!({ "id": id, "weight": weight, "pos": pos });
        put("items", bucket.weighted_items().enumerate().map(item).collect());
        out.into()
    }
}

fn dump_args(args: &ChooseArgs) -> Value {
    args.iter().map(|(slot, arg)| dump_arg(*slot, arg)).collect()
}

fn dump_arg(slot: u32, arg: &ChooseArg) -> Value {
    let mut out = Map::new();
    out.insert("bucket_id".into(), (-1 - i64::from(slot)).into());
    let weights =
        |weights: &Vec<u32>| weights.iter().map(|weight| weight_to_json(*weight)).collect::<Value>();
    if !arg.weight_set.is_empty() {
        out.insert("weight_set".into(), arg.weight_set.iter().map(weights).collect());
    }
    if !arg.ids.is_empty() {
        out.insert("ids".into(), arg.ids.clone().into());
    }
    out.into()
}

/// Converts a 16.16 weight as Ceph prints it: in single precision, and integers without a decimal point.
pub(crate) fn weight_to_json(weight: u32) -> Value {
    let number = weight as f32 / 65536.0;
    if number.fract() == 0.0 { (number as u32).into() } else { f64::from(number).into() }
}
