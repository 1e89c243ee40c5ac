//! nginx; with a file it is the peer for reads.

use std::fs;
use std::path::Path;
use std::process::Command;

use hyper::Method;

use super::Process;
use crate::nodes::{Address, Certificate, Sender, free_port, processor_ticks, wait};
use crate::target::Asker;

/// One worker, which is one core's.
pub(crate) struct Nginx {
    process: Process,
    pub(super) address: Address,
}

impl Nginx {
    pub(super) async fn with_a_file(folder: &Path) -> Self {
        let tls = Certificate::new(folder);
        fs::create_dir_all(folder.join("v1")).unwrap();
        fs::write(folder.join("v1/secret"), "p".repeat(1024)).unwrap();
        let address = Address { port: free_port(), tls: Some(tls) };
        Self::start(folder, address, "", &format!("root {};", folder.display())).await
    }

    /// `http` and `server`: directives for these blocks.
    pub(super) async fn start(folder: &Path, address: Address, http: &str, server: &str) -> Self {
        let listen = match &address.tls {
            None => format!("listen 127.0.0.1:{};", address.port),
            Some(tls) => format!(
                "listen 127.0.0.1:{} ssl; ssl_protocols TLSv1.3;\n\
                 ssl_certificate {}; ssl_certificate_key {};",
                address.port,
                tls.certificate.display(),
                tls.key.display(),
            ),
        };
        let configuration = format!(
            "daemon off; master_process off; pid pid; error_log stderr;\n\
             events {{ worker_connections 1024; }}\n\
             http {{\naccess_log off; keepalive_requests 100000000;\n{http}\n\
             server {{\n{listen}\n{server}\n}}\n}}\n"
        );
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("nginx.conf"), configuration).unwrap();
        let mut command = Command::new("/usr/sbin/nginx");
        command.arg("-p").arg(folder).args(["-c", "nginx.conf"]);
        let nginx = Self { process: Process::start(&mut command, &folder.join("log")), address };
        wait("nginx", || async { Sender::http1(&nginx.address).await.is_ok() }).await;
        nginx
    }

    pub(crate) async fn client(&self) -> Asker {
        let address = self.address.clone();
        let sender = Sender::http1(&address).await.unwrap();
        let make = move |_| address.request(Method::GET, "secret", "", bytes::Bytes::new());
        Asker::Http { sender, make: Box::new(make) }
    }

    pub(crate) fn processor_ticks(&self) -> u64 {
        processor_ticks(self.process.0.id())
    }
}
