//! Base64 (RFC 4648, section 4) of what is encrypted and decrypted, by the processor's vector
//! instructions: byte by byte it costs several times what the cipher does.

use std::sync::LazyLock;

use base64::engine::general_purpose::PAD;

#[cfg(any(target_arch = "aarch64", target_arch = "x86_64"))]
pub(super) static BASE64: LazyLock<base64::engine::Simd> =
    LazyLock::new(|| base64::engine::Simd::standard(PAD));

#[cfg(not(any(target_arch = "aarch64", target_arch = "x86_64")))]
pub(super) static BASE64: LazyLock<base64::engine::GeneralPurpose> =
    LazyLock::new(|| base64::engine::GeneralPurpose::new(&base64::alphabet::STANDARD, PAD));

#[cfg(test)]
mod tests;
