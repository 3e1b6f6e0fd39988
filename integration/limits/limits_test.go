//go:build long

// Package limits_test stores the largest and deepest valid objects of every kind, and checks that the server stays within
// its memory, becomes idle again and keeps serving a small client. The test knows none of the server's limits: it shrinks
// each object until the server accepts it.
package limits_test

import (
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

var (
	alone       = flag.Bool("alone", true, "also grow each value alone; without that, the test stores one object of each kind")
	everyReader = flag.Bool("every-reader", false, "read the YAML, the history and an undo plan of every kind, not only of a few")
)

// slowlyRead are the kinds for the readers that take seconds, and that treat all kinds alike.
var slowlyRead = []string{"ConfigMap", "CustomResourceDefinition", "Deployment", "Document", "Secret", "StatefulSet"}

func TestMain(m *testing.M) { harness.Main(m) }

func TestLargestObjects(t *testing.T) {
	s := startServer(t)
	s.admin.must(t, http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", readObjects(t, "testdata/documents.yaml")[0])
	s.ensureNamespace(t, namespace)
	s.addNode(t)
	s.addReceiver(t)
	s.openDashboard(t)
	bystander := s.newBystander(t)
	stop := bystander.keepWorking(t)
	defer func() { stop() }()

	g := grower{server: s, tried: map[string]bool{}}
	var removals []func()
	for _, k := range s.storedKinds(t) {
		var largest object
		t.Run(k.Kind, func(t *testing.T) { largest = g.testKind(t, k) })
		harness.Must(t, s.Exited())
		if largest != nil {
			removals = append(removals, func() { s.remove(t, k, largest) })
		}
	}
	s.readCluster(t)

	stop()
	s.restart(t)
	stop = bystander.keepWorking(t)
	s.measure(t, func() string {
		s.openDashboard(t)
		s.awaitIdle(t, 3*time.Second)
		return "restart"
	})
	s.readCluster(t)
	s.measure(t, func() string {
		for _, remove := range removals {
			remove()
		}
		s.awaitIdle(t, 3*time.Second)
		return "deletion"
	})
	t.Logf("the server had at most %d MiB", s.peak>>20)
}

// grower finds the largest objects.
type grower struct {
	*server
	// tried has the growths that have been tried alone, by growthKey.
	tried map[string]bool
}

// growthKey is the same for all kinds if they share the field's type, so that such a field grows alone only once.
func growthKey(k kind, g growth) string {
	name := g.String()
	if strings.HasPrefix(name, "metadata.") {
		return name
	}
	if _, inPod, ok := strings.Cut(name, "template."); ok {
		return "pods " + inPod
	}
	return k.storeName() + " " + name
}

// testKind grows the values of each sample alone. Then it grows all lists and maps of the first sample together, which
// exposes costs that multiply. It returns that object, which stays stored.
func (g grower) testKind(t *testing.T, k kind) (largest object) {
	start := g.Used()
	g.followTable(t, k.storeName())
	samples := g.samples(t, k)
	if *alone {
		for _, sample := range samples {
			g.growEach(t, k, sample)
		}
	}
	growths := slices.DeleteFunc(g.validGrowths(t, k, samples[0]), func(one growth) bool {
		return one.how == "long" || slices.Contains(one.path, "ownerReferences") // The garbage collector removes absent owners.
	})
	g.measure(t, func() string {
		largest = g.growTogether(t, k, samples[0], growths)
		return fmt.Sprintf("%d values together, %d kB", len(growths), len(encode(largest))/1000)
	})
	g.measure(t, func() string {
		g.readObject(t, k, largest)
		if *everyReader || slices.Contains(slowlyRead, k.Kind) {
			g.readSlowly(t, k, largest)
		}
		return "readers"
	})
	t.Logf("%s took %.1f s of CPU time", k.Kind, (g.Used() - start).Seconds())
	return largest
}

// growEach grows each list and map alone, and then the strings together.
func (g grower) growEach(t *testing.T, k kind, sample object) {
	var long []growth
	for _, one := range g.validGrowths(t, k, sample) {
		key := growthKey(k, one)
		switch {
		case g.tried[key]:
		case one.how == "long":
			long = append(long, one)
		default:
			g.growAlone(t, k, sample, one)
		}
		g.tried[key] = true
	}
	if len(long) > 0 {
		g.measure(t, func() string {
			obj := g.growTogether(t, k, sample, long)
			g.discard(t, k, obj)
			return fmt.Sprintf("%d long strings, %d kB", len(long), len(encode(obj))/1000)
		})
	}
}

func (g grower) validGrowths(t *testing.T, k kind, sample object) (valid []growth) {
	path := k.collection(sample) + "?fieldValidation=Strict&dryRun=All"
	g.admin.must(t, http.MethodPost, path, sample)
	for _, alternatives := range candidates(sample, nil) {
		i := slices.IndexFunc(alternatives, func(one growth) bool { return g.accepts(t, path, one.apply(sample, 2)) })
		if i >= 0 {
			valid = append(valid, alternatives[i])
		}
	}
	return valid
}

func (g grower) growAlone(t *testing.T, k kind, sample object, one growth) {
	g.measure(t, func() string {
		n := one.fitting(sample, requestSize)
		for !g.accepts(t, k.collection(sample), one.apply(sample, n)) {
			if n == 0 {
				t.Fatalf("%s: the server rejects the sample itself", one)
			}
			n /= 2
		}
		if one.how == "deep" {
			g.readObject(t, k, sample)
			g.readSlowly(t, k, sample)
		}
		g.discard(t, k, sample)
		return fmt.Sprintf("%s: %d", one, n)
	})
}

// discard lets the controllers and the open views process an object, and removes it.
func (s *server) discard(t *testing.T, k kind, obj object) {
	s.awaitIdle(t, 50*time.Millisecond)
	s.get(t, k.path(obj), tableType)
	s.remove(t, k, obj)
}

// growTogether shares the size of a request among the growths. A list grows by copies of its original first item.
func (g grower) growTogether(t *testing.T, k kind, sample object, growths []growth) object {
	// Each growth has its own limit. Some also exclude earlier ones, such as those of two maps that must not share a key.
	counts, compatible := make([]int, len(growths)), sample
	for i, one := range growths {
		n := one.fitting(sample, requestSize/len(growths))
		for n > 0 && !g.accepts(t, k.collection(sample)+"?dryRun=All", one.apply(compatible, n)) {
			n /= 2
		}
		counts[i], compatible = n, one.apply(compatible, min(n, 1))
	}
	for {
		obj := sample
		for i, one := range growths {
			obj = one.apply(obj, counts[i])
		}
		if g.accepts(t, k.collection(obj), obj) {
			return obj
		}
		if slices.Max(counts) == 0 {
			t.Fatal("the server rejects the sample itself")
		}
		for i := range counts {
			counts[i] /= 2
		}
	}
}

// accepts creates an object. A response other than a success or a rejection of the object ends the test.
func (s *server) accepts(t *testing.T, path string, obj object) bool {
	t.Helper()
	code, _, err := s.admin.do(t.Context(), http.MethodPost, path, jsonType, obj)
	switch code {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return false
	}
	harness.Must(t, err)
	return true
}

// remove deletes an object, and waits until it is gone.
func (s *server) remove(t *testing.T, k kind, obj object) {
	t.Helper()
	s.admin.must(t, http.MethodPatch, k.path(obj), object{"metadata": object{"finalizers": nil}})
	options := object{"gracePeriodSeconds": 0, "propagationPolicy": "Background"}
	code, _, err := s.admin.do(t.Context(), http.MethodDelete, k.path(obj), jsonType, options)
	if code != http.StatusNotFound { // A controller may have deleted the object, such as Endpoints without a Service.
		harness.Must(t, err)
	}
	poll.True(t, k.path(obj)+" is deleted", func() bool {
		code, _, _ := s.admin.do(t.Context(), http.MethodGet, k.path(obj), tableType, nil)
		return code == http.StatusNotFound
	})
}
