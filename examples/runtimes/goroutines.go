// Sixteen goroutines share a read-write lock, through cgo. With libzkcoord installed (docs/c.md):
//
//	go run examples/runtimes/goroutines.go
package main

// #cgo pkg-config: zkcoord
// #include <stdlib.h>
// #include <zkcoord.h>
import "C"

import (
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// check exits after a failure. Go runs no exit handlers of C, so it closes the client first.
func check(status C.zkcoord_status, err **C.zkcoord_error) {
	if status != C.ZKCOORD_STATUS_OK {
		log.Print(C.GoString(C.zkcoord_error_message(*err)))
		C.zkcoord_shutdown(5000)
		os.Exit(1)
	}
}

// openLock returns both sides of a lock. They keep the session open.
func openLock(hosts, path string) (read, write *C.zkcoord_mutex) {
	var err *C.zkcoord_error
	var client *C.zkcoord_client
	var lock *C.zkcoord_rw_lock
	cHosts, cPath := C.CString(hosts), C.CString(path)
	defer C.free(unsafe.Pointer(cHosts))
	defer C.free(unsafe.Pointer(cPath))

	check(C.zkcoord_client_connect(cHosts, nil, &client, &err), &err)
	defer C.zkcoord_client_free(client)
	check(C.zkcoord_rw_lock_new(client, cPath, &lock, &err), &err)
	defer C.zkcoord_rw_lock_free(lock)
	check(C.zkcoord_rw_lock_read(lock, &read, &err), &err)
	check(C.zkcoord_rw_lock_write(lock, &write, &err), &err)
	return read, write
}

// withLock calls work while it holds the lock.
func withLock(mutex *C.zkcoord_mutex, work func()) {
	var err *C.zkcoord_error
	var guard *C.zkcoord_guard
	check(C.zkcoord_mutex_acquire(mutex, 30000, &guard, &err), &err)
	defer C.zkcoord_guard_free(guard)
	work()
	check(C.zkcoord_guard_check(guard, &err), &err)
}

func main() {
	defer C.zkcoord_shutdown(5000)
	hosts := os.Getenv("ZKCOORD_HOSTS")
	if hosts == "" {
		hosts = "localhost:2181"
	}
	read, write := openLock(hosts, "/examples/goroutines")
	defer C.zkcoord_mutex_free(read)
	defer C.zkcoord_mutex_free(write)

	var started, version, overlaps atomic.Int64
	// visit notices if a writer runs at the same time.
	visit := func(change int64) {
		seen := version.Add(change)
		time.Sleep(time.Millisecond)
		if version.Load() != seen {
			overlaps.Add(1)
		}
	}
	var workers sync.WaitGroup
	for i := 0; i < 16; i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for started.Add(1) <= 1000 {
				withLock(write, func() { visit(1) })
				withLock(read, func() { visit(0) })
			}
		}()
	}
	workers.Wait()
	fmt.Println(version.Load(), "writes,", overlaps.Load(), "overlaps")
}
