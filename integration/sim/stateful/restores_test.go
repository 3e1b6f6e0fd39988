package stateful_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
)

var faultFlag = flag.String("fault", "", "the only fault of TestRestores, such as failover")

// TestRestores checks `muster restore`. A seed chooses an application, whose rows in one volume refer to files in a second
// volume, and its user's steps. The invariants are:
//
//   - restored: after a restore that reports success, both volumes have the restore point's data. That data is from one instant,
//     unless the restore point has a label.
//   - reversible: the state before that restore is a restore point too, unless a full disk has displaced it.
//   - replaced: data changes only through a pending restore, a failover or a deletion. A failure or a promotion ends a restore.
//   - version: restored data starts with the version that has written it, unless the restore has warned, or reports a failure.
//   - identity: a restore keeps the PersistentVolumes, and their standbys get the restored data.
//   - leftovers: no volume stays held, and each PVC that a restore leaves is reported.
//   - progress: without faults, a restore succeeds, and the application runs.
func TestRestores(t *testing.T) {
	reached := coverage{}
	all := randtest.Seeds(t, cmp.Or(*seedsFlag, randtest.Iterations(shopsPerCluster, 10*shopsPerCluster)))
	for seeds := range slices.Chunk(all, shopsPerCluster) {
		t.Run(fmt.Sprint(seeds[0]), func(t *testing.T) {
			for i, result := range simulateRestores(t, seeds) {
				reached.add(result)
				if result.violated != "" {
					t.Errorf("seed %d violates %s; repeat with MUSTER_TEST_SEED=%d and -seeds %d:\n%s", seeds[i], result.violated, seeds[0], len(seeds), result)
				}
			}
		})
	}
	t.Log(reached)
	if len(all) < 1000 {
		return
	}
	for _, kind := range slices.Concat(slices.Collect(maps.Keys(restoreFaults)), calmSteps, restoreOutcomes) {
		if reached[kind] == 0 {
			t.Errorf("%q never took effect", kind)
		}
	}
}

// shopsPerCluster is how many seeds share a cluster and its faults.
const shopsPerCluster = 10

// round is a backup between calm steps, and then a fault that meets the restores of all applications.
type round struct {
	backup bool
	fault  string
	node   int
	// abandon lets the users of killed clients wait for the servers to give up, which takes much virtual time.
	abandon bool
}

// generateRounds ends with a cluster restore at the latest, because the model does not follow the objects back in time.
func generateRounds(seed uint64) (rounds []round) {
	r := rand.New(rand.NewPCG(seed, 1))
	for count := pick(r, 1, 1, 1, 2); len(rounds) < count; {
		next := round{backup: r.IntN(2) == 0, node: r.IntN(nodes), abandon: r.IntN(10) == 0}
		next.fault = cmp.Or(*faultFlag, pick(r, append(slices.Sorted(maps.Keys(restoreFaults)), "failover")...))
		rounds = append(rounds, next)
		if next.fault == "restore-cluster" {
			break
		}
	}
	return rounds
}
