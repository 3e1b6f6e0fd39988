package translate

import (
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/backuphook"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/imagevolume"
)

// OneOff puts a container of `muster compose run` in the place of its service. Its workload is a Job, and all its
// objects have its own name and LabelService, so no Service or ReplicaSet of the service selects its pod.
type OneOff struct {
	// Name is a DNS label.
	Name string
	// Config is the service with the changes of the command line.
	Config types.ServiceConfig
	// Volumes are additional mounts, as the user wrote them.
	Volumes []types.ServiceVolumeConfig
	// UseAliases gives the container the service's network aliases.
	UseAliases bool
	// Attached delays the container's start until the client has attached.
	Attached bool
}

// substituteOneOff replaces the service, and omits the services that would join its pod.
func (t *translator) substituteOneOff() {
	o := t.options.OneOff
	if o == nil {
		return
	}
	s := t.byName[o.Config.Name]
	placement := deployOf(s).Placement
	resources := deployOf(s).Resources
	platform := s.Platform // The caller may have chosen it for the nodes.
	s.ServiceConfig = o.Config
	s.Platform = platform
	s.object = o.Name
	s.ContainerName = o.Name
	s.Restart = types.RestartPolicyNo
	s.Scale = nil
	s.Deploy = &types.DeployConfig{Mode: "replicated-job", Placement: placement, Resources: resources}
	s.HealthCheck = &types.HealthCheckConfig{Disable: true}
	s.PreStart = nil
	var added []types.ServiceVolumeConfig
	t.project, added = t.project.ForOneOff(s.Name, o.Volumes)
	for _, volume := range added {
		s.Volumes = slices.DeleteFunc(slices.Clone(s.Volumes), func(v types.ServiceVolumeConfig) bool { return v.Target == volume.Target })
		s.Volumes = append(s.Volumes, volume)
	}
	if other, key := t.joined(s); other != nil {
		t.reject(s.at.At(key), "a one-off container cannot join the running pod of %s; use `muster compose exec %s`", other.Name, s.Name)
	}
	t.active = slices.DeleteFunc(t.active, func(member *service) bool { return t.joins(member, s) })
}

// omitsWarning reports whether a setting is irrelevant to the one-off container that is being translated.
func (t *translator) omitsWarning(at project.Path) bool {
	o := t.options.OneOff
	return o != nil && (len(at) < 2 || at[1] != o.Config.Name)
}

// joins reports whether member shares the namespaces of s, directly or through other services.
func (t *translator) joins(member, s *service) bool {
	other, _ := t.joined(member)
	return other != nil && (other == s || t.joins(other, s))
}

// isolateOneOff takes the service's names, routes and anonymous volumes from the built pod of a one-off container.
func (t *translator) isolateOneOff() {
	o := t.options.OneOff
	if o == nil || len(t.errors) > 0 {
		return
	}
	s := t.byName[o.Config.Name]
	p := s.pod
	maps.DeleteFunc(p.Annotations, func(key, _ string) bool { return strings.Contains(key, backuphook.Domain) })
	if !o.UseAliases {
		delete(p.Annotations, dockercompat.HostNames)
	}
	t.plan.Objects = slices.DeleteFunc(t.plan.Objects, func(object *unstructured.Unstructured) bool {
		hasAliases := object.GetKind() == "Service" && object.GetName() == t.objectName("Service", o.Name, s)
		if hasAliases && !o.UseAliases {
			return !keepOnlyMembership(object)
		}
		return object.GetKind() == "Ingress"
	})
	options := p.options[s.object]
	options.AwaitAttach = o.Attached
	p.options[s.object] = options
	p.Annotations[dockercompat.ContainerOptions] = dockercompat.EncodeOptions(p.options)
	container := &p.Spec.Containers[0]
	container.StdinOnce = container.Stdin && o.Attached
	for _, m := range container.VolumeMounts {
		t.renewIfAnonymous(s, m)
		if p.isDatabase && t.hasDatabaseFiles(s, m) {
			t.plan.DatabaseMounts = append(t.plan.DatabaseMounts, m.MountPath)
		}
	}
}

// renewIfAnonymous replaces the service's own anonymous volume with a directory that ends with the pod.
func (t *translator) renewIfAnonymous(s *service, m corev1.VolumeMount) {
	used := t.claims[m.Name]
	isInherited := slices.ContainsFunc(t.volumesFrom(s), func(other mount) bool { return other.Target == m.MountPath })
	if used == nil || used.object.Annotations[AnnotationMount] != MountAnonymous || isInherited {
		return
	}
	p := s.pod
	i := slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
	p.Spec.Volumes[i].VolumeSource = corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
	p.claims = slices.DeleteFunc(p.claims, func(c *claim) bool { return c == used })
	delete(t.claims, m.Name)
}

// hasDatabaseFiles distinguishes a database's data directory from its other mounts, such as a directory for dumps.
func (t *translator) hasDatabaseFiles(s *service, m corev1.VolumeMount) bool {
	hasVolume := slices.ContainsFunc(t.volumesOfImage(s).Paths, func(target string) bool {
		_, contains := imagevolume.Within(m.MountPath, target)
		return contains
	})
	return !m.ReadOnly && (hasVolume || m.MountPath == "/data" || database().MatchString(m.MountPath))
}
