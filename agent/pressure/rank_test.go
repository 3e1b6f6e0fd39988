package pressure_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func candidate(name string, priority int32, used, requested int64) pressure.Candidate {
	return pressure.Candidate{
		Pod:  &corev1.Pod{Name: name, UID: types.UID(name), Spec: corev1.PodSpec{Priority: new(priority)}},
		Used: used, Requested: requested,
	}
}

func TestRank(t *testing.T) {
	all := []pressure.Candidate{
		candidate("modest", 0, 900, 1000), candidate("little more", 0, 110, 100), candidate("unasked", 0, 500, 0),
		candidate("important", 10, 9000, 0), candidate("important and modest", 10, 1, 1000), candidate("much more", 0, 2000, 1000),
	}
	pressure.Rank(all)
	var names []string
	for _, c := range all {
		names = append(names, c.Pod.Name)
	}
	if got := strings.Join(names, ", "); got != "much more, unasked, little more, important, modest, important and modest" {
		t.Error(got)
	}
}

// No pod that keeps to what it asked for goes before one that does not, and of those that
// are alike in this no one goes before a less important one. The order does not depend on
// the one before.
func TestRankIsFair(t *testing.T) {
	random := randtest.New(t)
	for range 500 {
		var all []pressure.Candidate
		for i := range random.IntN(8) {
			all = append(all, candidate(string(rune('a'+i)), random.Int32N(3), random.Int64N(5), random.Int64N(5)))
		}
		pressure.Rank(all)
		for i := 1; i < len(all); i++ {
			a, b := all[i-1], all[i]
			overA, overB := a.Used > a.Requested, b.Used > b.Requested
			if (!overA && overB) || (overA == overB && (*a.Pod.Spec.Priority > *b.Pod.Spec.Priority ||
				(*a.Pod.Spec.Priority == *b.Pod.Spec.Priority && a.Used-a.Requested < b.Used-b.Requested))) {
				t.Fatalf("%+v goes before %+v", a, b)
			}
		}
		again := slices.Clone(all)
		random.Shuffle(len(again), func(i, j int) { again[i], again[j] = again[j], again[i] })
		pressure.Rank(again)
		if !slices.Equal(all, again) {
			t.Fatalf("%v and %v", all, again)
		}
	}
}
