// overlay.json adds this file to cmd/muster for make bench PROFILE=DIR. Releases do not contain it.

package main

import (
	"bytes"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
)

func init() {
	address := os.Getenv("MUSTER_PROFILER")
	if address == "" {
		return
	}
	var cpu bytes.Buffer
	mux := http.NewServeMux()
	mux.HandleFunc("/start", func(http.ResponseWriter, *http.Request) { _ = pprof.StartCPUProfile(&cpu) })
	mux.HandleFunc("/cpu", func(w http.ResponseWriter, _ *http.Request) {
		pprof.StopCPUProfile()
		_, _ = cpu.WriteTo(w)
	})
	mux.HandleFunc("/heap", func(w http.ResponseWriter, _ *http.Request) {
		runtime.GC()
		_ = pprof.WriteHeapProfile(w)
	})
	go func() { _ = http.ListenAndServe(address, mux) }()
}
