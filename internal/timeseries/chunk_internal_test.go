package timeseries

import (
	"slices"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
)

// TestEncoderKeepsConstantSamples interrupts constant samples with new values and uneven times.
func TestEncoderKeepsConstantSamples(t *testing.T) {
	random := randtest.New(t)
	for rarity := 2; rarity < 4096; rarity *= 2 {
		var e encoder
		var want []sample
		var next sample
		for range 2*chunkSamples + 1 {
			next.t += 15 * second
			switch random.IntN(rarity) {
			case 0:
				next.v++
			case 1:
				next.t++
			}
			e.append(next.t, next.v)
			want = append(want, next)
			var got []sample
			for _, c := range e.snapshot() {
				var err error
				if got, err = c.decode(got); err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	}
}
