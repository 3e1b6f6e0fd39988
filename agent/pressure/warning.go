package pressure

import (
	"fmt"

	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/model/nodefault"
)

// warning returns the condition DiskLow for the first disk signal that is close to its highest threshold. Its message
// has no measurement, because each change is a write. was is the previous warning, which ends only with a margin.
func warning(thresholds []Threshold, observed Observations, was nodefault.Fault) nodefault.Fault {
	// On one disk, the threshold for images is usually reached first.
	for _, signal := range []Signal{ImageDisk, NodeDisk, ImageInodes, NodeInodes} {
		info, _ := of(signal)
		o, known := observed.Signals[signal]
		threshold := reserveOf(thresholds, signal, o.Capacity)
		if !known || threshold == 0 {
			continue
		}
		floor := diskpolicy.WarningFloor(o.Capacity, threshold)
		fault := nodefault.Fault{Reason: "LowSpace"}
		amount := formatBytes(threshold)
		if signal.inodes() {
			floor = diskpolicy.WarningInodeFloor(o.Capacity, threshold)
			fault.Reason = "LowInodes"
			amount = fmt.Sprint(threshold)
		}
		fault.Message = fmt.Sprintf("the node is running out of %s, and rejects new pods with less than %s free", info.what, amount)
		if fault == was {
			floor += (floor - threshold) / 8
		}
		if o.Available < floor {
			return fault
		}
	}
	return nodefault.Fault{}
}

func formatBytes(n int64) string {
	if n < 1<<30 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
}
