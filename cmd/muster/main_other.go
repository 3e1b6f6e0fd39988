//go:build !linux

package main

// tuneServer does nothing, because servers run only on Linux.
func tuneServer() {}

// serveIfWorker does nothing, because only servers have worker processes.
func serveIfWorker() {}
