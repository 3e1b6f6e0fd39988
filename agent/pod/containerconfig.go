package pod

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/runtime"
)

// containerConfig translates a container's spec for the runtime. An error means that the spec is invalid or
// refers to something missing.
func (w *worker) containerConfig(ctx context.Context, pod *corev1.Pod, c *corev1.Container, attempt int, img runtime.Image) (runtime.ContainerConfig, error) {
	env, err := w.environmentToStart(ctx, pod, c)
	if err != nil {
		return runtime.ContainerConfig{}, err
	}
	mounts, err := w.mounts(ctx, pod, c, attempt, img, env.values)
	if err != nil {
		return runtime.ContainerConfig{}, err
	}
	command, err := expandAll(c.Command, env.lookup)
	if err != nil {
		return runtime.ContainerConfig{}, err
	}
	args, err := expandAll(c.Args, env.lookup)
	if err != nil {
		return runtime.ContainerConfig{}, err
	}
	cfg := runtime.ContainerConfig{
		Name: c.Name, Attempt: attempt, Image: img, Hash: podspec.Hash(c),
		Command: command, Args: args, Resume: w.resumes(c),
		WorkingDir: c.WorkingDir, Hostname: w.nodename(pod), Mounts: mounts,
		Resources: resources.OfContainer(pod, c), HugePages: resources.HugePages(pod, c), Requirements: resources.RequirementsOf(pod, c).Encode(), OOMScoreAdj: resources.OOMScoreAdj(pod, c, w.cfg.Capacity.Memory().Value()),
		LogPath: w.cfg.Logs.Path(w.logPod(), c.Name, attempt),
		TTY:     c.TTY, Stdin: c.Stdin, StdinOnce: c.StdinOnce, HostPID: pod.Spec.HostPID,
		Annotations: containerAnnotations(pod, c),
	}
	if cfg.Devices, err = w.blockDevices(pod, c); err != nil {
		return runtime.ContainerConfig{}, err
	}
	if cfg.PIDTarget, err = w.target(pod, c); err != nil {
		return runtime.ContainerConfig{}, err
	}
	if c.Lifecycle != nil && c.Lifecycle.StopSignal != nil {
		cfg.StopSignal = string(*c.Lifecycle.StopSignal)
	}
	cfg.AppArmor = appArmorProfile(pod, c)
	if err := w.applySecurityContext(pod, c, img, &cfg); err != nil {
		return runtime.ContainerConfig{}, err
	}
	w.warnOfSELinuxLabel(pod, c)
	err = w.addDevices(ctx, pod, c, env, &cfg) // Last, because a plugin may reset a device for this start.
	return cfg, err
}

// target returns the ID of an ephemeral container's target container, or "" if it has none.
func (w *worker) target(pod *corev1.Pod, c *corev1.Container) (id string, err error) {
	for i := range pod.Spec.EphemeralContainers {
		e := &pod.Spec.EphemeralContainers[i]
		if e.Name != c.Name || e.TargetContainerName == "" {
			continue
		}
		if l, ok := w.state.Latest()[e.TargetContainerName]; ok && l.State == runtime.Running {
			return l.ID, nil
		}
		return "", fmt.Errorf("unable to find target container %v", e.TargetContainerName)
	}
	return "", nil
}
