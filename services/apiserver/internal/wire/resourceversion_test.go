package wire_test

import (
	"bytes"
	"math"
	"strconv"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// The labels move the metadata's length across the limits of one-byte and two-byte varints.
func TestSetResourceVersionMatchesTheEncoder(t *testing.T) {
	for _, base := range []int{0, 16_250} {
		for label := base; label < base+150; label++ {
			for _, revision := range []uint64{1, 10, 123_456, math.MaxUint64} {
				for _, stored := range []string{"", "99999999"} {
					p := pod(label, 0)
					p.ResourceVersion = stored
					raw := encode(t, p)
					p.ResourceVersion = strconv.FormatUint(revision, 10)
					want := encode(t, p)
					got := wire.SetResourceVersion(append([]byte("x"), raw...), 1, revision)
					if got[0] != 'x' || !bytes.Equal(got[1:], want) || wire.LayoutOf(raw).Size(revision) != len(want) {
						t.Fatalf("label of %d bytes, version %q set to %d: wrong bytes or size", label, stored, revision)
					}
				}
			}
		}
	}
}

func TestSetResourceVersionAddsMissingFields(t *testing.T) {
	for raw, want := range map[string]string{
		"":                          "\x0a\x03\x32\x017",
		"\x12\x00":                  "\x0a\x03\x32\x017\x12\x00",
		"\x0a\x03\x0a\x01a":         "\x0a\x06\x0a\x01a\x32\x017",
		"\x0a\x05\x0a\x01a\x42\x00": "\x0a\x08\x0a\x01a\x32\x017\x42\x00",
	} {
		got := wire.SetResourceVersion([]byte(raw), 0, 7)
		if string(got) != want || wire.LayoutOf([]byte(raw)).Size(7) != len(want) {
			t.Errorf("%q: got %q, want %q and its size", raw, got, want)
		}
	}
}

func TestSetResourceVersionDoesNotAllocate(t *testing.T) {
	raw := encode(t, pod(200, 200))
	buffer := make([]byte, 0, wire.LayoutOf(raw).Size(1000))
	allocations := testing.AllocsPerRun(10, func() { wire.SetResourceVersion(append(buffer, raw...), 0, 1000) })
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}
