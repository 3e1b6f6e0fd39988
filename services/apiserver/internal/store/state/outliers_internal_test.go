package state

import (
	"fmt"
	"slices"
	"testing"
)

func TestOutliersDoNotShortenThePrefix(t *testing.T) {
	names := []string{"kube-root-ca.crt", "a", "settings", "z", "zz"}
	for i := range 100 {
		names = append(names, fmt.Sprintf("settings-of-%02d", i))
	}
	g := newGroup("configmaps", "default")
	for _, name := range names {
		g.put(&Entry{Key: StoredKey{g.space, name}})
	}
	var found []string
	for e := range g.from("") {
		if got, _ := g.get(e.Key.Name); got == e {
			found = append(found, e.Key.Name)
		}
	}
	slices.Sort(names)
	if g.prefix != "settings-of-" || !slices.Equal(found, names) {
		t.Errorf("the prefix is %q, and the names are %v", g.prefix, found)
	}
}
