package agent

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/agent/stats"
	"github.com/musterhq/muster/agent/volume/persistent"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// newStats creates the resource usage collector for the node and its pods.
func (a *Agent) newStats() *stats.Stats {
	parts := map[string]string{stats.Pods: a.cfg.CgroupParent}
	if own := cgroupstats.Own(); own != "" {
		parts[stats.Agent] = own
	}
	var changes atomic.Uint64
	a.pods.OnChange(func(_, _ *corev1.Pod) { changes.Add(1) })
	return stats.New(stats.Config{
		Node: a.cfg.NodeName, DataDir: a.cfg.DataDir, Runtime: a.cfg.Runtime, Pod: a.pods.Get, Changes: changes.Load, Parts: parts,
		Volumes: a.volumeUsage,
		Disk: func(ctx context.Context, p *corev1.Pod) (pod.Disk, error) {
			manager := a.manager.Load()
			if manager == nil {
				return pod.Disk{}, runtime.ErrNotFound
			}
			used, err := manager.Measure(ctx, p, true)
			return used.Disk, err
		},
		Logger: a.cfg.Logger.With("component", "stats"),
	})
}

func (a *Agent) volumeUsage(podUID string) []persistent.Usage {
	if volumes := a.volumes.Load(); volumes != nil {
		return volumes.Usage(podUID)
	}
	return nil
}

// Usage returns the resource usage of the node and its pods.
func (s *service) Usage(ctx context.Context, _ *agentv1.UsageRequest) (*agentv1.UsageResponse, error) {
	used, err := s.agent.stats.CPUAndMemory(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	resp := &agentv1.UsageResponse{Node: measured(used.Time, used.Machine, used.Booted)}
	for i := range used.Pods {
		resp.Pods = append(resp.Pods, podUsage(&used.Pods[i]))
	}
	return resp, nil
}

func podUsage(p *stats.Pod) *agentv1.PodUsage {
	out := &agentv1.PodUsage{Namespace: p.Namespace, Name: p.Name, Uid: p.PodUID, Usage: measured(p.Time, p.Used, p.CreatedAt)}
	for _, c := range p.Containers {
		out.Containers = append(out.Containers, &agentv1.ContainerUsage{Name: c.Name, Usage: measured(p.Time, c.Used, c.StartedAt)})
	}
	for _, v := range p.Volumes {
		out.Volumes = append(out.Volumes, &agentv1.VolumeUsage{
			Name: v.Name, Claim: v.Claim, Time: timestamppb.New(v.Time),
			CapacityBytes: uint64(v.Capacity), AvailableBytes: uint64(v.Available), UsedBytes: uint64(v.Used),
			Inodes: uint64(v.Files), InodesFree: uint64(v.FilesFree), InodesUsed: uint64(v.FilesUsed),
		})
	}
	return out
}

func measured(at time.Time, u runtime.Usage, start time.Time) *agentv1.Usage {
	return &agentv1.Usage{
		Time: timestamppb.New(at), Start: timestamppb.New(start), CpuNanoseconds: uint64(u.CPU),
		MemoryBytes: uint64(u.Memory), WorkingSetBytes: uint64(u.WorkingSet),
	}
}
