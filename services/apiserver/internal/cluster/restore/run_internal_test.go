package restore

import (
	"slices"
	"testing"
	"time"
)

func TestNamespacesTakeTurns(t *testing.T) {
	var all []request
	for _, namespace := range []string{"a", "a", "b", "c"} {
		all = append(all, request{Claim: ref{Namespace: namespace}})
	}
	var order string
	for _, r := range inTurn(slices.Values(all), map[string]time.Time{"a": time.Unix(2, 0), "b": time.Unix(1, 0)}) {
		order += r.Claim.Namespace
	}
	if order != "cbaa" {
		t.Errorf("the order is %s", order)
	}
}
