package translate

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// mount is an entry of a service's volumes.
type mount struct {
	types.ServiceVolumeConfig
	// owner declared the mount, which another service can have from volumes_from.
	owner *service
	at    project.Path
}

// mountsOf returns a container's own mounts, followed by those that it inherits at other paths.
func (t *translator) mountsOf(s *service, spec *types.ContainerSpec, at project.Path) (mounts []mount) {
	for _, volume := range spec.Volumes {
		mounts = append(mounts, mount{volume, s, at.At("volumes", volume.Target)})
	}
	var inherited []mount
	if spec != &s.ContainerSpec { // A pre_start hook has the service's volumes.
		inherited = append(t.mountsOf(s, &s.ContainerSpec, s.at), t.imageMounts(s)...)
	} else {
		inherited = t.volumesFrom(s)
	}
	for _, m := range inherited {
		if !slices.ContainsFunc(mounts, func(own mount) bool { return own.Target == m.Target }) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

func (t *translator) volumesFrom(s *service) (mounts []mount) {
	for _, entry := range slices.Backward(s.VolumesFrom) {
		name, mode, _ := strings.Cut(entry, ":")
		other := t.byName[name]
		at := s.at.At("volumes_from", entry)
		if other == nil || strings.HasPrefix(entry, types.ContainerPrefix) {
			t.reject(at, "volumes_from can name only a service of the project; use an external volume")
			continue
		}
		shared := t.mountsOf(other, &other.ContainerSpec, other.at)
		if len(shared) == 0 && !t.options.ReadsImages {
			t.warn(at, "only up reads the image's VOLUME paths; list them in the volumes of %s", name)
		}
		shared = append(shared, t.imageMounts(other)...)
		for _, m := range shared {
			m.ReadOnly = m.ReadOnly || mode == "ro"
			if m.Type != types.VolumeTypeTmpfs {
				mounts = append(mounts, m)
			}
		}
	}
	return mounts
}

func (c *container) mountAll() {
	for _, m := range c.mountsOf(c.service, c.spec, c.at) {
		switch m.Type {
		case types.VolumeTypeVolume:
			c.mountVolume(m)
		case types.VolumeTypeBind:
			c.mountBind(m)
		case types.VolumeTypeTmpfs:
			c.mountTmpfsType(m)
		case types.VolumeTypeImage:
			c.mountImage(m)
		default:
			c.reject(m.at, "the mount type %s is not supported by this version of Muster; use a volume", m.Type)
		}
	}
	for _, entry := range c.spec.Tmpfs {
		c.mountTmpfs(entry)
	}
	c.setSharedMemory()
	c.addDevices()
	for _, ref := range c.spec.Secrets {
		c.mountObject("secrets", secretsDir, types.FileReferenceConfig(ref), types.FileObjectConfig(c.project.Secrets[ref.Source]))
	}
	for _, ref := range c.spec.Configs {
		c.mountObject("configs", "/", types.FileReferenceConfig(ref), types.FileObjectConfig(c.project.Configs[ref.Source]))
	}
	c.mountImageVolumes()
	c.allowNestedMounts()
}

// mountImage mounts an image, which the source can also name by the service that builds it.
func (c *container) mountImage(m mount) {
	if s := c.byName[m.Source]; s != nil && s.Build != nil {
		m.Source = builder.ImageName(c.project.Project, s.ServiceConfig)
	}
	image := &corev1.ImageVolumeSource{
		Reference:  cmp.Or(c.options.Images[m.Source], m.Source),
		PullPolicy: corev1.PullIfNotPresent,
	}
	c.attach(m, corev1.VolumeSource{Image: image}, cmp.Or(m.Image, &types.ServiceVolumeImage{}).SubPath)
}

// mountAt returns a mount for another key than volumes.
func (c *container) mountAt(target string, readOnly bool, key ...string) mount {
	return mount{types.ServiceVolumeConfig{Target: path.Clean(target), ReadOnly: readOnly}, c.service, c.at.At(key...)}
}

func (c *container) isMounted(target string) bool {
	_, isTmpfs := c.docker.Tmpfs[target]
	return isTmpfs || slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == target })
}

func (c *container) checkTarget(m mount) {
	if !path.IsAbs(m.Target) || m.Target == "/" || c.isMounted(m.Target) {
		c.reject(m.at, "cannot mount at %s; use an absolute path that has no other mount", m.Target)
	}
}

// attach adds a volume to the pod, and mounts it in the container.
func (c *container) attach(m mount, source corev1.VolumeSource, subPath string) *corev1.VolumeMount {
	c.checkTarget(m)
	name := hashedName(path.Base(m.Target), c.Name, m.Target)
	if source.PersistentVolumeClaim != nil {
		name = source.PersistentVolumeClaim.ClaimName
	}
	if !slices.ContainsFunc(c.pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name }) {
		c.pod.Spec.Volumes = append(c.pod.Spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
	}
	subPath = strings.TrimPrefix(path.Clean("/"+subPath), "/")
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{
		Name:      name,
		MountPath: m.Target,
		ReadOnly:  m.ReadOnly,
		SubPath:   subPath,
	})
	return &c.VolumeMounts[len(c.VolumeMounts)-1]
}

// noteWrites records that the pod can change persistent files. claim is nil if they are not in a PVC.
func (c *container) noteWrites(m mount, claim *claim) {
	if !m.ReadOnly {
		c.pod.writes = append(c.pod.writes, claim)
		c.pod.isDatabase = c.pod.isDatabase || database().MatchString(program(c.spec.Image)+" "+m.Target)
	}
}

// program returns the last element of an image's repository, such as postgres.
func program(image string) string {
	name := path.Base(image)
	return name[:strings.IndexAny(name+":", ":@")]
}

var (
	// onEveryNode matches the paths that have the same meaning on all machines.
	onEveryNode = pattern(`^/(etc/(localtime|timezone|ssl/certs)|usr/share/zoneinfo|(usr/)?lib/modules|sys/fs/cgroup|` +
		`dev/(null|zero|u?random|shm|fuse|net/tun))(/|$)`)
)

func (c *container) mountBind(m mount) {
	_, isLocal := c.project.Local[m.Source]
	switch {
	case dockerState().MatchString(m.Source):
		c.omitDockerMount(m)
	case isLocal:
		c.mountLocal(m)
	default:
		c.mountHostPath(m)
	}
}

func (c *container) mountHostPath(m mount) {
	if !onEveryNode().MatchString(m.Source) {
		c.pin(m.at, m.Source)
		c.noteWrites(m, nil)
	}
	c.attachHostPath(m, &corev1.HostPathVolumeSource{Path: m.Source})
}

func (c *container) attachHostPath(m mount, source *corev1.HostPathVolumeSource) {
	mounted := c.attach(m, corev1.VolumeSource{HostPath: source}, "")
	added := capabilities(c.spec.CapAdd)
	propagation := cmp.Or(m.Bind, &types.ServiceVolumeBind{}).Propagation
	switch {
	case strings.HasSuffix(propagation, "shared") && c.spec.Privileged:
		mounted.MountPropagation = new(corev1.MountPropagationBidirectional)
	case strings.HasSuffix(propagation, "shared") && (slices.Contains(added, "SYS_ADMIN") || slices.Contains(added, "ALL")):
		c.reject(m.at, "the propagation %s needs privileged: true; set it, or use rslave", propagation)
	case strings.HasSuffix(propagation, "slave"), strings.HasSuffix(propagation, "shared"): // The container has no mounts to share.
		mounted.MountPropagation = new(corev1.MountPropagationHostToContainer)
	}
}
