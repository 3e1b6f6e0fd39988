//go:build long

package volumes_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// diskCluster has the snapshot API, and its nodes keep their volumes on a dedicated file system.
type diskCluster struct{ *harness.Cluster }

func newDiskCluster(tb testing.TB, kind string, nodes int, flags ...string) diskCluster {
	cluster, _ := harness.NewExampleCluster(tb, 1, nodes, flags...)
	c := diskCluster{cluster}
	for i := range nodes {
		node := fmt.Sprint("node", i+1)
		if _, err := os.Stat(filepath.Dir(c.disk(node))); err != nil {
			tb.Fatal(err)
		}
		// The mount, and with it the loop device, ends with the node's mount namespace.
		c.MustExec(tb, node, "sh", "-ec", `truncate -s 8G "$1"; mkfs.$2 -q "$1"; mkdir -p "$3"; mount -o loop "$1" "$3"`,
			"sh", filepath.Join(c.Dir, node+".img"), kind, c.disk(node))
	}
	c.muster(tb, "volume", "snapshot-api")
	return c
}

// disk returns a node's volumes directory.
func (c diskCluster) disk(node string) string {
	return filepath.Join(c.Dir, node, "agent", "volumes")
}

func (c diskCluster) muster(tb testing.TB, args ...string) {
	tb.Helper()
	if err := c.try(tb, args...); err != nil {
		tb.Fatal(err)
	}
}

func (c diskCluster) try(tb testing.TB, args ...string) error {
	_, err := harness.Run(tb.Context(), "", harness.Muster(), append(args, "--kubeconfig", c.Kubeconfig())...)
	return err
}
