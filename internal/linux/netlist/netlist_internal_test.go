package netlist

import (
	"errors"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestInterruptedDumpIsRetried(t *testing.T) {
	for interruptions, want := range map[int]error{0: nil, tries - 1: nil, tries: netlink.ErrDumpInterrupted} {
		asked := 0
		_, err := Whole(func() ([]int, error) {
			asked++
			if asked <= interruptions {
				return nil, netlink.ErrDumpInterrupted
			}
			return nil, nil
		})
		if !errors.Is(err, want) || asked != min(interruptions+1, tries) {
			t.Errorf("%d interruptions: %v after %d tries", interruptions, err, asked)
		}
	}
}
