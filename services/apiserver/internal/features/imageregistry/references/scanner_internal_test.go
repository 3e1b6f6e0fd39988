package references

import (
	"strings"
	"testing"
	"testing/iotest"
)

func TestAStreamNamesWhatItsTextNames(t *testing.T) {
	id := strings.Repeat("09af", 16)
	for text, want := range map[string]bool{
		"app@sha256:" + id:             true,
		"app:" + id + "2b":             true,
		`\"sha256\": \"` + id:          true,
		"host:5000:" + id:              true,
		":" + id[1:] + "0:" + id:       true,
		id:                             false,
		":" + id[1:]:                   false,
		":x" + id:                      false,
		":0" + id:                      false,
		":" + id[:32] + " " + id[32:]:  false,
		":" + strings.Repeat("ab", 32): false,
	} {
		wanted := Set{id: true}
		stream := newScanner(wanted, nil)
		stream.scanStream(iotest.OneByteReader(strings.NewReader(text)))
		for _, found := range []Set{wanted.In([]byte(text)), stream.found} {
			if found.Has(id) != want || (len(found) > 0) != want {
				t.Errorf("%s: found %v", text, found)
			}
		}
	}
}

func TestOnlyThePushOfASkippedDigestOutdatesACache(t *testing.T) {
	skipped := strings.Repeat("a", idLength)
	var c coverage
	newScanner(Set{}, &c).scan([]byte(":" + skipped))
	if c.covers(Set{skipped: true}) {
		t.Error("the cache covers a digest that it has skipped")
	}
	if !c.covers(Set{strings.Repeat("b", idLength): true}) {
		t.Error("an unrelated push outdates the cache")
	}
}
