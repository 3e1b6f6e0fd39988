package host

import (
	"errors"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/resource"
)

const (
	defaultNodeMetrics = 512 << 20
	// minNodeMetrics rejects a size whose unit is missing or misspelled.
	minNodeMetrics = 16 << 20
)

// addNodeMetricsFlag adds the flag that limits or disables a node's metrics history.
func addNodeMetricsFlag(c *cobra.Command, maxBytes *int64) {
	*maxBytes = defaultNodeMetrics
	c.Flags().Var((*nodeMetricsSize)(maxBytes), "node-metrics-size",
		"disk `SPACE` for the metrics history of this node and its pods, such as 1Gi; 0 disables and deletes the history")
}

// nodeMetricsSize is a pflag.Value in bytes.
type nodeMetricsSize int64

func (s *nodeMetricsSize) Type() string { return "quantity" }

func (s *nodeMetricsSize) String() string {
	return resource.NewQuantity(int64(*s), resource.BinarySI).String()
}

func (s *nodeMetricsSize) Set(text string) error {
	q, err := resource.ParseQuantity(text)
	if err != nil || !q.IsZero() && q.Value() < minNodeMetrics {
		return errors.New("expected 0, or a size of at least 16Mi, such as 512Mi or 2Gi")
	}
	*s = nodeMetricsSize(q.Value())
	return nil
}
