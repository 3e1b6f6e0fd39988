package requeue_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

func TestSooner(t *testing.T) {
	for _, c := range [][3]time.Duration{{1, 2, 1}, {0, 2, 2}, {-1, 2, 2}, {0, 0, 0}, {-1, -2, 0}} {
		if got, swapped := requeue.Sooner(c[0], c[1]), requeue.Sooner(c[1], c[0]); got != c[2] || swapped != c[2] {
			t.Errorf("Sooner(%d, %d) = %d, and %d with swapped arguments; want %d", c[0], c[1], got, swapped, c[2])
		}
	}
}
