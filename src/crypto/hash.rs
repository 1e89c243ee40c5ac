//! SHA-256 (FIPS 180-4), HMAC (RFC 2104) and HKDF (RFC 5869).

use aws_lc_rs::{digest, hkdf, hmac};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroize as _;

use super::memory::LockedKey;

/// SHA-256 of the parts, one after the other.
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    let mut hash = digest::Context::new(&digest::SHA256);
    for part in parts {
        hash.update(part);
    }
    whole(hash.finish().as_ref())
}

/// HMAC-SHA256 of the parts, one after the other: whoever passes several of variable length says
/// how long they are.
pub fn hmac_sha256(key: &[u8], parts: &[&[u8]]) -> [u8; 32] {
    HmacKey::new(key).sign(parts)
}

/// For many HMACs under one key, at half the cost each. Its memory is not locked: what must not be
/// swapped out is put into a [`super::Locked`].
#[derive(Clone)]
pub struct HmacKey(hmac::Key);

impl HmacKey {
    /// Of any length.
    pub fn new(key: &[u8]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, key))
    }

    /// As [`hmac_sha256`].
    pub fn sign(&self, parts: &[&[u8]]) -> [u8; 32] {
        let mut mac = hmac::Context::with_key(&self.0);
        for part in parts {
            mac.update(part);
        }
        whole(mac.sign().as_ref())
    }
}

/// What SHA-256 gives is 32 bytes long.
fn whole(hash: &[u8]) -> [u8; 32] {
    let mut whole = [0; 32];
    whole.copy_from_slice(hash);
    whole
}

/// A key of its own for each `info`, from one secret. An empty salt is allowed.
pub fn hkdf_sha256(secret: &[u8], salt: &[u8], info: &[u8]) -> LockedKey {
    let mut derived = [0; 32];
    #[expect(clippy::expect_used, reason = "RFC 5869 gives up to 255 blocks of 32 bytes")]
    hkdf::Salt::new(hkdf::HKDF_SHA256, salt)
        .extract(secret)
        .expand(&[info], hkdf::HKDF_SHA256)
        .and_then(|output| output.fill(&mut derived))
        .expect("one block can be derived");
    let key = LockedKey::new(&derived);
    derived.zeroize();
    key
}

/// Compares in time that depends on the lengths alone.
pub fn equal(a: &[u8], b: &[u8]) -> bool {
    a.ct_eq(b).into()
}

#[cfg(test)]
mod tests;
