//! Rules as JSON.

use mon_types::release::Release;
use serde_json::{Map, Value, json};

use crate::crush::CrushMap;
use crate::crush::rule::{Op, Rule, Step};

impl CrushMap {
    /// Returns the output of `osd crush rule dump` for all rules.
    #[must_use]
    pub fn dump_rules(&self, release: Release) -> Value {
        (0..self.rules.len() as i32).filter_map(|id| self.dump_rule(id, release)).collect()
    }

    /// Returns the output of `osd crush rule dump` for one rule.
    #[must_use]
    pub fn dump_rule(&self, id: i32, release: Release) -> Option<Value> {
        let Rule { rule_type, min_size, max_size, steps } = self.rule(id)?;
        let mut out = Map::new();
        let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
        put("rule_id", id.into());
        if let Some(name) = self.rule_names.get(&id) {
            put("rule_name", name.as_str().into());
        }
        if release < Release::Quincy {
            put("ruleset", id.into());
        }
        put("type", rule_type.0.into());
        if release < Release::Quincy {
            put("min_size", (*min_size).into());
            put("max_size", (*max_size).into());
        }
        put("steps", steps.iter().map(|step| self.dump_step(step)).collect());
        Some(out.into())
    }

    fn dump_step(&self, step: &Step) -> Value {
        let Step { op, arg1, arg2 } = *step;
        let choose = |name: &str| json!({ "op": name, "num": arg1, "type": self.types.get(&arg2) });
        let set = |name: &str| json!({ "op": name, "num": arg1 });
        match op {
            Op::NOOP => json!({ "op": "noop" }),
            Op::TAKE => {
                let name = self.names.get(&arg1).map_or("", String::as_str);
                json!({ "op": "take", "item": arg1, "item_name": name })
            }
            Op::EMIT => json!({ "op": "emit" }),
            Op::CHOOSE_FIRSTN => choose("choose_firstn"),
            Op::CHOOSE_INDEP => choose("choose_indep"),
            Op::CHOOSELEAF_FIRSTN => choose("chooseleaf_firstn"),
            Op::CHOOSELEAF_INDEP => choose("chooseleaf_indep"),
            Op::CHOOSE_MSR => choose("choosemsr"),
            Op::SET_CHOOSE_TRIES => set("set_choose_tries"),
            Op::SET_CHOOSELEAF_TRIES => set("set_chooseleaf_tries"),
            Op::SET_MSR_DESCENTS => set("set_msr_descents"),
            Op::SET_MSR_COLLISION_TRIES => set("set_msr_collision_tries"),
            Op(opcode) => json!({ "opcode": opcode, "arg1": arg1, "arg2": arg2 }),
        }
    }
}
