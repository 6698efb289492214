//! Temporary S3 credentials in exchange for an OpenID Connect token (`AssumeRoleWithWebIdentity` of the STS API).

use rusty_s3::Credentials;
use ureq::Agent;
use zeroize::Zeroizing;

use super::s3_http::{element, with_retries};

pub(super) struct WebIdentity {
    pub(super) endpoint: String,
    pub(super) role: String,
    pub(super) session: String,
    pub(super) token_file: String,
}

impl WebIdentity {
    /// Returns credentials for an hour. The token file is read each time, because its issuer renews it.
    pub(super) fn assume_role(&self, agent: &Agent) -> Result<Credentials, String> {
        let token = std::fs::read_to_string(&self.token_file)
            .map_err(|error| format!("{}: {error}", self.token_file))?;
        let token = Zeroizing::new(token);
        let form = [
            ("Action", "AssumeRoleWithWebIdentity"),
            ("Version", "2011-06-15"),
            ("DurationSeconds", "3600"),
            ("RoleArn", &self.role),
            ("RoleSessionName", &self.session),
            ("WebIdentityToken", token.trim()),
        ];
        let reply = with_retries(|| agent.post(&self.endpoint).send_form(form), |body| body.read_to_string());
        let reply = Zeroizing::new(
            reply.map_err(|why| format!("cannot assume the role at {}: {why}", self.endpoint))?.1,
        );
        let field = |name| {
            element(&reply, name).ok_or_else(|| format!("the reply of {} has no {name}", self.endpoint))
        };
        Ok(Credentials::new_with_token(
            field("AccessKeyId")?,
            field("SecretAccessKey")?,
            field("SessionToken")?,
        ))
    }
}
