// Package stats collects the resource usage of the node and its pods for /stats/summary, /metrics/resource
// and /metrics/cadvisor. It measures on demand and caches little. Package metricshistory samples a part
// of the same values periodically.
package stats

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"
	stats "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/agent/volume/persistent"
)

// The system containers of kubelet's stats summary.
const (
	Agent = stats.SystemContainerKubelet
	Pods  = stats.SystemContainerPods
)

// Runtime is the part of a container runtime that measures.
type Runtime interface {
	Pods(ctx context.Context) ([]runtime.Pod, error)
	Usage(ctx context.Context, podUID string) (pod runtime.Usage, containers map[string]runtime.Usage, err error)
	Traffic(ctx context.Context, podUID string) ([]runtime.Traffic, error)
	ImageDisk(ctx context.Context) (runtime.Disk, error)
}

// Config configures what is measured.
type Config struct {
	// Node is the node's name. DataDir is on the filesystem that pods write to (nodefs).
	Node, DataDir string
	Runtime       Runtime
	// Pod looks up a pod of this node in the API cache.
	Pod func(namespace, name string) (*corev1.Pod, bool)
	// Changes counts the changes to this node's pods in the API. The runtime's pods are cached until it
	// changes. Nil disables the cache.
	Changes func() uint64
	// Parts maps the names of system containers to their cgroups.
	Parts map[string]string
	// Volumes returns the last measured usage of a pod's persistent volumes.
	Volumes func(podUID string) []persistent.Usage
	// Disk measures a pod's ephemeral storage. It may be slow.
	Disk   func(ctx context.Context, p *corev1.Pod) (pod.Disk, error)
	Logger *slog.Logger
}

// Stats collects resource usage. It is safe for concurrent use.
type Stats struct {
	cfg   Config
	begun time.Time
	rates rates
	disks disks
	known known
}

// New returns Stats; Run must follow.
func New(cfg Config) *Stats { return &Stats{cfg: cfg, begun: time.Now(), disks: newDisks()} }

// Usage is the resource usage of the node and its pods.
type Usage struct {
	Node string
	Time time.Time
	// Machine is the usage of the whole host since Booted.
	Machine runtime.Usage
	Booted  time.Time
	Pods    []Pod
	// Extended is nil in the result of CPUAndMemory.
	Extended *Extended
}

// Extended has the node's stats beyond CPU and memory usage.
type Extended struct {
	// MemoryLimit is the node's total memory, in bytes.
	MemoryLimit int64
	// ProcessLimit is the maximum number of PIDs; 0 if unknown.
	Processes, ProcessLimit int64
	Traffic                 []runtime.Traffic
	// Disk is nodefs, and Images is imagefs.
	Disk, Images runtime.Disk
	Parts        []Part
}

// Part is a system container.
type Part struct {
	Name, Cgroup string
	Used         runtime.Usage
	Started      time.Time
}

// Pod is the usage of a pod that has a sandbox.
type Pod struct {
	runtime.Sandbox
	// Used and the containers' usage were measured at Time.
	Used       runtime.Usage
	Time       time.Time
	Containers []Container // running containers only
	Volumes    []persistent.Usage
	// Spec is the pod in the API; nil if it was deleted.
	Spec *corev1.Pod
	// The remaining fields are set only together with Usage.Extended.
	Traffic []runtime.Traffic
	// Disk is the ephemeral storage usage, measured at DiskTime; zero before the first measurement.
	Disk     pod.Disk
	DiskTime time.Time
}

// Container is the usage of a running container.
type Container struct {
	runtime.Container
	Used runtime.Usage
}

// CPUAndMemory measures only CPU and memory, which is cheap.
func (s *Stats) CPUAndMemory(ctx context.Context) (*Usage, error) {
	out := &Usage{Node: s.cfg.Node, Time: time.Now()}
	var err error
	if out.Machine, out.Booted, err = node.Usage(); err != nil {
		return nil, fmt.Errorf("measure the machine: %w", err)
	}
	pods, err := s.pods(ctx)
	if err != nil {
		return nil, fmt.Errorf("measure pods: %w", err)
	}
	for _, p := range pods {
		used, err := s.pod(ctx, p)
		switch {
		case err == nil:
			out.Pods = append(out.Pods, used)
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !errors.Is(err, runtime.ErrNotFound): // ErrNotFound means that the pod was just removed.
			s.cfg.Logger.Info("collecting stats of a pod failed", "namespace", p.Sandbox.Namespace, "pod", p.Sandbox.Name, "error", err)
		}
	}
	return out, nil
}

func (s *Stats) pod(ctx context.Context, p runtime.Pod) (Pod, error) {
	whole, each, err := s.cfg.Runtime.Usage(ctx, p.Sandbox.PodUID)
	if err != nil {
		return Pod{}, err
	}
	out := Pod{Sandbox: p.Sandbox, Used: whole, Time: time.Now(), Volumes: s.cfg.Volumes(p.Sandbox.PodUID)}
	if known, ok := s.cfg.Pod(p.Sandbox.Namespace, p.Sandbox.Name); ok && string(known.UID) == p.Sandbox.PodUID {
		out.Spec = known
	}
	for _, c := range p.Containers {
		if used, runs := each[c.ID]; runs && c.State == runtime.Running {
			out.Containers = append(out.Containers, Container{c, used})
		}
	}
	return out, nil
}

// All also measures the network and disks. Ephemeral storage is measured at most once a minute.
func (s *Stats) All(ctx context.Context) (*Usage, error) {
	out, err := s.CPUAndMemory(ctx)
	if err != nil {
		return nil, err
	}
	if out.Extended, err = s.extended(ctx); err != nil {
		return nil, err
	}
	out.Extended.Parts = s.parts(out.Booted)
	s.disks.ask(ctx)
	for i := range out.Pods {
		p := &out.Pods[i]
		if p.Traffic, err = s.cfg.Runtime.Traffic(ctx, p.PodUID); err != nil { // The pod may be terminating.
			s.cfg.Logger.Debug("collecting network stats of a pod failed", "namespace", p.Namespace, "pod", p.Name, "error", err)
		}
		p.Disk, p.DiskTime = s.disks.of(p.PodUID)
	}
	return out, nil
}

func (s *Stats) parts(booted time.Time) (out []Part) {
	for _, name := range slices.Sorted(maps.Keys(s.cfg.Parts)) {
		p := Part{Name: name, Cgroup: s.cfg.Parts[name], Started: booted}
		if name == Agent {
			p.Started = s.begun
		}
		var err error
		if p.Used, err = cgroupstats.Usage(p.Cgroup); err != nil { // The pods' cgroup does not exist before the first pod.
			s.cfg.Logger.Debug("collecting stats of a system container failed", "part", name, "error", err)
			continue
		}
		out = append(out, p)
	}
	return out
}

func (s *Stats) extended(ctx context.Context) (*Extended, error) {
	out := &Extended{}
	var err error
	if _, out.MemoryLimit, err = node.Memory(); err != nil {
		return nil, fmt.Errorf("measure the machine: %w", err)
	}
	if free, all, ok := node.Processes(); ok {
		out.Processes, out.ProcessLimit = all-free, all
	}
	if out.Traffic, err = runtime.TrafficOf(&netlink.Handle{}); err != nil {
		return nil, fmt.Errorf("measure the network: %w", err)
	}
	if out.Disk, err = runtime.DiskOf(s.cfg.DataDir); err != nil {
		return nil, err
	}
	if out.Images, err = s.cfg.Runtime.ImageDisk(ctx); err != nil {
		return nil, fmt.Errorf("measure the image filesystem: %w", err)
	}
	return out, nil
}
