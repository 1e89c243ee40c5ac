//! The `ssh` command.

mod credentials;
mod destination;

use std::ffi::OsString;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use strongroom_base::platform;
use strongroom_client::{Envelope, Request};
use strongroom_config::env;

use self::credentials::Credential;
use self::destination::Destination;
use crate::env::Env;
use crate::failure::{Failure, REMOTE};
use crate::help::examples;
use crate::private_file;
use crate::scratch::Scratch;
use crate::session::{Session, trimmed_path};

/// Connect to a host with a certificate or a one-time password
///
/// Gets a credential from an SSH engine and runs ssh with it. The destination and everything after
/// it are passed on to ssh, and the exit status is that of ssh. To put options of ssh before the
/// destination, start with --. A one-time password is typed by sshpass if that is installed, and
/// printed otherwise.
#[derive(clap::Args)]
#[command(after_help = examples(&[
    "ssh -mode=ca -role=admins alice@web.example.com",
    "ssh -mode=ca -role=admins -host-key-mount-point=ssh-hosts alice@web.example.com uptime",
    "ssh -mode=otp -role=web alice@192.0.2.10 -p 2222",
]))]
pub(super) struct Args {
    /// The destination as USER@HOST, then options of ssh and a command.
    #[arg(required = true, trailing_var_arg = true, value_name = "DESTINATION")]
    arguments: Vec<String>,
    /// Type of credential: ca or otp. By default it is found from the role.
    #[arg(long)]
    mode: Option<String>,
    /// Name of the role. By default it is the only otp role for the host's address.
    #[arg(long, value_name = "NAME")]
    role: Option<String>,
    /// Path of the SSH engine.
    #[arg(long, value_name = "PATH", default_value = "ssh/")]
    mount_point: String,
    /// Print the credential and do not connect.
    #[arg(long)]
    no_exec: bool,
    /// Value of the ssh option StrictHostKeyChecking. By default, ssh's own setting applies.
    #[arg(long, value_name = "VALUE")]
    strict_host_key_checking: Option<String>,
    /// Value of the ssh option UserKnownHostsFile.
    #[arg(long, value_name = "FILE")]
    user_known_hosts_file: Option<String>,
    /// Path of the SSH engine that signs host keys. Its CA replaces the user's known hosts, and
    /// host keys are checked strictly.
    #[arg(long, value_name = "PATH")]
    host_key_mount_point: Option<String>,
    /// Host name patterns that this CA is trusted for, separated by commas. The default is *.
    #[arg(long, value_name = "PATTERNS")]
    host_key_hostnames: Option<String>,
    /// Public key to sign. The default is the first of id_rsa.pub, id_ed25519.pub and id_ecdsa.pub
    /// in ~/.ssh.
    #[arg(long, value_name = "FILE")]
    public_key_path: Option<String>,
    /// Private key to log in with. The default is the public key's file without .pub.
    #[arg(long, value_name = "FILE")]
    private_key_path: Option<String>,
    /// Principals of the certificate, separated by commas. The default is the remote user.
    #[arg(long, value_name = "NAMES")]
    valid_principals: Option<String>,
    /// The ssh program to run. The default is ssh.
    #[arg(long, value_name = "FILE")]
    ssh_executable: Option<String>,
}

pub(super) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    let destination = Destination::parse(&args.arguments)?;
    if args.no_exec {
        let (Credential::Certificate { envelope, .. } | Credential::Password(envelope)) =
            credentials::obtain(session, args, &destination).await?;
        return session.print_envelope(&envelope);
    }
    if session.global.wrap_ttl(session.env)?.is_some() {
        return Err(Failure::local("-wrap-ttl applies to `ssh` only with -no-exec"));
    }
    let files = Scratch::within(&std::env::temp_dir())?;
    let mut options = host_key_options(session, args, &files).await?;
    let program = setting(args.ssh_executable.as_ref(), session.env, env::SSH_EXECUTABLE);
    let program = expanded(program.unwrap_or("ssh"), session.env);
    match credentials::obtain(session, args, &destination).await? {
        Credential::Certificate { envelope, private_key } => {
            session.warn_all(&envelope.warnings);
            let certificate = store(&files, "cert.pub", text_of(&envelope, "signed_key")?)?;
            options.extend(["-i".into(), private_key.into(), "-i".into(), certificate.into()]);
            wait_for(session, Command::new(program).args(options).args(&args.arguments))
        }
        Credential::Password(envelope) => {
            let port = envelope.data.get("port").and_then(Value::as_u64);
            if let Some(port) = port.filter(|_| !destination.has_port) {
                options.extend(["-p".into(), port.to_string().into()]);
            }
            let ended = with_password(session, &program, &envelope).and_then(|mut command| {
                wait_for(session, command.args(options).args(&args.arguments))
            });
            revoke(session, &envelope.lease_id).await?;
            ended
        }
    }
}

/// Returns the options that decide which host keys `ssh` trusts.
async fn host_key_options(
    session: &Session<'_, '_>,
    args: &Args,
    files: &Scratch,
) -> Result<Vec<OsString>, Failure> {
    let get = |flag, name| setting(Option::as_ref(flag), session.env, name);
    let mut strict = get(&args.strict_host_key_checking, env::SSH_STRICT_HOST_KEY_CHECKING);
    let mut known_hosts =
        get(&args.user_known_hosts_file, env::SSH_USER_KNOWN_HOSTS_FILE).map(str::to_owned);
    if let Some(mount) = get(&args.host_key_mount_point, env::SSH_HOST_KEY_MOUNT_POINT) {
        let hosts = get(&args.host_key_hostnames, env::SSH_HOST_KEY_HOSTNAMES).unwrap_or("*");
        let hosts = hosts.split(',').map(str::trim).collect::<Vec<_>>().join(",");
        if hosts.contains(char::is_whitespace) {
            return Err(Failure::local("-host-key-hostnames must be separated by commas"));
        }
        let request = Request::read(&format!("{}/public_key", trimmed_path(mount))).always_sent();
        let failed = |error| Failure::during("failed to get host signing key", error);
        let response = session.client()?.send(&request).await.map_err(failed)?;
        // Only the first line is taken, so that the response cannot add entries of its own.
        let key = String::from_utf8_lossy(&response.body);
        let key = key.lines().next().ok_or_else(|| Failure::remote("host signing key is empty"))?;
        let file = store(files, "known_hosts", &format!("@cert-authority {hosts} {key}\n"))?;
        // ssh splits this option's value at spaces, and expands `%`.
        known_hosts = Some(format!("\"{}\"", file.display()).replace('%', "%%"));
        strict = Some("yes");
    }
    // ssh keeps an option's first value, so a default here would override the user's own.
    let strict = strict.map(|value| format!("StrictHostKeyChecking={value}"));
    let known_hosts = known_hosts.map(|file| format!("UserKnownHostsFile={file}"));
    let settings = strict.into_iter().chain(known_hosts);
    Ok(settings.flat_map(|setting| ["-o".into(), setting.into()]).collect())
}

/// Returns the command that runs `program` under `sshpass`, or else prints the password. The password
/// is never an argument, because other users can see those.
fn with_password(
    session: &mut Session<'_, '_>,
    program: &Path,
    envelope: &Envelope,
) -> Result<Command, Failure> {
    let password = text_of(envelope, "key")?;
    let is_program = |file: &PathBuf| {
        file.metadata()
            .is_ok_and(|file| file.is_file() && platform::access_of(&file).mode & 0o111 != 0)
    };
    let folders = std::env::split_paths(session.env.plain("PATH").unwrap_or_default());
    let files = folders.filter(|folder| folder.is_absolute()).map(|folder| folder.join("sshpass"));
    let Some(sshpass) = files.into_iter().find(is_program) else {
        session
            .io
            .warn("Type this password when ssh asks for it, or install sshpass to skip that.");
        session.io.print(&format!("OTP for the session is: {password}"))?;
        return Ok(Command::new(program));
    };
    let mut command = Command::new(sshpass);
    command.args(["-e", "--"]).arg(program).env("SSHPASS", password);
    Ok(command)
}

/// Runs the command on this process's terminal, and ends with its exit status.
fn wait_for(session: &mut Session<'_, '_>, command: &mut Command) -> Result<(), Failure> {
    session.io.output.flush()?;
    let status = command.status().map_err(|error| {
        let program = command.get_program().display();
        Failure::remote(format!("failed to run ssh command: {program}: {error}"))
    })?;
    let code = status.code().or_else(|| platform::ending_signal(status).map(|signal| 128 + signal));
    match code.and_then(|code| u8::try_from(code).ok()).unwrap_or(REMOTE) {
        0 => Ok(()),
        code => Err(Failure::silent(code)),
    }
}

/// Revokes a password that the host may not have used. A failure does not hide the status of `ssh`.
async fn revoke(session: &mut Session<'_, '_>, lease_id: &str) -> Result<(), Failure> {
    let request = Request::write("sys/leases/revoke", &json!({ "lease_id": lease_id }));
    if let Err(error) = session.client()?.send(&request).await {
        session.io.warn(&format!("The password was not revoked, in case it is unused: {error}"));
    }
    Ok(())
}

fn store(files: &Scratch, name: &str, text: &str) -> Result<PathBuf, Failure> {
    let path = files.folder().join(name);
    private_file::create(&path)?.write_all(text.as_bytes())?;
    Ok(path)
}

fn text_of<'e>(envelope: &'e Envelope, field: &str) -> Result<&'e str, Failure> {
    let text = envelope.data.get(field).and_then(Value::as_str).filter(|text| !text.is_empty());
    text.ok_or_else(|| Failure::remote(format!("The server's response has no {field}")))
}

/// Returns a flag's value, or else that of its environment variable.
fn setting<'a>(flag: Option<&'a String>, env: &'a Env, variable: &str) -> Option<&'a str> {
    flag.map(String::as_str).or_else(|| env.get(variable)).filter(|value| !value.is_empty())
}

/// Replaces a leading `~/`, which shells leave alone in `-flag=~/file`.
fn expanded(path: &str, env: &Env) -> PathBuf {
    path.strip_prefix("~/")
        .zip(env.home())
        .map_or_else(|| path.into(), |(rest, home)| home.join(rest))
}

#[cfg(test)]
mod tests;
