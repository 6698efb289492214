//! RBAC: the permissions of a role, and which of them the operator has used. On a real cluster, missing permissions
//! are noticed late and unnecessary ones never; here tests find both.

use std::collections::BTreeSet;
use std::fmt;

use crate::kind::KINDS;
use crate::object::{array, text};
use crate::request::Request;

/// A verb on a resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Permission {
    /// The API group; empty for the core group.
    pub group: String,
    /// The resource's plural name, followed by `/` and the subresource if there is one.
    pub resource: String,
    /// The verb as RBAC rules name it.
    pub verb: String,
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, resource, verb } = self;
        write!(f, "{verb} {resource}{}{group}", if group.is_empty() { "" } else { "." })
    }
}

/// The granted and the used permissions of a role.
#[derive(Debug, Clone, Default)]
pub(crate) struct Role {
    /// `None` grants everything.
    pub(crate) granted: Option<BTreeSet<Permission>>,
    pub(crate) used: BTreeSet<Permission>,
}

impl Role {
    /// Records the permissions that a request needs, and returns one that the role lacks.
    pub(crate) fn missing_permission(&mut self, request: &Request, is_new: bool) -> Option<Permission> {
        let needed = required_permissions(request, is_new);
        let granted = self.granted.as_ref()?;
        let lacking = needed.iter().find(|right| !granted.contains(*right)).cloned();
        self.used.extend(needed);
        lacking
    }
}

/// Returns the permissions that the API server's authorizer would check.
fn required_permissions(request: &Request, is_new: bool) -> Vec<Permission> {
    let resource = match request.subresource.as_str() {
        "" => request.kind.plural.to_owned(),
        subresource => format!("{}/{subresource}", request.kind.plural),
    };
    let right = |verb: &str| Permission {
        group: request.kind.group.into(),
        resource: resource.clone(),
        verb: verb.into(),
    };
    let mut all = vec![right(match request.method.as_str() {
        _ if request.is_watch() => "watch",
        "GET" if request.name.is_empty() => "list",
        "GET" => "get",
        "POST" => "create",
        "PUT" => "update",
        "PATCH" => "patch",
        "DELETE" if request.name.is_empty() => "deletecollection",
        _ => "delete",
    })];
    if request.is_apply() && is_new {
        all.push(right("create"));
    }
    // The admission plugin OwnerReferencesPermissionEnforcement: setting `blockOwnerDeletion` requires permission
    // to update the owner's finalizers.
    let owners = array(&request.body, "/metadata/ownerReferences").iter();
    let held_up = owners.filter(|owner| owner.get("blockOwnerDeletion").is_some_and(|it| it == true));
    all.extend(held_up.filter_map(|owner| {
        let kind = KINDS.iter().find(|kind| kind.kind == text(owner, "/kind"))?;
        let resource = format!("{}/finalizers", kind.plural);
        Some(Permission { group: kind.group.into(), resource, verb: "update".into() })
    }));
    all
}
