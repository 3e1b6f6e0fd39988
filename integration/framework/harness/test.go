package harness

import (
	"context"
	"testing"
)

// ForTest is Up for a test, at whose end the cluster is removed. More flags are those of dev up.
func ForTest(t testing.TB, name, dir string, servers, nodes int, flags ...string) *Cluster {
	t.Helper()
	c, err := UpBy(t.Context(), Muster(), name, dir, servers, nodes, append(flags, OwnNames())...)
	t.Cleanup(func() {
		if err := c.Down(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}
