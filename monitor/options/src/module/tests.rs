use super::*;
use crate::value::normalize;

fn option(kind: OptionType, default: &str) -> ModuleOption {
    ModuleOption {
        kind,
        level: Level::Advanced,
        flags: OptionFlags::RUNTIME,
        default: default.into(),
        min: String::new(),
        max: String::new(),
        allowed: Vec::new(),
        desc: "how often".into(),
        long_desc: String::new(),
        tags: Vec::new(),
        see_also: Vec::new(),
    }
}

#[test]
fn module_options_are_known_once_a_manager_reports_them() {
    let mut options = Schema::new(Release::Reef);
    assert!(options.find("mgr/balancer/active").is_none());
    let limited = ModuleOption { min: "1".into(), max: "250".into(), ..option(OptionType::Uint, "25") };
    options.set_modules([
        ("balancer".into(), "active".into(), option(OptionType::Bool, "True")),
        ("balancer".into(), "crush_compat_max_iterations".into(), limited),
        (
            "selftest".into(),
            "rwoption2".into(),
            ModuleOption { flags: OptionFlags(0), ..option(OptionType::Int, "") },
        ),
    ]);

    let active = options.find("mgr/balancer/active").unwrap();
    assert_eq!((active.default_for(false).as_str(), active.can_update_at_runtime()), ("true", true));
    let iterations = options.find("mgr/balancer/x/crush_compat_max_iterations").unwrap();
    assert_eq!(iterations.name, "mgr/balancer/crush_compat_max_iterations");
    let error = normalize(&iterations, "251", Release::Reef).unwrap_err();
    assert_eq!(error.to_string(), "error parsing value: Value '251' exceeds maximum 250");
    let without_default = options.find("mgr/selftest/rwoption2").unwrap();
    assert_eq!(
        (without_default.default_for(false).as_str(), without_default.can_update_at_runtime()),
        ("0", false)
    );

    for name in ["mgr/balancer", "mgr/balancer/none", "mgr/", "balancer/active"] {
        assert!(options.find(name).is_none(), "{name}");
    }
    assert_eq!(options.listed().last(), Some("mgr/selftest/rwoption2"));
    options.set_modules([]);
    assert!(options.find("mgr/balancer/active").is_none());
}

#[test]
fn monitors_apply_runtime_and_watched_options() {
    let options = Schema::new(Release::Pacific);
    let taken = |name| options.find(name).unwrap().is_applied_by_monitors();
    assert_eq!(["mon_lease", "log_file", "ms_mon_service_mode"].map(taken), [true; 3]);
    assert_eq!(["mon_data", "public_network", "ms_type"].map(taken), [false; 3]);
}
