package cgroupstats

import (
	"testing"
	"time"

	"github.com/musterhq/muster/agent/runtime"
)

func TestPressure(t *testing.T) {
	got := pressureIn("some avg10=93.64 avg60=92.98 avg300=69.42 total=464730748\nfull avg10=0.00 avg60=0.50 avg300=0.00 total=12\n")
	want := runtime.Pressure{
		Some: runtime.Wait{Total: 464730748 * time.Microsecond, Avg10: 93.64, Avg60: 92.98, Avg300: 69.42},
		All:  runtime.Wait{Total: 12 * time.Microsecond, Avg60: 0.5},
	}
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
