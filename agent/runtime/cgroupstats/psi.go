package cgroupstats

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/musterhq/muster/agent/runtime"
)

// Pressure reads a file of pressure stall information (PSI), of a cgroup or of the host. The result is zero if
// the kernel has no PSI.
func Pressure(file string) runtime.Pressure {
	content, err := os.ReadFile(file)
	if err != nil {
		return runtime.Pressure{}
	}
	return pressureIn(string(content))
}

func pressureIn(text string) (out runtime.Pressure) {
	for line := range strings.Lines(text) {
		var who string
		var micros int64
		var w runtime.Wait
		if _, err := fmt.Sscanf(line, "%s avg10=%f avg60=%f avg300=%f total=%d", &who, &w.Avg10, &w.Avg60, &w.Avg300, &micros); err != nil {
			continue
		}
		w.Total = time.Duration(micros) * time.Microsecond
		if who == "some" {
			out.Some = w
		} else {
			out.All = w
		}
	}
	return out
}
