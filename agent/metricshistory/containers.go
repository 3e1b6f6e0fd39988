package metricshistory

import (
	"os"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/agent/runtime"
)

// containerSeries has the labels of a running container's series. They lack cAdvisor's labels id and name, so
// that a container that keeps crashing does not create new series.
type containerSeries struct {
	cgroup                                         string
	pid                                            int
	base                                           labels.Labels
	cpu, periods, throttled, workingSet, rss, ooms labels.Labels
	disks                                          map[string]pair
}

// networkSeries has the labels of a pod's interfaces.
type networkSeries struct {
	base       labels.Labels
	interfaces map[string]pair
}

// pair has the labels of two directions: received and transmitted, or read and written.
type pair struct{ in, out labels.Labels }

func runningSeries(base labels.Labels, p *runtime.Pod) (containers []*containerSeries, network *networkSeries) {
	for _, c := range p.Containers {
		if c.State != runtime.Running {
			continue
		}
		own := with(base, "container", c.Name, "image", c.ImageRef)
		containers = append(containers, &containerSeries{
			cgroup: p.Sandbox.CgroupPath + "/" + c.ID, pid: c.Pid, base: own, disks: map[string]pair{},
			cpu:        series(own, "container_cpu_usage_seconds_total", "cpu", "total"),
			periods:    series(own, "container_cpu_cfs_periods_total"),
			throttled:  series(own, "container_cpu_cfs_throttled_periods_total"),
			workingSet: series(own, "container_memory_working_set_bytes"),
			rss:        series(own, "container_memory_rss"),
			ooms:       series(own, "container_oom_events_total"),
		})
	}
	if len(containers) > 0 && p.Sandbox.NetNS != "" {
		network = &networkSeries{base: base, interfaces: map[string]pair{}}
	}
	return containers, network
}

func (s *Sampler) sampleContainers(p *podSeries) {
	network := p.network
	for _, c := range p.containers {
		used, err := s.cfg.Cgroups.Basic(c.cgroup)
		if err != nil { // The container has just exited.
			continue
		}
		c.add(s.cfg.Batch, &used)
		if network != nil && s.sampleNetwork(network, c.pid) {
			network = nil
		}
	}
}

func (c *containerSeries) add(b Batch, used *runtime.Usage) {
	b.Add(c.cpu, used.CPU.Seconds())
	b.Add(c.workingSet, float64(used.WorkingSet))
	b.Add(c.rss, float64(used.Anonymous))
	b.Add(c.ooms, float64(used.Kills))
	if used.Periods > 0 {
		b.Add(c.periods, float64(used.Periods))
		b.Add(c.throttled, float64(used.Throttled))
	}
	for _, disk := range used.Disks {
		l, ok := c.disks[disk.Device]
		if !ok {
			l = pair{
				series(c.base, "container_fs_reads_bytes_total", "device", disk.Device),
				series(c.base, "container_fs_writes_bytes_total", "device", disk.Device),
			}
			c.disks[disk.Device] = l
		}
		b.Add(l.in, float64(disk.BytesRead))
		b.Add(l.out, float64(disk.BytesWritten))
	}
}

// sampleNetwork reads a pod's interfaces through one of its processes, which is much cheaper than entering its
// network namespace. It reports whether the process still exists.
func (s *Sampler) sampleNetwork(n *networkSeries, pid int) bool {
	content, err := os.ReadFile(s.cfg.Proc + "/" + strconv.Itoa(pid) + "/net/dev")
	if err != nil {
		return false
	}
	for t := range interfaces(string(content), isPodInterface) {
		l, ok := n.interfaces[t.Interface]
		if !ok {
			l = pair{
				series(n.base, "container_network_receive_bytes_total", "interface", t.Interface),
				series(n.base, "container_network_transmit_bytes_total", "interface", t.Interface),
			}
			n.interfaces[strings.Clone(t.Interface)] = l
		}
		s.cfg.Batch.Add(l.in, float64(t.In.Bytes))
		s.cfg.Batch.Add(l.out, float64(t.Out.Bytes))
	}
	return true
}

// isPodInterface accepts eth0, and net0 to net9 as Multus names additional networks. A pod with NET_ADMIN can
// create any number of other interfaces.
func isPodInterface(name string) bool {
	return name == "eth0" || (len(name) == 4 && name[:3] == "net" && name[3] >= '0' && name[3] <= '9')
}
