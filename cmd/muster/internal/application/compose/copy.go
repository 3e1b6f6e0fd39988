package compose

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/agentexec"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// copyAnnotation is on a pod that mounts the volumes of an idle service for `cp`. Its value is the service.
const copyAnnotation = metakey.ComposeCopy

// CopyTarget is the remote end of `muster compose cp`. Index and OneOffs are as in RunningContainers.
type CopyTarget struct {
	Service, Path string
	Index         int
	OneOffs       bool
}

// Files returns the files of a container that Copy or RunningContainers has provided.
func (c *Client) Files(container podexec.Container) containerfiles.Files {
	if c.OpenFiles != nil {
		return c.OpenFiles(container)
	}
	return containerfiles.Of(container)
}

// Copy calls transfer with the service's running containers. If none runs, a temporary pod provides the service's volumes.
func (c *Client) Copy(ctx context.Context, target CopyTarget, transfer func([]podexec.Container) error) error {
	containers, notRunning := c.RunningContainers(ctx, target.Service, target.Index, target.OneOffs)
	if notRunning == nil {
		return transfer(containers)
	}
	return c.Watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		units := c.UnitsOf(v.Now(), []string{target.Service})
		if len(units) != 1 || target.Index > int(max(stopped.Replicas(units[0].Workload), 1)) {
			return notRunning
		}
		if watched.KeyOf(units[0].Workload).Kind == "DaemonSet" { // Each node has other files.
			return notRunning
		}
		pod := c.copyPod(units[0], target.Service)
		container := &pod.Spec.Containers[0]
		_, inVolume := imagevolume.Locate(&pod.Spec, container, path.Join("/", target.Path))
		if !inVolume {
			return fmt.Errorf("%s is not in a writable volume, and %w", target.Path, notRunning)
		}
		pod, err := sdk.Create(ctx, c.API, pod)
		if err != nil {
			return errors.New(sdk.Reason(err))
		}
		defer c.ReleaseVolumes(ctx, pod)
		if err := c.awaitCopyPod(ctx, v, pod); err != nil {
			return fmt.Errorf("service %s is not running, and a pod for the copy %w; use `muster volume export` or `muster volume import`",
				target.Service, err)
		}
		return transfer([]podexec.Container{{Access: c.Access, Namespace: c.Namespace, Pod: pod.Name, Name: container.Name}})
	})
}

// copyPod returns a pod with the image, user, mounts and placement of a service. It only waits, and no Service selects it.
func (c *Client) copyPod(u *unit.Unit, name string) *corev1.Pod {
	template := stopped.Template(workload.Template(u.Workload)).DeepCopy()
	svc, _ := u.Service(name)
	original := workload.Container(&template.Spec, svc.Container)
	all := dockercompat.OptionsOf(template.Annotations, svc.Container)
	kept := dockercompat.Options{User: all.User, Groups: all.Groups, FillVolumes: all.FillVolumes, FileOwners: all.FileOwners,
		SeededFiles: all.SeededFiles} // Otherwise the agent would create a directory in place of a file that is not seeded yet.
	options := map[string]dockercompat.Options{svc.Container: kept}
	pod := &corev1.Pod{
		Namespace:    c.Namespace,
		GenerateName: u.Workload.GetName() + "-cp-",
		Labels:       c.Labels(),
		Annotations:  map[string]string{copyAnnotation: name, dockercompat.ContainerOptions: dockercompat.EncodeOptions(options)},
		Spec:         template.Spec,
	}
	pod.Spec.RestartPolicy = corev1.RestartPolicyNever
	pod.Spec.TerminationGracePeriodSeconds = new(int64(1))
	pod.Spec.InitContainers = nil
	pod.Spec.Containers = []corev1.Container{{
		Name:            original.Name,
		Image:           original.Image,
		ImagePullPolicy: original.ImagePullPolicy,
		Command:         []string{agentexec.Idle},
		Resources:       original.Resources,
		SecurityContext: original.SecurityContext,
		VolumeMounts:    original.VolumeMounts,
	}}
	pod.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		isMounted := slices.ContainsFunc(original.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
		return !isMounted && !slices.Contains(slices.Collect(maps.Values(kept.SeededFiles)), v.Name)
	})
	return pod
}

func (c *Client) awaitCopyPod(ctx context.Context, v *watched.View, created *corev1.Pod) error {
	var timer verdict.Timer
	return v.On(watched.KeyOf(created)).Until(ctx, func(s watched.Snapshot) (bool, error) {
		pod, exists := s.Get(watched.KeyOf(created)).(*corev1.Pod)
		if !exists {
			pod = created
		}
		if workload.Status(pod, pod.Spec.Containers[0].Name).State.Running != nil {
			return true, nil
		}
		state := verdict.Failing(verdict.ProgressTimeout, "has not started")
		if f := podstate.FailureOf(pod); f.Cause != "" {
			state = verdict.OfFailure(pod, f, false)
		}
		if timer.Expired(state.Fault, time.Now()) {
			return false, errors.New(state.Fault.Why.Explanation)
		}
		return false, nil
	})
}
