package restore

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestTimesOfBackupsFollowTheirRevisions(t *testing.T) {
	const now = 1000
	for _, c := range []struct{ taken, want []int64 }{
		{[]int64{100, 200, 300}, []int64{100, 200, 300}},
		{[]int64{100, 9000, 9100, 400}, []int64{100, 398, 399, 400}},
		{[]int64{100, 200, 5}, []int64{100, 200, 201}},
	} {
		var saved []SavedClaim
		for i, seconds := range c.taken {
			saved = append(saved, SavedClaim{Snapshot: fmt.Sprint(i), Taken: time.Unix(seconds, 0), revision: uint64(i)})
		}
		correctTimes(saved, time.Unix(now, 0))
		var got []int64
		for _, s := range saved {
			got = append(got, s.Taken.Unix())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%v became %v, want %v", c.taken, got, c.want)
		}
	}
}
