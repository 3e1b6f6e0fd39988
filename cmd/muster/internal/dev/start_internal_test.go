package dev

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func TestStartWarnsOnlyWithoutAResponse(t *testing.T) {
	// A relative directory keeps the socket's path short.
	t.Chdir(t.TempDir())
	self, err := readStat(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{Name: "slow", dir: ".", Balancer: Process{Pid: os.Getpid(), StartTime: self.startTime}}
	m := &Member{Name: "node1", Role: Node}
	warnings := func(t *testing.T) string {
		var out strings.Builder
		if err := c.awaitStart(t.Context(), m, containerdProcess, &out); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}

	synctest.Test(t, func(t *testing.T) {
		const want = "node1/containerd has started, but does not respond yet"
		if got := warnings(t); !strings.Contains(got, want) {
			t.Errorf("without a response, the output is %q, want %q", got, want)
		}
	})

	socket := c.containerdSocket(m)
	if err := os.MkdirAll(filepath.Dir(socket), 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if got := warnings(t); got != "" {
		t.Errorf("with a response, the output is %q, want none", got)
	}
}
