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
			noHostPaths := func() []string { return nil }
			go func() {
				_ = r.StopOverruns(t.Context(), noHostPaths, func(_ context.Context, o space.Overrun) { stopped <- o })
			}()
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

func TestOnlyTheHostPathThatFillsTheDiskIsStopped(t *testing.T) {
	for writer, isStopped := range map[string]bool{".uploads": true, ".other-program": false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, map[string]int64{})
			r.write(".library", 150)
			r.write(".uploads", 0)
			hostPaths := func() []string {
				paths := []string{r.local.Path(".uploads")}
				if r.disk().Available < 120*unit { // A pod starts late, with a large path that does not grow.
					paths = append(paths, r.local.Path(".library"))
				}
				return paths
			}
			stopped := make(chan space.Overrun, 100)
			go func() {
				_ = r.StopOverruns(t.Context(), hostPaths, func(_ context.Context, o space.Overrun) { stopped <- o })
			}()
			for units := 5; units < 245 && len(stopped) == 0; units += 5 {
				r.write(writer, units)
				time.Sleep(3100 * time.Millisecond)
			}
			if (len(stopped) > 0) != isStopped {
				t.Fatalf("while %s fills the disk, the node stops %d writers", writer, len(stopped))
			}
			if !isStopped {
				return
			}
			got := <-stopped
			if !strings.HasPrefix(got.String(), "The host path "+r.local.Path(writer)+" ") || got.Available < 80*unit {
				t.Errorf("the node stops %+v: %s", got, got)
			}
		})
	}
}
