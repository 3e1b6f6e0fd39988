package migrate_test

import (
	"slices"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestTaggedImagesAreListed(t *testing.T) {
	c := newRecords(t)
	for tag, digest := range map[string]string{
		"example.com:5000/old:1":      "sha256:a",
		"example.com:5000/old:latest": "sha256:a",
		"example.com:5000/old:2":      "sha256:b",
		"example.com/new:1":           "sha256:c",
		"muster.internal/shop/web:1":  "sha256:d",
	} {
		c.put(state.Key{Resource: "_imagetags", Name: tag}, digest)
	}
	listed := state.Key{Resource: "_imagemanifests", Name: "example.com/new@sha256:c"}
	c.put(listed, "sha256:subject")
	c.toFloor(nil)
	for table, want := range map[string][]string{
		"_imagemanifests": {listed.Name, "example.com:5000/old@sha256:a", "example.com:5000/old@sha256:b", "muster.internal/shop/web@sha256:d"},
		"_imageunlisted":  {"example.com:5000/old"},
	} {
		var got []string
		for e := range c.replica.Store().View().List(table, "") {
			got = append(got, e.Key.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", table, got, want)
		}
	}
	if got := c.value(listed); got != "sha256:subject" {
		t.Errorf("the subject has become %q", got)
	}
}
