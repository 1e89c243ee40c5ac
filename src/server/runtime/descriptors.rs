//! Keeps clients from using the file descriptors that storage, audit and other nodes need.

use strongroom_base::platform;

use crate::http::ListenerSettings;

/// Lowers the listeners' connection limits in proportion until they fit the process's limit of
/// open files. The server has raised that limit as far as it may.
pub(crate) fn fit_connections(listeners: &mut [ListenerSettings]) {
    let Some(limit) = platform::open_file_limit() else { return };
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let available = limit - RESERVED_MAX.min(limit / 2);
    let wanted: usize = listeners.iter().map(|listener| listener.connections_max).sum();
    if wanted <= available {
        return;
    }
    for listener in listeners {
        listener.connections_max = (listener.connections_max * available / wanted).max(1);
    }
    tracing::warn!(
        "the limit of {limit} open files leaves {available} for client connections, not the \
         {wanted} of `max_connections`: raise it to {} (systemd: LimitNOFILE; containers: \
         --ulimit nofile)",
        wanted + RESERVED_MAX,
    );
}

/// Descriptors for the log and the state, audit devices, other nodes, outbound connections and
/// each listener's overflow connections. At most half of the limit is reserved.
const RESERVED_MAX: usize = 1024;
