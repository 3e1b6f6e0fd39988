//go:build long

// Package differential_test sends the same requests to Kubernetes and to Muster, and fails on each
// difference that testdata/exceptions.yaml does not list.
package differential_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/musterhq/muster/integration/bench/controlplane"
	"github.com/musterhq/muster/integration/framework/harness"
)

// minimumShare is the percentage of requests that must have the same result. A request with a
// listed exception does not count as the same.
const minimumShare = 96

func TestMain(m *testing.M) {
	if err := controlplane.Kubernetes.Install(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	harness.Main(m)
}

func TestDifferential(t *testing.T) {
	exceptions := loadExceptions(t)
	clusters := [2]*cluster{startKubernetes(t), startMuster(t)}
	var total tally
	complete := true
	// The order matters: create and fields need the seeds to be absent, and controllers adds nodes.
	for _, suite := range []struct {
		name string
		run  func(*pair)
	}{
		{"manifests", manifests}, {"create", create}, {"fields", fields}, {"update", update}, {"verbs", verbs},
		{"protocol", protocol}, {"admission", admission}, {"controllers", controllers},
	} {
		p := &pair{clusters: clusters, exceptions: exceptions}
		finished := false
		t.Run(suite.name, func(t *testing.T) {
			p.t = t
			p.prepare()
			suite.run(p)
			finished = true
		})
		complete = complete && finished
		if finished {
			fmt.Printf("%-12s %s\n", suite.name, p.tally)
			total = tally{total.requests + p.requests, total.same + p.same, total.excepted + p.excepted}
		}
	}
	if !complete {
		return
	}
	fmt.Printf("%-12s %s\n", "total", total)
	for _, e := range exceptions {
		fmt.Printf("%6d %s %s\n", e.uses, e.Difference, e.Field)
		if e.uses == 0 {
			t.Errorf("stale exception, remove it: %s %s", e.Difference, e.Field)
		}
	}
	if total.share() < minimumShare {
		t.Errorf("%.1f %% of the requests have the same result, want at least %d %%", total.share(), minimumShare)
	}
}

// tally counts the compared requests.
type tally struct{ requests, same, excepted int }

func (t tally) share() float64 { return 100 * float64(t.same) / float64(t.requests) }

func (t tally) String() string {
	return fmt.Sprintf("%d of %d requests have the same result (%.1f %%); %d are listed exceptions", t.same, t.requests, t.share(), t.excepted)
}
