package cri

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	criv1 "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubelet "k8s.io/kubelet/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/runtime"
)

func (s *server) ListContainers(ctx context.Context, req *criv1.ListContainersRequest) (*criv1.ListContainersResponse, error) {
	containers, err := s.containers(ctx, req.Filter)
	resp := &criv1.ListContainersResponse{}
	for _, c := range containers {
		resp.Containers = append(resp.Containers, &criv1.Container{
			Id: c.ID, PodSandboxId: c.pod.Sandbox.ID, Metadata: c.metadata(), State: c.state(), CreatedAt: nanoseconds(c.CreatedAt),
			Image: &criv1.ImageSpec{Image: c.ImageRef}, ImageRef: c.ImageID, ImageId: c.ImageConfigID, Labels: c.labels(), Annotations: c.annotations(),
		})
	}
	return resp, err
}

func (s *server) ContainerStatus(ctx context.Context, req *criv1.ContainerStatusRequest) (*criv1.ContainerStatusResponse, error) {
	c, err := s.container(ctx, req.ContainerId)
	if err != nil {
		return nil, err
	}
	resp := &criv1.ContainerStatusResponse{Status: c.status()}
	if req.Verbose {
		resp.Info, err = verbose(map[string]any{
			"sandboxID": c.pod.Sandbox.ID, "pid": c.Pid, "snapshotKey": c.ID, "runtimeType": "io.containerd.runc.v2", "config": c.config(), "runtimeSpec": c.spec,
		})
	}
	return resp, err
}

func (c container) metadata() *criv1.ContainerMetadata {
	return &criv1.ContainerMetadata{Name: c.Name, Attempt: uint32(c.Attempt)}
}

func (c container) state() criv1.ContainerState {
	switch c.State {
	case runtime.Running:
		return criv1.ContainerState_CONTAINER_RUNNING
	case runtime.Exited:
		return criv1.ContainerState_CONTAINER_EXITED
	}
	return criv1.ContainerState_CONTAINER_CREATED
}

func (c container) labels() map[string]string {
	labels := c.pod.identity()
	labels[kubelet.KubernetesContainerNameLabel] = c.Name
	return labels
}

// annotations returns kubelet's annotations, without those that only the OCI spec has.
func (c container) annotations() map[string]string {
	out := map[string]string{"io.kubernetes.container.hash": c.Hash, "io.kubernetes.container.restartCount": strconv.Itoa(c.Attempt)}
	maps.Copy(out, c.spec.Annotations)
	maps.DeleteFunc(out, func(key, _ string) bool {
		return strings.HasPrefix(key, "io.kubernetes.cri.") || strings.HasPrefix(key, "io.containerd.")
	})
	return out
}

func (c container) status() *criv1.ContainerStatus {
	out := &criv1.ContainerStatus{
		Id: c.ID, Metadata: c.metadata(), State: c.state(), ExitCode: int32(c.ExitCode), Reason: c.reason(), Message: c.Err,
		CreatedAt: nanoseconds(c.CreatedAt), StartedAt: nanoseconds(c.StartedAt), FinishedAt: nanoseconds(c.FinishedAt),
		Image: &criv1.ImageSpec{Image: c.ImageRef}, ImageRef: c.ImageID, ImageId: c.ImageConfigID, Labels: c.labels(), Annotations: c.annotations(),
		Mounts: c.mounts(), LogPath: c.logPath(), Resources: &criv1.ContainerResources{Linux: c.resources()},
	}
	if who := c.Identity; who != nil {
		out.User = &criv1.ContainerUser{Linux: &criv1.LinuxContainerUser{Uid: who.UID, Gid: who.GID, SupplementalGroups: who.Groups}}
	}
	return out
}

func (c container) reason() string {
	switch {
	case c.State != runtime.Exited:
		return ""
	case c.OOMKilled:
		return "OOMKilled"
	case c.Err != "":
		return "StartError"
	case c.Lost:
		return "Unknown"
	case c.ExitCode == 0:
		return "Completed"
	}
	return "Error"
}

// logPath follows the symlink to /var/log/pods, which add-ons mount.
func (c container) logPath() string {
	resolved, _ := filepath.EvalSymlinks(c.LogPath) // The log may not exist.
	return cmp.Or(resolved, c.LogPath)
}

func (c container) mounts() (out []*criv1.Mount) {
	for _, m := range c.spec.Mounts {
		has := func(option string) bool { return slices.Contains(m.Options, option) }
		if m.Type != "bind" && !has("bind") && !has("rbind") {
			continue
		}
		mount := &criv1.Mount{ContainerPath: m.Destination, HostPath: m.Source, Readonly: has("ro") || has("rro"), RecursiveReadOnly: has("rro")}
		if has("rshared") {
			mount.Propagation = criv1.MountPropagation_PROPAGATION_BIDIRECTIONAL
		} else if has("rslave") {
			mount.Propagation = criv1.MountPropagation_PROPAGATION_HOST_TO_CONTAINER
		}
		out = append(out, mount)
	}
	return out
}

func (c container) resources() *criv1.LinuxContainerResources {
	cpu, memory := ptr.Deref(c.spec.Linux.Resources.CPU, specs.LinuxCPU{}), ptr.Deref(c.spec.Linux.Resources.Memory, specs.LinuxMemory{})
	return &criv1.LinuxContainerResources{
		CpuShares: int64(ptr.Deref(cpu.Shares, 0)), CpuQuota: ptr.Deref(cpu.Quota, 0), CpuPeriod: int64(ptr.Deref(cpu.Period, 0)),
		MemoryLimitInBytes: ptr.Deref(memory.Limit, 0), MemorySwapLimitInBytes: ptr.Deref(memory.Swap, 0),
		OomScoreAdj: int64(ptr.Deref(c.spec.Process.OOMScoreAdj, 0)),
	}
}

// privileged reads the spec, because the pod may be missing from the API cache. Only a privileged container
// has no masked paths, except with procMount: Unmasked, which needs a user namespace.
func (c container) privileged() bool {
	linux := c.spec.Linux
	allDevices := slices.ContainsFunc(linux.Resources.Devices, func(d specs.LinuxDeviceCgroup) bool { return d.Allow && d.Type == "" })
	return allDevices || (len(linux.MaskedPaths) == 0 && len(linux.UIDMappings) == 0)
}

// config reconstructs the request with which kubelet would have created the container.
func (c container) config() *criv1.ContainerConfig {
	out := &criv1.ContainerConfig{
		Metadata: c.metadata(), Image: &criv1.ImageSpec{Image: cmp.Or(c.ImageConfigID, c.ImageID), UserSpecifiedImage: c.ImageRef},
		Command: c.spec.Process.Args, WorkingDir: c.spec.Process.Cwd, Tty: c.spec.Process.Terminal,
		Mounts: c.mounts(), Labels: c.labels(), Annotations: c.annotations(),
		Linux: &criv1.LinuxContainerConfig{Resources: c.resources(), SecurityContext: &criv1.LinuxContainerSecurityContext{
			Privileged: c.privileged(), ReadonlyRootfs: c.spec.Root.Readonly, NoNewPrivs: c.spec.Process.NoNewPrivileges,
		}},
	}
	for _, variable := range c.spec.Process.Env {
		key, value, _ := strings.Cut(variable, "=")
		out.Envs = append(out.Envs, &criv1.KeyValue{Key: key, Value: []byte(value)})
	}
	return out
}
