package containerd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
)

// Usage implements runtime.Sandboxes.
func (r *Runtime) Usage(_ context.Context, podUID string) (pod runtime.Usage, containers map[string]runtime.Usage, err error) {
	unlock, _ := r.lockToRead(podUID)
	defer unlock()
	rec, err := r.state.readRecord(podUID)
	if err != nil {
		return pod, nil, err
	}
	if pod, err = cgroupstats.Usage(rec.CgroupPath); err != nil {
		return pod, nil, fmt.Errorf("measure pod %s: %w", podUID, err)
	}
	below, err := os.ReadDir(cgroupDir(rec.CgroupPath))
	if err != nil {
		return pod, nil, fmt.Errorf("measure pod %s: %w", podUID, err)
	}
	containers = map[string]runtime.Usage{}
	for _, c := range below {
		// Each running container has a cgroup named by its ID. It may exit at any time.
		if c.IsDir() {
			if used, err := cgroupstats.Usage(path.Join(rec.CgroupPath, c.Name())); err == nil {
				containers[c.Name()] = used
			}
		}
	}
	return pod, containers, nil
}

// Traffic implements runtime.Sandboxes.
func (r *Runtime) Traffic(_ context.Context, podUID string) ([]runtime.Traffic, error) {
	rec, err := r.state.readRecord(podUID)
	if err != nil || rec.HostNetwork {
		return nil, err
	}
	ns, err := netns.GetFromPath(r.state.nsPath(podUID, "net"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("measure the network of pod %s: %w", podUID, runtime.ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("measure the network of pod %s: %w", podUID, err)
	}
	defer ns.Close()
	inside, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("measure the network of pod %s: %w", podUID, err)
	}
	defer inside.Close()
	return runtime.TrafficOf(inside)
}
