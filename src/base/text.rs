//! Encodes bytes and text as hexadecimal, for URLs, and for the names of records.

pub mod base64;
pub mod document;

use std::borrow::Cow;

use zeroize::Zeroizing;

/// Two digits for each byte, in lower case. Of the full size at once, so that no copies of a
/// secret are left behind.
pub fn hex(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len() * 2);
    push_hex(&mut text, bytes);
    text
}

/// Appends what [`hex`] makes.
pub fn push_hex(text: &mut String, bytes: &[u8]) {
    let mut all = std::mem::take(text).into_bytes();
    extend_hex(&mut all, bytes);
    // Digits after a text are a text.
    *text = String::from_utf8(all).unwrap_or_default();
}

/// Works like [`push_hex`] for a text that is held as bytes.
#[inline]
pub fn extend_hex(text: &mut Vec<u8>, bytes: &[u8]) {
    // Without a branch, the compiler takes many bytes at once. Audit writes one hash for each text.
    let digit = |half: u8| half + b'0' + u8::from(half > 9) * (b'a' - b'0' - 10);
    let start = text.len();
    text.resize(start + bytes.len() * 2, 0);
    for (pair, byte) in text.split_at_mut(start).1.as_chunks_mut().0.iter_mut().zip(bytes) {
        *pair = [digit(byte >> 4), digit(byte & 0xf)];
    }
}

/// Bytes of an even number of digits, at least two, in upper or lower case; `None` where the text
/// is anything else. Zeroed when dropped, since it may be a secret.
pub fn of_hex(text: &str) -> Option<Zeroizing<Vec<u8>>> {
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    if pairs.is_empty() || !rest.is_empty() {
        return None;
    }
    let digit = |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let mut bytes = Zeroizing::new(Vec::with_capacity(pairs.len()));
    for [high, low] in pairs {
        bytes.push(digit(*high)? << 4 | digit(*low)?);
    }
    Some(bytes)
}

/// A path, or whatever may hold slashes, as one name in a directory.
pub fn as_name(path: &str) -> Cow<'_, str> {
    if !path.bytes().any(|byte| matches!(byte, b'%' | b'/')) {
        return path.into();
    }
    // With room for a few slashes.
    let mut name = String::with_capacity(path.len() + 8);
    for character in path.chars() {
        match character {
            '%' => name.push_str("%25"),
            '/' => name.push_str("%2F"),
            other => name.push(other),
        }
    }
    name.into()
}

/// What [`as_name`] made a name of.
pub fn of_name(name: &str) -> String {
    name.replace("%2F", "/").replace("%25", "%")
}

/// Appends `text`, with everything escaped but letters, digits and the bytes in `kept` (RFC 3986,
/// section 2.1).
pub fn percent_encode(text: &str, kept: &[u8], encoded: &mut String) {
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || kept.contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push('%');
            for digit in [byte >> 4, byte & 0xf] {
                let digit = char::from_digit(digit.into(), 16);
                encoded.extend(digit.map(|digit| digit.to_ascii_uppercase()));
            }
        }
    }
}

/// What [`percent_encode`] escaped, or another. `None` where the encoding is broken or what it holds
/// is not UTF-8.
pub fn percent_decode(text: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        if byte == b'%' {
            let high = char::from(rest.next()?).to_digit(16)?;
            let low = char::from(rest.next()?).to_digit(16)?;
            bytes.push(u8::try_from(high * 16 + low).ok()?);
        } else {
            bytes.push(byte);
        }
    }
    String::from_utf8(bytes).ok()
}

/// What needs no escape in a path, slashes included (RFC 3986, section 3.3: `pchar`).
pub const PATH_KEPT: &[u8] = b"/-._~!$&'()*+,;=:@";

/// What needs no escape anywhere (RFC 3986, section 2.3).
pub const UNRESERVED: &[u8] = b"-._~";

#[cfg(test)]
mod tests;
