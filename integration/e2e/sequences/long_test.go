//go:build long

package sequences_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
)

const perCluster = 16

var total = flag.Int("sequences", perCluster, "number of sequences in TestManySequences, rounded up to whole clusters")

// TestManySequences runs longer sequences, during which nodes fail. Each cluster has its own seed.
func TestManySequences(t *testing.T) {
	for _, seed := range randtest.Seeds(t, (*total+perCluster-1)/perCluster) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			runSequences(t, seed, plan{nodes: 3, sequences: perCluster, rounds: 6, steps: 4, nodeFailures: true})
		})
	}
}
