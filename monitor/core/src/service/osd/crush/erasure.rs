//! CRUSH rules for erasure-coded pools.

use mon_osdmap::crush::{EditError, NewRule, RuleType};
use mon_types::release::Release;

use super::{check_client_compat, check_new_names};
use crate::service::Round;
use crate::service::osd::epoch::pending::set_crush;
use crate::service::osd::erasure::{Placement, load_code};
use crate::service::request::{Errno, Failure};

/// Adds the rule that an erasure-code profile describes to the next map, and returns its ID.
pub(in crate::service::osd) fn add_rule(
    round: &mut Round<'_>,
    name: &str,
    profile: &str,
) -> Result<i32, Failure> {
    let code = load_code(round, profile)?;
    let Placement { root, failure_domain, device_class, failure_domains, osds_per_failure_domain, steps } =
        &code.placement;
    let is_msr = *osds_per_failure_domain > 1 && steps.is_none();
    if is_msr && *failure_domains < 1 {
        let text = format!(
            "crush-num-failure-domains {failure_domains} must be >= 1 if crush-osds-per-failure-domain specified"
        );
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let rule = NewRule {
        name,
        root,
        failure_domain,
        class: device_class,
        rule_type: if is_msr { RuleType::MSR_INDEP } else { RuleType::ERASURE },
        is_indep: true,
        failure_domains: *failure_domains,
        devices_per_failure_domain: *osds_per_failure_domain,
        sizes: if round.identity.release == Release::Pacific { [3, code.chunks] } else { [1, 100] },
    };
    let mut crush = round.next_crush().clone();
    let id = match steps {
        None => crush.add_rule(&rule)?,
        Some(steps) => crush.add_rule_with_steps(&rule, steps).map_err(|error| match &error {
            // The LRC plugin reports these two differently.
            EditError::NoClass(_) => Failure::refused(Errno::ENOENT, error.to_string()),
            EditError::NoType(name) => Failure::refused(Errno::EINVAL, format!("unknown crush type {name}")),
            _ => error.into(),
        })?,
    };
    check_new_names(round, &crush)?;
    if round.identity.release >= Release::Squid {
        check_client_compat(round, &crush)?;
    }
    set_crush(round, crush);
    Ok(id)
}
