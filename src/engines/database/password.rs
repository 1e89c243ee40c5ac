//! Generates database passwords.

use strongroom_sdk::framework::Call;
use strongroom_sdk::generated;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::State;

/// A new password by a policy of `sys/policies/password/`; without one as Vault's: 20 letters,
/// digits and hyphens, at least one of each.
///
/// # Errors
/// [`Error::Failed`] where there is no such policy.
pub(super) fn generate(call: &mut Call<'_, State>, policy: &str) -> Result<Password, Error> {
    generated::password(&mut call.storage, policy, call.rng).map(Into::into)
}
