//! Compiles the protos, and orders the functions of a release build.

#[path = "deploy/packaging/function_order.rs"]
mod function_order;

use std::env;
use std::path::{Path, PathBuf};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    compile_protos()?;
    Ok(order_functions()?)
}

fn order_functions() -> Result<(), env::VarError> {
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS")?;
    // A guided build knows better, by counts of its own.
    if env::var("PROFILE")? != "release" || flags.contains("profile-use") {
        return Ok(());
    }
    println!("cargo:rerun-if-changed={HOT_FUNCTIONS}");
    let mut rustc = vec![env::var("RUSTC")?, format!("--target={}", env::var("TARGET")?)];
    rustc.extend(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    rustc.extend(flags.split_terminator('\x1f').map(str::to_owned));
    let folder = PathBuf::from(env::var("OUT_DIR")?);
    match function_order::link_argument(&rustc, Path::new(HOT_FUNCTIONS), &folder) {
        Ok(argument) => println!("cargo:rustc-link-arg-bin=strongroom={argument}"),
        Err(error) => println!("cargo:warning=functions stay unordered, which is slower: {error}"),
    }
    Ok(())
}

/// With `protox`, so that a build needs no `protoc`.
fn compile_protos() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let mut protos = Vec::new();
    for entry in std::fs::read_dir("proto")? {
        let path = entry?.path();
        let holds_keys = path == Path::new(WITH_KEYS);
        if !holds_keys && path.extension().is_some_and(|extension| extension == "proto") {
            protos.push(path);
        }
    }
    protos.sort();
    let descriptors = protox::compile(&protos, ["proto"])?;
    let builder = tonic_prost_build::configure().codec_path("crate::proto::Codec");
    builder.bytes(".").skip_debug(WITH_SECRETS).compile_fds(descriptors)?;

    // Of `Vec`s, unlike the others, because these are zeroed when dropped.
    let descriptors = protox::compile([PathBuf::from(WITH_KEYS)], ["proto"])?;
    let mut builder = tonic_prost_build::configure();
    for message in [".strongroom.seal.KeyringContent", ".strongroom.seal.KeyringTerm"] {
        builder = builder
            .message_attribute(message, "#[derive(zeroize::Zeroize, zeroize::ZeroizeOnDrop)]")
            .skip_debug([message]);
    }
    builder.compile_fds(descriptors)?;
    Ok(())
}

const HOT_FUNCTIONS: &str = "deploy/packaging/hot-functions";

/// Holds the messages that carry keys in clear.
const WITH_KEYS: &str = "proto/seal.proto";

/// Carry tokens, and what is read and written: `src/proto.rs` shows nothing of them.
const WITH_SECRETS: [&str; 8] = [
    ".strongroom.cluster.JoinRequest",
    ".strongroom.forward.Answer",
    ".strongroom.forward.Auth",
    ".strongroom.forward.Error",
    ".strongroom.forward.RawBody",
    ".strongroom.forward.Reply",
    ".strongroom.forward.Request",
    ".strongroom.forward.WrapInfo",
];
