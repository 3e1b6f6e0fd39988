package pressure

import (
	"context"
	"time"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/runtime"
)

// Observe measures the host's memory, PIDs and the data directory's filesystem. It costs a few small reads.
func Observe(dataDir string) (Observations, error) {
	out, _, err := observe(dataDir)
	return out, err
}

// Check returns the host's pressure conditions, ignoring the image filesystem.
func (s Settings) Check(dataDir string) (node.Pressure, error) {
	thresholds, err := s.Thresholds()
	if err != nil {
		return node.Pressure{}, err
	}
	observed, err := Observe(dataDir)
	if err != nil {
		return node.Pressure{}, err
	}
	t := tracker{thresholds: thresholds}
	state, _ := t.evaluate(observed, time.Time{})
	return state, nil
}

func observe(dataDir string) (Observations, runtime.Disk, error) {
	available, all, err := node.Memory()
	if err != nil {
		return Observations{}, runtime.Disk{}, err
	}
	disk, err := runtime.DiskOf(dataDir)
	if err != nil {
		return Observations{}, disk, err
	}
	out := Observations{Signals: map[Signal]Observation{Memory: {available, all}}}
	out.add(disk, NodeDisk, NodeInodes)
	if available, all, ok := node.Processes(); ok {
		out.Signals[Processes] = Observation{available, all}
	}
	return out, disk, nil
}

// WithImages is like Observe, but also measures the image filesystem if the runtime responds. An unresponsive
// runtime makes the node NotReady anyway.
func WithImages(dataDir string, images runtime.Images) func(context.Context) (Observations, error) {
	return func(ctx context.Context) (Observations, error) {
		out, own, err := observe(dataDir)
		if err != nil {
			return out, err
		}
		if disk, err := images.ImageDisk(ctx); err == nil {
			out.add(disk, ImageDisk, ImageInodes)
			out.OneDisk = disk.ID == own.ID
		}
		return out, nil
	}
}

func (o Observations) add(d runtime.Disk, bytes, inodes Signal) {
	if d.Capacity > 0 {
		o.Signals[bytes] = Observation{d.Available, d.Capacity}
	}
	if d.Inodes > 0 { // Some filesystems allocate inodes dynamically.
		o.Signals[inodes] = Observation{d.InodesFree, d.Inodes}
	}
}
