// Package osthread runs code that changes the state of its thread, such as its namespaces.
package osthread

import "runtime"

// Run calls f on a dedicated thread and returns its error. The thread stays locked, so it exits afterwards and no
// other goroutine inherits its state.
func Run(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		done <- f()
	}()
	return <-done
}
