package harness

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// NewCluster starts a dedicated cluster, and removes it when the test ends. The flags are those of
// `muster dev up`.
func NewCluster(t testing.TB, servers, nodes int, flags ...string) *Cluster {
	t.Helper()
	return NewClusterOf(t, Muster(), servers, nodes, append(flags, OwnNames())...)
}

// NewClusterOf is NewCluster for another binary.
func NewClusterOf(t testing.TB, muster string, servers, nodes int, flags ...string) *Cluster {
	t.Helper()
	dir := ShortTempDir(t)
	c, err := UpBy(t.Context(), muster, filepath.Base(dir), filepath.Join(dir, "c"), servers, nodes, flags...)
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// NewExampleCluster is NewCluster with the example images. It also returns the result of Admin.
func NewExampleCluster(t testing.TB, servers, nodes int, flags ...string) (*Cluster, Kubectl) {
	t.Helper()
	c := NewCluster(t, servers, nodes, flags...)
	Must(t, c.LoadImages(t.Context()))
	return c, c.Admin(t)
}

// Admin returns the administrator's kubectl. A failed test logs the cluster's pods, volume attachments and events.
func (c *Cluster) Admin(t testing.TB) Kubectl {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Kubectl(context.Background(), OwnKubectl(), "", "get", "pods,volumeattachments,events", "-A", "-o", "wide"))
		}
	})
	return KubectlAs(c.Kubeconfig())
}

// ShortTempDir is like t.TempDir, but its path is short enough to hold Unix sockets.
func ShortTempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "m")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Token creates a join token. The flags are those of `muster token create`.
func (c *Cluster) Token(t testing.TB, flags ...string) string {
	t.Helper()
	out := MustOutput(t, Muster(), append([]string{"token", "create", "--kubeconfig", c.Kubeconfig()}, flags...)...)
	return strings.TrimSpace(out)
}

// Buffer collects the output of a process, and can be read while the process runs.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns the output so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
