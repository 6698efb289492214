//! The shape of a JSON value: its keys and the types of their values.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// A shape. An array has one shape for all its elements.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    kinds: BTreeSet<&'static str>,
    keys: BTreeMap<String, Self>,
    element: Option<Box<Self>>,
}

impl Shape {
    /// Returns the shape of a value. Objects whose path satisfies `is_map` are maps: their keys are data, and all
    /// their values share one shape.
    pub(crate) fn of(value: &Value, path: &str, is_map: &dyn Fn(&str) -> bool) -> Self {
        let mut shape = Self::default();
        shape.add(value, path, is_map);
        shape
    }

    fn add(&mut self, value: &Value, path: &str, is_map: &dyn Fn(&str) -> bool) {
        self.kinds.insert(match value {
            Value::Null => "null",
            Value::Bool(_) => "bool",
            Value::Number(_) => "number",
            Value::String(_) => "text",
            Value::Array(_) => "list",
            Value::Object(_) => "object",
        });
        match value {
            Value::Array(elements) => {
                for element in elements {
                    self.element.get_or_insert_default().add(element, &format!("{path}[]"), is_map);
                }
            }
            Value::Object(keys) if is_map(path) => {
                for value in keys.values() {
                    self.element.get_or_insert_default().add(value, &format!("{path}{{}}"), is_map);
                }
            }
            Value::Object(keys) => {
                for (key, value) in keys {
                    let path = format!("{path}.{key}");
                    self.keys.entry(key.clone()).or_default().add(value, &path, is_map);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// Collects the differences between two shapes. Elements of arrays and maps are compared only if both have
    /// some.
    pub(crate) fn differences(moncluster: &Self, ceph_mon: &Self, path: &str, found: &mut Vec<String>) {
        if moncluster.kinds != ceph_mon.kinds {
            found.push(format!(
                "{path}: moncluster's is {:?}, ceph-mon's {:?}",
                moncluster.kinds, ceph_mon.kinds
            ));
        }
        for key in ceph_mon.keys.keys().filter(|key| !moncluster.keys.contains_key(*key)) {
            found.push(format!("{path}.{key}: moncluster lacks it"));
        }
        for (key, shape) in &moncluster.keys {
            match ceph_mon.keys.get(key) {
                Some(other) => Self::differences(shape, other, &format!("{path}.{key}"), found),
                None => found.push(format!("{path}.{key}: ceph-mon lacks it")),
            }
        }
        if let (Some(moncluster), Some(ceph_mon)) = (&moncluster.element, &ceph_mon.element) {
            Self::differences(moncluster, ceph_mon, &format!("{path}[]"), found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn differences(moncluster: &Value, ceph_mon: &Value) -> Vec<String> {
        let is_map = |path: &str| path == ".versions";
        let mut found = Vec::new();
        Shape::differences(
            &Shape::of(moncluster, "", &is_map),
            &Shape::of(ceph_mon, "", &is_map),
            "",
            &mut found,
        );
        found
    }

    #[test]
    fn keys_and_kinds_are_compared_but_not_values() {
        let ceph_mon = json!({"a": 1, "b": [{"c": "x"}], "d": [], "versions": {"v1": 3}});
        let same = json!({"a": 2, "b": [{"c": "y"}, {"c": "z"}], "d": [1], "versions": {"v2": 1, "v3": 2}});
        assert_eq!(differences(&same, &ceph_mon), Vec::<String>::new());
        let other = json!({"a": "2", "b": [{"e": 1}], "d": [], "versions": {}});
        assert_eq!(differences(&other, &ceph_mon).len(), 3);
    }
}
