/* For LD_PRELOAD: while the file that SLOW_DISK names is there, each flush takes 200 ms longer. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int flush(long call, int file) {
    if (access(getenv("SLOW_DISK"), F_OK) == 0) {
        usleep(200000);
    }
    return syscall(call, file);
}

int fsync(int file) { return flush(SYS_fsync, file); }

int fdatasync(int file) { return flush(SYS_fdatasync, file); }
