// Preloaded into the servers of outages.py. While the file $SLOW_DISK exists, an fsync takes a second for each of its bytes.
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

int fdatasync(int file) {
    (void)file;
    const char *flag = getenv("SLOW_DISK");
    struct stat status;
    for (int tenths = 0; flag && stat(flag, &status) == 0 && tenths < 10 * status.st_size; tenths++) {
        usleep(100000);
    }
    return 0;
}
