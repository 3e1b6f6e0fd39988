package host

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestNodeMetricsSize(t *testing.T) {
	const rejected = -1
	for text, want := range map[string]int64{"0": 0, "2Gi": 2 << 30, "100M": 1e8, "512": rejected, "512m": rejected, "1GB": rejected, "-1Gi": rejected} {
		var c cobra.Command
		var got int64
		addNodeMetricsFlag(&c, &got)
		if err := c.Flags().Set("node-metrics-size", text); err != nil {
			got = rejected
		}
		if got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}
