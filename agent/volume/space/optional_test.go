package space_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
)

// newLender returns a rig with the optional copies "large" and "small" of 100 and 20 units. Its floors for them are 72 and 80 units.
func newLender(t *testing.T) *rig {
	r := &rig{T: t, local: directory.Driver{Dir: t.TempDir()}}
	r.Keeper = space.New(space.Config{
		Local: r.local,
		Disk:  func(string) (runtime.Disk, error) { return r.disk(), nil },
		Copies: func() []space.Grant {
			return []space.Grant{
				{Handle: "small", Dir: r.local.Path(".small"), Optional: true},
				{Handle: "large", Dir: r.local.Path(".large"), Optional: true},
			}
		},
	})
	r.SetCache(r)
	r.write(".large", 100)
	r.write(".small", 20)
	return r
}

func (r *rig) fits(request space.Request, units int64) bool {
	r.Helper()
	request.Bytes = units * unit
	err := r.Write(r.Context(), request, func(context.Context) error { return nil })
	if err != nil && !errors.Is(err, space.ErrNoSpace) {
		r.Fatal(err)
	}
	return err == nil
}

func (r *rig) expectSurplus(named []string, want ...string) {
	r.Helper()
	if got, isShort := r.Surplus(r.Context(), named); !slices.Equal(got, want) || isShort != (len(want) > 0) {
		r.Errorf("the surplus is %v (%t), want %v", got, isShort, want)
	}
}

func TestOptionalCopiesCountAsFreeAndGoLargestFirst(t *testing.T) {
	r := newLender(t)
	if withheld := r.Withheld(t.Context(), r.disk()); withheld > -120*unit {
		t.Errorf("%d units are withheld from new volumes", withheld/unit)
	}
	r.write("a", 190)
	r.write(".cache", 50)
	r.expectSurplus(nil)
	r.write("a", 220)
	r.expectSurplus(nil, "large")
	r.expectSurplus([]string{"large"}, "small")
}

func TestOptionalCopyLeavesMoreSpaceThanOthers(t *testing.T) {
	r := newLender(t)
	first := space.Request{Kind: space.Copy, Handle: "new", Optional: true}
	journal := space.Request{Kind: space.Journal, Handle: "large", Optional: true}
	if !r.fits(first, 190) || r.fits(first, 202) || !r.fits(journal, 202) || r.fits(journal, 215) {
		t.Error("the floors are not at 80 and 72 units")
	}
	if capture := (space.Request{Kind: space.Capture, Optional: true}); !r.fits(capture, 202) || r.fits(capture, 215) {
		t.Error("the floor of a capture is not at 72 units")
	}
	r.expectSurplus(nil)
	if !r.fits(space.Request{Kind: space.Copy, Handle: "new"}, 250) {
		t.Error("a requested copy does not fit")
	}
}

func TestHopelessOptionalCaptureKeepsTheCache(t *testing.T) {
	r := newLender(t)
	r.write(".cache", 50)
	capture := space.Request{Kind: space.Capture, Optional: true}
	if r.fits(capture, 300) || r.Size() == 0 {
		t.Errorf("the capture fits, or has left a cache of %d bytes", r.Size())
	}
	if !r.fits(capture, 200) {
		t.Error("the cache does not give way to a capture that then fits")
	}
}

func TestOptionalCopiesGiveWayToARestore(t *testing.T) {
	r := newLender(t)
	restore := space.Request{Kind: space.Volume, Handle: "new"}
	if r.fits(restore, 900) || r.fits(space.Request{Kind: space.Capture}, 300) {
		t.Fatal("the disk is larger than expected")
	}
	r.expectSurplus(nil)
	if r.fits(restore, 300) {
		t.Fatal("the restore fits beside the copies")
	}
	r.expectSurplus(nil, "large")
	if err := os.RemoveAll(r.local.Path(".large")); err != nil {
		t.Fatal(err)
	}
	r.expectSurplus(nil)
	if r.fits(space.Request{Kind: space.Copy, Handle: "large", Optional: true}, 1) {
		t.Error("the copy returns before the restore")
	}
	if !r.fits(restore, 300) {
		t.Error("the second attempt of the restore fails")
	}
}
