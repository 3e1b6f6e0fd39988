package worker_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/worker"
)

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "worker") {
		_ = worker.Serve(handle)
		return
	}
	m.Run()
}

func handle(request string) string {
	fmt.Println("noise")
	switch request {
	case "allocate":
		memory := bytes.Repeat([]byte{1}, 64<<20)
		time.Sleep(time.Hour)
		runtime.KeepAlive(memory)
	case "spin":
		for {
			runtime.Gosched()
		}
	case "block":
		time.Sleep(time.Hour)
	case "panic":
		panic("password")
	}
	return request
}

func TestLimits(t *testing.T) {
	process := worker.Process{Command: []string{os.Args[0], "worker"}}
	defer process.Stop()
	ample := worker.Limits{Memory: 1 << 30, CPU: time.Hour, Wall: time.Hour}
	var response string
	for _, c := range []struct {
		request string
		limits  worker.Limits
		want    string
	}{
		{"allocate", worker.Limits{Memory: 32 << 20, CPU: time.Hour, Wall: time.Hour}, "32 MiB of memory"},
		{"spin", worker.Limits{Memory: 1 << 30, CPU: 20 * time.Millisecond, Wall: time.Hour}, "20ms of CPU time"},
		{"block", worker.Limits{Memory: 1 << 30, CPU: time.Hour, Wall: time.Millisecond}, "more than 1ms"},
		{"panic", ample, "crashed"},
	} {
		err := process.Call(t.Context(), c.limits, c.request, &response)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.request, err, c.want)
		}
		err = process.Call(t.Context(), ample, c.want, &response)
		if err != nil || response != c.want {
			t.Errorf("after %s: got %q, %v", c.request, response, err)
		}
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := process.Call(cancelled, ample, "block", &response); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v after a cancellation", err)
	}
}
