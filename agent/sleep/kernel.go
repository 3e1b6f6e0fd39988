package sleep

import (
	"time"

	"golang.org/x/sys/unix"
)

// awaitPackets returns when every packet that saw the previous rules has been processed. A transaction of nftables
// does not wait for them, but a global memory barrier waits for an RCU grace period.
func awaitPackets() {
	const membarrierGlobal = 1
	if _, _, errno := unix.Syscall(unix.SYS_MEMBARRIER, membarrierGlobal, 0, 0); errno != 0 {
		time.Sleep(20 * time.Millisecond) // Kernels with nohz_full reject the call.
	}
}
