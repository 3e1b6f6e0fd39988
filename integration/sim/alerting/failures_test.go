package alerting_test

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
)

var seedsFlag = flag.Int("seeds", 0, "number of seeds to run, starting with MUSTER_TEST_SEED")

const (
	// perCluster is how many seeds share a simulated cluster.
	perCluster = 12
	// observation outlasts the latest repair, a restart backoff and resolveWithin.
	observation = 52 * time.Minute
)

func TestSeeds(t *testing.T) {
	seeds := randtest.Seeds(t, cmp.Or(*seedsFlag, randtest.Iterations(perCluster, 5*perCluster)))
	for batch := range slices.Chunk(seeds, perCluster) {
		t.Run(fmt.Sprint(batch[0]), func(t *testing.T) {
			simulate(t, func(c *cluster) { c.playSeeds(batch) })
		})
	}
}

// world is the namespace of one seed. It has its own webhook, because each receiver has a rate limit.
type world struct {
	*cluster
	seed      uint64
	pattern   pattern
	namespace string
	victims   []*victim
	// neighbour is a healthy Deployment with a route.
	neighbour     string
	secretMissing bool
	// starts has the starts that the status has shown, and contradictions says where the status differed from the alerts.
	starts         []time.Time
	contradictions []string
}

type victim struct {
	name string
	down downtime
}

func (c *cluster) playSeeds(seeds []uint64) {
	var worlds []*world
	for _, seed := range seeds {
		worlds = append(worlds, c.newWorld(seed, drawPattern(seed)))
	}
	// The pods start first. Every schedule has a run at the beginning, so no period of a CronJob precedes its creation.
	began := time.Now().Add(time.Minute).Truncate(10 * time.Minute).Add(10 * time.Minute)
	for at := time.Duration(0); at < observation; at += time.Second {
		time.Sleep(time.Until(began.Add(at)))
		for _, w := range worlds {
			w.step(at)
		}
		if at%statusInterval == statusOffset {
			c.compareStatus(worlds, at)
		}
	}
	for _, w := range worlds {
		w.recordRuns(began)
		r := record{pattern: w.pattern, victims: w.victims, neighbour: w.neighbour, began: began, messages: c.receiver.received(w.namespace)}
		violations := slices.Concat(r.violations(), w.contradictions, w.unknownStarts(r.messages))
		if len(violations) > 0 {
			c.t.Errorf("seed %d: %v\n%s\n%s", w.seed, w.pattern, strings.Join(violations, "\n"), r.timeline())
		} else {
			c.t.Logf("seed %d: %v: %d messages", w.seed, w.pattern, len(r.messages))
		}
	}
}

func (c *cluster) newWorld(seed uint64, p pattern) *world {
	w := &world{cluster: c, seed: seed, pattern: p, namespace: fmt.Sprint("seed-", seed), neighbour: fmt.Sprint("neighbour-", seed)}
	c.apply(w.namespace, namespaceManifest, secretManifest)
	c.apply(w.namespace, workload{name: w.neighbour, replicas: 1, routed: true}.manifests()...)
	for i := range p.victims {
		name := fmt.Sprintf("victim-%d-%c", seed, 'a'+i)
		w.victims = append(w.victims, &victim{name: name})
		if p.kind == "CronJob" {
			schedule := fmt.Sprintf("*/%d * * * *", int(p.interval.Minutes()))
			c.apply(w.namespace, cronJob{name: name, schedule: schedule, policy: p.policy, takes: 10 * time.Second}.manifest())
		} else {
			c.apply(w.namespace, workload{kind: p.kind, name: name, replicas: p.replicas, routed: p.routed, needsSecret: true}.manifests()...)
		}
	}
	c.addReceiver(w.namespace, "webhook", w.namespace)
	return w
}

// step inflicts the faults of one second, and records which victims are down.
func (w *world) step(at time.Duration) {
	p := w.pattern
	w.setSecretMissing(p.faultAt(0, at) == missingSecret)
	w.request(w.namespace, w.neighbour)
	for i, v := range w.victims {
		f := p.faultAt(i, at)
		a := w.app(v.name)
		a.setFault(f)
		if p.kind == "CronJob" {
			if p.repaired && at == p.end {
				a.finishHungRuns(p.policy == "Replace")
			}
			continue
		}
		if f == crash || f == missingSecret {
			a.stop(1)
		}
		if p.routed {
			v.down = append(v.down, !w.request(w.namespace, v.name))
		} else {
			v.down = append(v.down, !w.hasEndpoint(v.name))
		}
	}
}

func (w *world) setSecretMissing(missing bool) {
	if missing == w.secretMissing {
		return
	}
	w.secretMissing = missing
	if missing {
		w.check(sdk.Delete[*corev1.Secret](w.t.Context(), w.Client, w.namespace, "database", sdk.DeleteOptions{}))
	} else {
		w.apply(w.namespace, secretManifest)
	}
}

// recordRuns counts a CronJob as down from one scheduled time to the next, unless a run has succeeded in between.
func (w *world) recordRuns(began time.Time) {
	if w.pattern.kind != "CronJob" {
		return
	}
	interval := w.pattern.interval
	for _, v := range w.victims {
		for at := time.Duration(0); at < observation; at += time.Second {
			due := began.Add(at).Truncate(interval)
			v.down = append(v.down, !w.app(v.name).startedWell(due, due.Add(interval)))
		}
	}
}
