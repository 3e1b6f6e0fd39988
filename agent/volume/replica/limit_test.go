package replica_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
)

func TestTransferEndsAtItsTimeLimit(t *testing.T) {
	for stall, fails := range map[time.Duration]bool{12*time.Hour - time.Second: false, 12*time.Hour + time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, "data")
			a := r.nodes["a"]
			r.place("a", localvolume.Placement{Move: &localvolume.Move{To: "b", Stopping: true}})
			time.Sleep(5 * time.Second)
			r.write("a", "2")
			r.locked(func() { a.stall = stall })
			if err := a.seal("b"); (err != nil) != fails || fails && !strings.Contains(err.Error(), "time limit of 12h") {
				t.Errorf("after %v: %v", stall, err)
			}
		})
	}
}
