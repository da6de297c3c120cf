// Preloaded into the servers of outages.py. An fsync takes 4 s while the file $SLOW_DISK exists, and no time otherwise.
#include <stdlib.h>
#include <unistd.h>

int fdatasync(int file) {
    (void)file;
    const char *flag = getenv("SLOW_DISK");
    for (int tenths = 0; tenths < 40 && flag && access(flag, F_OK) == 0; tenths++) {
        usleep(100000);
    }
    return 0;
}
