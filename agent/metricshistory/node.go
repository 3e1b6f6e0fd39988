package metricshistory

import (
	"errors"
	"iter"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/agent/runtime"
)

const (
	// ticksPerSecond is USER_HZ, the unit of /proc/stat; see proc(5).
	ticksPerSecond = 100
	// sectorBytes is the unit of /proc/diskstats, whatever the device's sector size.
	sectorBytes = 512
)

var (
	// notDisk matches partitions and virtual block devices, which node-exporter omits too.
	notDisk = regexp.MustCompile(`^(z?ram|loop|fd|(h|s|v|xv)d[a-z]+|(nvme\d+n|mmcblk)\d+p)\d+$`)
	// hostEnd matches the host ends of pods' veth pairs, as Muster and common CNI plugins name them.
	hostEnd = regexp.MustCompile(`^(mp[0-9a-f]{12}$|veth|cali|lxc)`)
)

func (s *Sampler) nodeLabels() labels.Labels {
	return labels.FromStrings("node", s.cfg.Node, "instance", s.cfg.Node, "job", "node-exporter")
}

// sampleNode records node-exporter's series for CPU, memory, load, disks and the network.
func (s *Sampler) sampleNode() error {
	base := s.nodeLabels()
	var errs []error
	read := func(name string, record func(base labels.Labels, content string)) {
		content, err := os.ReadFile(s.cfg.Proc + "/" + name)
		errs = append(errs, err)
		record(base, string(content))
	}
	read("stat", s.addCPUs)
	read("meminfo", s.addMemory)
	read("loadavg", s.addLoad)
	read("diskstats", s.addDisks)
	// /proc/net belongs to the main thread, which may be in a pod's network namespace at this moment.
	read("thread-self/net/dev", s.addInterfaces)
	return errors.Join(errs...)
}

func (s *Sampler) addCPUs(base labels.Labels, stat string) {
	modes := [...]string{"user", "nice", "system", "idle", "iowait", "irq", "softirq", "steal"}
	for line := range strings.Lines(stat) {
		name, rest, _ := strings.Cut(line, " ")
		if name == "btime" {
			s.add(base, "node_boot_time_seconds", number(strings.TrimSpace(rest)))
		}
		if cpu, ok := strings.CutPrefix(name, "cpu"); ok && cpu != "" {
			ticks := strings.Fields(rest)
			for i := range min(len(modes), len(ticks)) {
				s.add(base, "node_cpu_seconds_total", number(ticks[i])/ticksPerSecond, "cpu", cpu, "mode", modes[i])
			}
		}
	}
}

func (s *Sampler) addMemory(base labels.Labels, meminfo string) {
	for line := range strings.Lines(meminfo) {
		switch key, value, _ := strings.Cut(line, ":"); key {
		case "MemTotal", "MemFree", "MemAvailable", "Buffers", "Cached", "SwapTotal", "SwapFree":
			s.add(base, "node_memory_"+key+"_bytes", number(strings.Trim(value, " kB\n"))*1024)
		}
	}
}

func (s *Sampler) addLoad(base labels.Labels, loadavg string) {
	if f := strings.Fields(loadavg); len(f) >= 3 {
		s.add(base, "node_load1", number(f[0]))
		s.add(base, "node_load5", number(f[1]))
		s.add(base, "node_load15", number(f[2]))
	}
}

// addDisks parses /proc/diskstats; see the kernel's Documentation/admin-guide/iostats.rst.
func (s *Sampler) addDisks(base labels.Labels, diskstats string) {
	for line := range strings.Lines(diskstats) {
		if f := strings.Fields(line); len(f) > 12 && !notDisk.MatchString(f[2]) {
			s.add(base, "node_disk_read_bytes_total", number(f[5])*sectorBytes, "device", f[2])
			s.add(base, "node_disk_written_bytes_total", number(f[9])*sectorBytes, "device", f[2])
			s.add(base, "node_disk_io_time_seconds_total", number(f[12])/1000, "device", f[2])
		}
	}
}

func (s *Sampler) addInterfaces(base labels.Labels, dev string) {
	for t := range interfaces(dev, func(name string) bool { return name != "lo" && !hostEnd.MatchString(name) }) {
		if t.In.Bytes == 0 && t.Out.Bytes == 0 {
			continue
		}
		device := with(base, "device", strings.ToValidUTF8(t.Interface, "_"))
		s.add(device, "node_network_receive_bytes_total", float64(t.In.Bytes))
		s.add(device, "node_network_receive_errs_total", float64(t.In.Errors))
		s.add(device, "node_network_receive_drop_total", float64(t.In.Dropped))
		s.add(device, "node_network_transmit_bytes_total", float64(t.Out.Bytes))
		s.add(device, "node_network_transmit_errs_total", float64(t.Out.Errors))
		s.add(device, "node_network_transmit_drop_total", float64(t.Out.Dropped))
	}
}

// interfaces parses the lines of /proc/net/dev whose interface is wanted.
func interfaces(dev string, wanted func(name string) bool) iter.Seq[runtime.Traffic] {
	packets := func(f []string) runtime.Packets {
		return runtime.Packets{Bytes: uint64(number(f[0])), Packets: uint64(number(f[1])), Errors: uint64(number(f[2])), Dropped: uint64(number(f[3]))}
	}
	return func(yield func(runtime.Traffic) bool) {
		for line := range strings.Lines(dev) {
			name, counters, ok := strings.Cut(strings.TrimSpace(line), ":")
			if !ok || !wanted(name) {
				continue
			}
			f := strings.Fields(counters) // eight for each direction
			if len(f) >= 16 && !yield(runtime.Traffic{Interface: name, In: packets(f), Out: packets(f[8:])}) {
				return
			}
		}
	}
}

func number(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64) // The kernel writes only numbers here.
	return n
}
