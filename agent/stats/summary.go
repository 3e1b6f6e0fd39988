package stats

import (
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	stats "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// mainInterface is the default interface of a summary, as in kubelet.
const mainInterface = "eth0"

// Summary converts a measurement to kubelet's /stats/summary.
func (s *Stats) Summary(u *Usage) *stats.Summary {
	defer s.rates.forget(u.Time)
	w := writer{s, u, metav1.NewTime(u.Time)}
	out := &stats.Summary{Pods: []stats.PodStats{}}
	out.Node = stats.NodeStats{
		NodeName: u.Node, StartTime: metav1.NewTime(u.Booted), CPU: w.cpu("", u.Machine), Memory: w.memory(u.Machine, 0),
		Swap: w.swap(u.Machine), IO: w.io(u.Machine),
	}
	if extended := u.Extended; extended != nil {
		w.extended(&out.Node, extended)
	}
	for i := range u.Pods {
		w.now = metav1.NewTime(u.Pods[i].Time)
		out.Pods = append(out.Pods, w.pod(&u.Pods[i]))
	}
	return out
}

// writer turns what was measured into the types of the API.
type writer struct {
	*Stats
	usage *Usage
	now   metav1.Time // timestamp of the current entry
}

func (w writer) extended(n *stats.NodeStats, extended *Extended) {
	n.Memory = w.memory(w.usage.Machine, extended.MemoryLimit)
	n.Network = w.network(extended.Traffic)
	n.Fs = w.disk(extended.Disk)
	n.Runtime = &stats.RuntimeStats{ImageFs: w.disk(extended.Images), ContainerFs: w.disk(extended.Images)}
	for _, p := range extended.Parts {
		n.SystemContainers = append(n.SystemContainers, stats.ContainerStats{
			Name: p.Name, StartTime: metav1.NewTime(p.Started), CPU: w.cpu(p.Cgroup, p.Used), Memory: w.memory(p.Used, 0), Swap: w.swap(p.Used), IO: w.io(p.Used),
		})
	}
	if extended.ProcessLimit > 0 {
		n.Rlimit = &stats.RlimitStats{Time: w.now, MaxPID: &extended.ProcessLimit, NumOfRunningProcesses: &extended.Processes}
	}
}

func (w writer) pod(p *Pod) stats.PodStats {
	out := stats.PodStats{
		PodRef:    stats.PodReference{Name: p.Name, Namespace: p.Namespace, UID: p.PodUID},
		StartTime: metav1.NewTime(p.CreatedAt), Containers: []stats.ContainerStats{},
		CPU: w.cpu(p.PodUID, p.Used), Memory: w.memory(p.Used, p.Resources.MemoryBytes), Swap: w.swap(p.Used), IO: w.io(p.Used),
		ProcessStats: &stats.ProcessStats{ProcessCount: new(uint64(p.Used.Processes))},
	}
	for _, c := range p.Containers {
		one := stats.ContainerStats{
			Name: c.Name, StartTime: metav1.NewTime(c.StartedAt), CPU: w.cpu(c.ID, c.Used), Memory: w.memory(c.Used, memoryLimit(p.Spec, c.Name)),
			Swap: w.swap(c.Used), IO: w.io(c.Used),
		}
		if !p.DiskTime.IsZero() {
			one.Rootfs = part(p.DiskTime, w.usage.Extended.Images, p.Disk.Layers[c.Name])
			one.Logs = part(p.DiskTime, w.usage.Extended.Disk, p.Disk.Logs[c.Name])
		}
		out.Containers = append(out.Containers, one)
	}
	if w.usage.Extended == nil {
		return out
	}
	for _, v := range p.Volumes {
		out.VolumeStats = append(out.VolumeStats, volume(p.Namespace, v))
	}
	out.Network = w.network(p.Traffic)
	if !p.DiskTime.IsZero() {
		out.EphemeralStorage = part(p.DiskTime, w.usage.Extended.Disk, pod.Sum(p.Disk.Layers, p.Disk.Logs, p.Disk.Volumes))
		for name, size := range p.Disk.Volumes {
			out.VolumeStats = append(out.VolumeStats, stats.VolumeStats{Name: name, FsStats: *part(p.DiskTime, w.usage.Extended.Disk, size)})
		}
	}
	slices.SortFunc(out.VolumeStats, func(a, b stats.VolumeStats) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (w writer) cpu(name string, u runtime.Usage) *stats.CPUStats {
	out := &stats.CPUStats{Time: w.now, UsageCoreNanoSeconds: new(uint64(u.CPU)), PSI: psi(u.CPUPressure)}
	if cores, ok := w.rates.cores(name, u.CPU, w.now.Time); ok {
		out.UsageNanoCores = new(uint64(cores * 1e9))
	}
	return out
}

// memory sets AvailableBytes only if limit is not 0.
func (w writer) memory(u runtime.Usage, limit int64) *stats.MemoryStats {
	out := &stats.MemoryStats{
		Time: w.now, UsageBytes: new(uint64(u.Memory)), WorkingSetBytes: new(uint64(u.WorkingSet)), RSSBytes: new(uint64(u.Anonymous)),
		PageFaults: &u.PageFaults, MajorPageFaults: &u.MajorPageFaults, PSI: psi(u.MemoryPressure),
	}
	if limit > 0 {
		out.AvailableBytes = new(uint64(max(0, limit-u.WorkingSet)))
	}
	return out
}

func (w writer) swap(u runtime.Usage) *stats.SwapStats {
	return &stats.SwapStats{Time: w.now, SwapUsageBytes: new(uint64(u.Swap))}
}

// io returns nil if the kernel reports no I/O pressure.
func (w writer) io(u runtime.Usage) *stats.IOStats {
	if pressure := psi(u.DiskPressure); pressure != nil {
		return &stats.IOStats{Time: w.now, PSI: pressure}
	}
	return nil
}

func (w writer) network(all []runtime.Traffic) *stats.NetworkStats {
	if len(all) == 0 {
		return nil
	}
	out := &stats.NetworkStats{Time: w.now}
	for _, t := range all {
		one := stats.InterfaceStats{Name: t.Interface, RxBytes: &t.In.Bytes, RxErrors: &t.In.Errors, TxBytes: &t.Out.Bytes, TxErrors: &t.Out.Errors}
		if t.Interface == mainInterface {
			out.InterfaceStats = one
		}
		out.Interfaces = append(out.Interfaces, one)
	}
	return out
}

func (w writer) disk(d runtime.Disk) *stats.FsStats {
	return part(w.now.Time, d, safedir.Size{Bytes: d.Capacity - d.Available, Inodes: d.Inodes - d.InodesFree})
}

// part returns the stats of something that uses part of a filesystem.
func part(at time.Time, d runtime.Disk, used safedir.Size) *stats.FsStats {
	return &stats.FsStats{
		Time: metav1.NewTime(at), AvailableBytes: new(uint64(d.Available)), CapacityBytes: new(uint64(d.Capacity)), UsedBytes: new(uint64(used.Bytes)),
		InodesFree: new(uint64(d.InodesFree)), Inodes: new(uint64(d.Inodes)), InodesUsed: new(uint64(used.Inodes)),
	}
}

func volume(namespace string, v persistent.Usage) stats.VolumeStats {
	out := stats.VolumeStats{Name: v.Name,
		Time: metav1.NewTime(v.Time), CapacityBytes: new(uint64(v.Capacity)), AvailableBytes: new(uint64(v.Available)), UsedBytes: new(uint64(v.Used)),
		Inodes: new(uint64(v.Files)), InodesFree: new(uint64(v.FilesFree)), InodesUsed: new(uint64(v.FilesUsed))}
	if v.Claim != "" {
		out.PVCRef = &stats.PVCReference{Namespace: namespace, Name: v.Claim}
	}
	return out
}

// psi returns nil if the kernel reports no PSI.
func psi(p runtime.Pressure) *stats.PSIStats {
	if p == (runtime.Pressure{}) {
		return nil
	}
	data := func(w runtime.Wait) stats.PSIData {
		return stats.PSIData{Total: uint64(w.Total), Avg10: w.Avg10, Avg60: w.Avg60, Avg300: w.Avg300}
	}
	return &stats.PSIStats{Some: data(p.Some), Full: data(p.All)}
}
