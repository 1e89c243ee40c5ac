/* For `outages`: the memory of a killed server is taken apart a second later, so that the nodes that are
 * left have the processors to themselves meanwhile, as where each has a machine of its own.
 *
 *   cc -shared -fPIC -o target/apart.so chaos/apart.c
 *   LD_PRELOAD=$PWD/target/apart.so target/release/strongroom-chaos outages ...
 *
 * The system does that work when the last process that has the memory ends: here, one made for it.
 * Connections close sooner for it too, which flatters the figures through HAProxy. */
#define _GNU_SOURCE
#include <poll.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static _Alignas(16) char stack[1 << 16];
static struct pollfd server = {.events = POLLIN};

/* System calls alone: all that libc keeps for a thread is the server's. */
static int outlive(void *unused) {
    struct timespec later = {.tv_sec = 1};
    syscall(SYS_ppoll, &server, 1, NULL, NULL, 0);
    return syscall(SYS_nanosleep, &later, NULL);
}

__attribute__((constructor)) static void begin(int count, char **arguments) {
    if (count < 2 || strcmp(arguments[1], "server") != 0) return;
    server.fd = syscall(SYS_pidfd_open, getpid(), 0);
    if (server.fd < 0 || clone(outlive, stack + sizeof stack, CLONE_VM, NULL) < 0) abort();
    close(server.fd);
}
