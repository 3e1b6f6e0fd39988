package space_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/volume/space"
)

func TestOnlyTheVolumeThatFillsTheDiskBeyondItsSizeIsStopped(t *testing.T) {
	for writer, want := range map[string]string{"runaway": "runaway", "large": "", ".other-program": ""} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, map[string]int64{"database": 10, "runaway": 10, "large": 400})
			r.write("database", 150) // It is furthest over its size, but no longer grows.
			stopped := make(chan space.Overrun, 100)
			go func() { _ = r.StopOverruns(t.Context(), func(_ context.Context, o space.Overrun) { stopped <- o }) }()
			for units := 5; units < 245 && len(stopped) == 0; units += 5 {
				r.write(writer, units)
				time.Sleep(3100 * time.Millisecond)
			}
			var got space.Overrun
			if len(stopped) > 0 {
				got = <-stopped
			}
			if got.Handle != want || (want != "" && got.Available < 80*unit) {
				t.Errorf("while %s fills the disk, the node stops %+v", writer, got)
			}
			if want != "" && !strings.Contains(got.String(), "/"+want+" on the node") {
				t.Errorf("the message does not say where the files are: %s", got)
			}
		})
	}
}
