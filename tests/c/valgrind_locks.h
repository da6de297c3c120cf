/* Valgrind 3.19 runs no other thread while one waits in F_OFD_SETLKW, so two threads that lock one file deadlock under it.
 * Kerberos locks its ticket cache that way. This replacement for libc's function polls instead. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef __SANITIZE_ADDRESS__
int fcntl(int file, int command, ...) {
    va_list rest;
    va_start(rest, command);
    void *argument = va_arg(rest, void *);
    va_end(rest);
    if (command != F_OFD_SETLKW) return (int)syscall(SYS_fcntl, file, command, argument);
    while (syscall(SYS_fcntl, file, F_OFD_SETLK, argument) != 0) {
        if (errno != EAGAIN) return -1;
        usleep(1000);
    }
    return 0;
}
#endif
