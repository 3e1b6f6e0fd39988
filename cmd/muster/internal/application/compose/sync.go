package compose

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/filesync"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// SyncDirectories copies the local changes of the services' writable directories, and of their files that have a PVC.
// It resolves all conflicts with c.Local.Conflicts before it copies a file, and does nothing if file is nil.
// It opens its own view of the namespace.
func (c *Client) SyncDirectories(ctx context.Context, file *File, services []string) error {
	if file == nil {
		return nil
	}
	claims, err := sdk.List[*corev1.PersistentVolumeClaim](ctx, c.API, sdk.ListOptions{Namespace: c.Namespace, LabelSelector: c.Labels().String()})
	if err != nil {
		return txn.Ignore(err, apierrors.IsForbidden)
	}
	isCopy := func(claim *corev1.PersistentVolumeClaim) bool {
		return claim.Annotations[translate.AnnotationMount] == translate.MountBind
	}
	if !slices.ContainsFunc(claims.Items, isCopy) {
		return nil
	}
	return c.Watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		d, mounted := c.mountedVolumes(v, *file, services)
		remembered, _ := c.record(d.Before) // Only `up` needs a readable record.
		return d.data.Sync(ctx, mounted, remembered.FromGit)
	})
}

// checkDirectories returns what would stop SyncDirectories.
func (c *Client) checkDirectories(ctx context.Context, v *watched.View, file File, services []string) error {
	d, mounted := c.mountedVolumes(v, file, services)
	return d.data.CheckSync(ctx, mounted)
}

// mountedVolumes translates only the services' mounts, so that the rest of the file may have errors.
func (c *Client) mountedVolumes(v *watched.View, file File, services []string) (*deployment, []translate.Volume) {
	d := c.newDeployment(v, file, UpOptions{})
	d.data.OpenVolume = volumeOpener{Update: d.Update, client: c}.open
	plan, err := file.Translate(translate.Options{
		Namespace: c.Namespace,
		Mounts:    translate.MountOptions{Uploads: true, Only: append([]string{}, services...)},
		Names:     c.Names(d.Before),
	})
	if err != nil {
		return d, nil // The delivery of the other files reports the same error.
	}
	units := c.UnitsOf(d.Before, services)
	return d, slices.DeleteFunc(plan.Volumes, func(volume translate.Volume) bool {
		return !slices.ContainsFunc(units, func(u *unit.Unit) bool { return len(mountsOfClaim(specOf(u), volume.Claim)) > 0 })
	})
}

func specOf(u *unit.Unit) *corev1.PodSpec {
	return &stopped.Template(workload.Template(u.Workload)).Spec
}

// mountsOfClaim returns the mounts of a PVC in all containers of a pod.
func mountsOfClaim(spec *corev1.PodSpec, claim string) (mounts []corev1.VolumeMount) {
	for _, c := range slices.Concat(spec.Containers, spec.InitContainers) {
		mounts = append(mounts, mountsIn(spec, &c, claim)...)
	}
	return mounts
}

func mountsIn(spec *corev1.PodSpec, c *corev1.Container, claim string) []corev1.VolumeMount {
	return slices.DeleteFunc(slices.Clone(c.VolumeMounts), func(m corev1.VolumeMount) bool {
		return !slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool {
			return v.Name == m.Name && v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim
		})
	})
}

// volumeMountPath is where a temporary pod mounts a whole PVC.
const volumeMountPath = "/muster-volume"

// volumeOpener gives access to the files of the project's PVCs.
type volumeOpener struct {
	*update.Update
	client *Client
}

// open implements filesync.Opener. It prefers a running container, which saves the start of a pod.
func (o volumeOpener) open(ctx context.Context, claim string, entries []string, do func(*filesync.Volume) error) error {
	volume := &filesync.Volume{}
	pods := slices.DeleteFunc(watched.All[*corev1.Pod](o.View.Now()), func(pod *corev1.Pod) bool {
		isIdle := podstate.Terminal(pod) || pod.Annotations[copyAnnotation] != "" || !slices.ContainsFunc(pod.Status.ContainerStatuses, mayRun)
		return isIdle || !slices.Contains(volumebinding.ClaimNames(pod), claim)
	})
	for _, pod := range pods {
		if name := workload.ServiceLabel(pod); !slices.Contains(volume.Users, name) {
			volume.Users = append(volume.Users, name)
		}
		for _, m := range mountsOfClaim(&pod.Spec, claim) {
			volume.Mounted = append(volume.Mounted, m.SubPath)
		}
	}
	if pod, container := findContainer(volume, pods, claim, entries); pod != nil {
		if err := o.use(pod, container, volume, do); err == nil || ctx.Err() != nil {
			return err
		}
	}
	return o.openInNewPod(ctx, claim, volume, do) // The container may have exited meanwhile, because it needs the edit.
}

// findContainer returns a running container that reaches all entries, or a nil pod. It sets the volume's path.
func findContainer(volume *filesync.Volume, pods []*corev1.Pod, claim string, entries []string) (*corev1.Pod, string) {
	for _, pod := range pods {
		for _, c := range pod.Spec.Containers {
			volume.Dir = mountPathOf(pod, &c, claim, entries)
			if volume.Dir != "" && workload.Status(pod, c.Name).State.Running != nil {
				return pod, c.Name
			}
		}
	}
	return nil, ""
}

// mayRun reports whether a container runs, or will start without a command of the user.
func mayRun(c corev1.ContainerStatus) bool { return c.State.Terminated == nil }

func (o volumeOpener) use(pod *corev1.Pod, container string, volume *filesync.Volume, do func(*filesync.Volume) error) error {
	volume.Files = o.client.Files(podexec.Container{Access: o.client.Access, Namespace: o.Namespace, Pod: pod.Name, Name: container})
	return do(volume)
}

// mountPathOf returns where a container can write to all entries of a PVC, or "". Another mount can hide an entry.
func mountPathOf(pod *corev1.Pod, c *corev1.Container, claim string, entries []string) string {
	targets := slices.Collect(maps.Keys(dockercompat.OptionsOf(pod.Annotations, c.Name).Tmpfs))
	for _, m := range c.VolumeMounts {
		targets = append(targets, m.MountPath)
	}
	for _, m := range mountsIn(&pod.Spec, c, claim) {
		hidesEntry := func(target string) bool {
			nested, _ := imagevolume.Within(m.MountPath, target)
			return nested != "" && slices.ContainsFunc(entries, func(entry string) bool { return strings.HasPrefix(entry+"/", nested+"/") })
		}
		if !m.ReadOnly && m.SubPath == "" && !slices.ContainsFunc(targets, hidesEntry) {
			return m.MountPath
		}
	}
	return ""
}

// openInNewPod mounts a PVC in a temporary pod, with the image and the user of one of its services. The image of a deployed
// service is on the node, whereas a planned image may not have been built yet.
func (o volumeOpener) openInNewPod(ctx context.Context, claim string, volume *filesync.Volume, do func(*filesync.Volume) error) error {
	units := slices.Concat(o.Deployed(o.View.Now()), o.Units)
	i := slices.IndexFunc(units, func(u *unit.Unit) bool { return len(mountsOfClaim(specOf(u), claim)) > 0 })
	if i < 0 {
		return errors.New("no service mounts the volume")
	}
	pod, err := sdk.Create(ctx, o.API, o.volumePod(units[i], claim))
	if err != nil {
		return fmt.Errorf("create a pod for the copy: %s", sdk.Reason(err))
	}
	defer o.ReleaseVolumes(ctx, pod)
	if err := o.client.awaitCopyPod(ctx, o.View, pod); err != nil {
		return fmt.Errorf("a pod for the copy %w", err)
	}
	volume.Dir = volumeMountPath
	return o.use(pod, pod.Spec.Containers[0].Name, volume, do)
}

func (o volumeOpener) volumePod(u *unit.Unit, claim string) *corev1.Pod {
	service := u.Services[0]
	for _, other := range u.Services {
		if len(mountsIn(specOf(u), workload.Container(specOf(u), other.Container), claim)) > 0 {
			service = other
		}
	}
	pod := o.client.copyPod(u, service.Name)
	all := dockercompat.OptionsOf(pod.Annotations, service.Container)
	options := map[string]dockercompat.Options{service.Container: {User: all.User, Groups: all.Groups}}
	pod.Annotations[dockercompat.ContainerOptions] = dockercompat.EncodeOptions(options)
	source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
	pod.Spec.Volumes = []corev1.Volume{{Name: "volume", VolumeSource: source}}
	pod.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "volume", MountPath: volumeMountPath}}
	if affinity := pod.Spec.Affinity; affinity != nil { // A required affinity names pods that may not run.
		affinity.PodAntiAffinity = nil
		if affinity.PodAffinity != nil {
			affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution = nil
		}
	}
	return pod
}
