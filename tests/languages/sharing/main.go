// Deposits by goroutines. ../sharing.test.mjs describes the output.
package main

// #cgo pkg-config: zkcoord
// #include <zkcoord.h>
import "C"

import (
	"fmt"
	"log"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const deposits, timeout = 4, 60000

func check(status C.zkcoord_status) {
	if status != C.ZKCOORD_STATUS_OK {
		log.Fatal(C.GoString(C.zkcoord_status_name(C.int32_t(status))))
	}
}

func report(kind string, acquire func(**C.zkcoord_guard) C.zkcoord_status) {
	var balance atomic.Int64
	var workers sync.WaitGroup
	for i := 0; i < deposits; i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			var guard *C.zkcoord_guard
			check(acquire(&guard))
			defer C.zkcoord_guard_free(guard)
			before := balance.Load()
			time.Sleep(200 * time.Millisecond)
			balance.Store(before + 1)
		}()
		time.Sleep(50 * time.Millisecond)
	}
	workers.Wait()
	fmt.Printf("goroutines,%s,%d,%d\n", kind, deposits, balance.Load())
}

func main() {
	runtime.GOMAXPROCS(1)
	defer C.zkcoord_shutdown(5000)
	var client *C.zkcoord_client
	var mutex, write *C.zkcoord_mutex
	var sides *C.zkcoord_rw_lock
	var semaphore *C.zkcoord_semaphore
	var multi *C.zkcoord_multi_mutex
	var reentrant *C.zkcoord_reentrant_mutex
	paths := []*C.char{C.CString("/go/one"), C.CString("/go/two")}
	check(C.zkcoord_client_connect(C.CString(os.Args[1]), nil, &client, nil))
	check(C.zkcoord_mutex_new(client, C.CString("/go/mutex"), &mutex, nil))
	check(C.zkcoord_rw_lock_new(client, C.CString("/go/write"), &sides, nil))
	check(C.zkcoord_rw_lock_write(sides, &write, nil))
	check(C.zkcoord_semaphore_new(client, C.CString("/go/semaphore"), 1, &semaphore, nil))
	check(C.zkcoord_multi_mutex_new(client, &paths[0], 2, &multi, nil))
	check(C.zkcoord_reentrant_mutex_new(client, C.CString("/go/reentrant"), &reentrant, nil))

	type out = **C.zkcoord_guard
	report("mutex", func(guard out) C.zkcoord_status { return C.zkcoord_mutex_acquire(mutex, timeout, guard, nil) })
	report("write", func(guard out) C.zkcoord_status { return C.zkcoord_mutex_acquire(write, timeout, guard, nil) })
	report("semaphore", func(guard out) C.zkcoord_status {
		return C.zkcoord_semaphore_acquire(semaphore, 1, timeout, guard, nil)
	})
	report("multi", func(guard out) C.zkcoord_status { return C.zkcoord_multi_mutex_acquire(multi, timeout, guard, nil) })
	report("reentrant", func(guard out) C.zkcoord_status {
		return C.zkcoord_reentrant_mutex_acquire(reentrant, timeout, guard, nil)
	})
}
