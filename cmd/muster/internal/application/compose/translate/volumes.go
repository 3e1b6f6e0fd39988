package translate

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// Prefixes of the pod labels for affinity.
const (
	claimLabel = "com.docker.compose.volume/"
	groupLabel = "com.docker.compose.volume-group"
)

// claim is a PVC, and the pods that mount it.
type claim struct {
	Volume
	object corev1.PersistentVolumeClaim
	pods   []*pod
}

// ClaimNames returns the plain names of the top-level volumes' PVCs, by Docker's name.
func ClaimNames(p *types.Project) map[string]string {
	short := map[string]string{}
	for _, key := range p.VolumeNames() {
		name := p.Volumes[key].Name
		short[name] = name
		if hasDefaultName(p, key) {
			short[name] = key
		}
	}
	var wanted []string
	for _, name := range sortedKeys(short) {
		if slices.Contains(wanted, short[name]) {
			short[name] = hashedName(short[name], name)
		}
		wanted = append(wanted, short[name])
	}
	unique := uniqueNames(wanted)
	for name := range short {
		short[name] = unique[short[name]]
	}
	return short
}

// listVolumes names the top-level volumes, and finds the local paths that services write to.
func (t *translator) listVolumes() {
	t.plainVolumes = ClaimNames(t.project.Project)
	t.volumeNames = t.options.Names.Claims(t.project.Project)
	t.plan.Mounts = Mounts{Anonymous: map[string]string{}, Standbys: map[string]map[string]string{}}
	for _, s := range t.all {
		for _, volume := range declaredVolumes(s) {
			source := t.sourceOf(volume)
			if _, isLocal := t.project.Local[source]; isLocal && !volume.ReadOnly {
				t.written = appendNew(t.written, source)
			}
		}
	}
	slices.Sort(t.written)
}

// declaredVolumes returns the entries of volumes in a service and in its hooks.
func declaredVolumes(s *service) []types.ServiceVolumeConfig {
	volumes := slices.Clone(s.Volumes)
	for _, hook := range s.PreStart {
		volumes = append(volumes, hook.Volumes...)
	}
	return volumes
}

// sourceOf returns the source of a mount, or the device of its named volume.
func (t *translator) sourceOf(volume types.ServiceVolumeConfig) string {
	return cmp.Or(t.project.Volumes[volume.Source].DriverOpts["device"], volume.Source)
}

func (c *container) mountVolume(m mount) {
	options := cmp.Or(m.Volume, &types.ServiceVolumeVolume{})
	declared := c.project.Volumes[m.Source]
	at := project.Path{"volumes", m.Source}
	device := declared.DriverOpts["device"]
	flags := strings.Split(declared.DriverOpts["o"], ",")
	kind := declared.DriverOpts["type"]
	switch {
	case m.Source == "":
		if c.service.GetScale() > 1 {
			c.warn(m.at, "the replicas share the anonymous volume at %s; use tmpfs for a directory of each replica", m.Target)
		}
		claim := c.mountClaim(m, Volume{Claim: c.anonymousClaim(m.owner, m.Target)}, m.Extensions, m.at, options.Subpath)
		claim.object.Annotations[AnnotationMount] = MountAnonymous
		c.plan.Mounts.Anonymous[claim.Claim] = m.owner.Name
	case cmp.Or(declared.Driver, "local") != "local":
		c.reject(at.At("driver"),
			"the volume driver %s is not supported by this version of Muster; use x-muster.storage_class", declared.Driver)
		return
	case kind == "" && device == "":
		if slices.ContainsFunc(sortedKeys(declared.DriverOpts), func(key string) bool { return declared.DriverOpts[key] != "" }) {
			c.warn(at.At("driver_opts"), "driver_opts has no effect without type and device; for a size, set x-muster.size")
		}
		c.mountNamed(m, declared, options.Subpath)
	case device != "" && (slices.Contains(flags, "bind") || slices.Contains(flags, "rbind")):
		m.Source = device
		if options.Subpath != "" {
			c.reject(m.at, "subpath is not supported for a volume with o: bind; mount the subdirectory")
		}
		c.mountBind(m)
		return
	case kind == "nfs" || kind == "nfs4":
		c.mountNFS(m, device, flags, options.Subpath)
	case kind == "tmpfs":
		c.warn(at.At("driver_opts"), "each container gets a separate tmpfs")
		c.mountTmpfsVolume(m, declared.DriverOpts["o"])
		return
	default:
		c.reject(at.At("driver_opts"), "driver_opts supports only bind, NFS and tmpfs; create a PVC, and set external: true")
		return
	}
	if !options.NoCopy {
		c.docker.FillVolumes = append(c.docker.FillVolumes, m.Target)
	}
}

func (t *translator) anonymousClaim(owner *service, target string) string {
	return t.options.Names.Claim(hashedName(owner.Name+"-"+path.Base(target), owner.Name, target))
}

func (c *container) mountNamed(m mount, declared types.VolumeConfig, subPath string) {
	at := project.Path{"volumes", m.Source}
	volume := Volume{
		Claim:      c.volumeNames[declared.Name],
		DockerName: declared.Name,
	}
	volume.External = bool(declared.External) || c.options.Names.Shared[volume.Claim] == declared.Name
	plain := c.plainVolumes[declared.Name]
	c.notePrefix(ClaimKind, plain, volume.Claim)
	if plain != Name(m.Source) && plain != Name(declared.Name) {
		c.warn(at,
			"the PVC is %s, because another volume has a similar name; if it had data before, rename the other volume", volume.Claim)
	}
	if swarmTemplate().MatchString(declared.Name) {
		c.reject(at.At("name"),
			"Swarm templates are not supported, and all replicas would share the volume; use one service for each replica")
	}
	if m.Extensions["x-muster"] != nil {
		c.reject(m.at, "x-muster has no effect on the mount of a named volume; move it to the top-level volume %s", m.Source)
	}
	claim := c.mountClaim(m, volume, declared.Extensions, at, subPath)
	c.copyLabels(at.At("labels"), declared.Labels, &claim.object.ObjectMeta)
	if !hasDefaultName(c.project.Project, m.Source) {
		claim.object.Annotations[AnnotationVolumeName] = declared.Name
	}
}

func (c *container) mountNFS(m mount, device string, flags []string, subPath string) {
	at := project.Path{"volumes", m.Source, "driver_opts"}
	server, export, hasServer := strings.Cut(device, ":/")
	if !hasServer {
		server = ""
		export = strings.TrimPrefix(device, "/")
	}
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag, "=")
		switch {
		case name == "addr":
			server = value
		case name == "ro":
			m.ReadOnly = true
		case strings.HasSuffix(name, "vers") && !strings.HasPrefix(value, "4"):
			c.reject(at, "%s needs mount options; create a PersistentVolume and a PVC, and set external: true", flag)
		case name != "" && name != "rw" && !strings.HasSuffix(name, "vers"):
			c.warn(at, "the NFS option %s has no effect; for mount options, create a PersistentVolume and a PVC", flag)
		}
	}
	if server == "" {
		c.reject(at, "the NFS volume has no server; set o: addr=SERVER")
	}
	c.attach(m, corev1.VolumeSource{NFS: &corev1.NFSVolumeSource{Server: server, Path: "/" + export}}, subPath)
	c.noteWrites(m, nil)
}

// mountClaim mounts a PVC. settings has its x-muster, and at is where they are.
func (c *container) mountClaim(m mount, volume Volume, settings types.Extensions, at project.Path, subPath string) *claim {
	if deployOf(c.pod.first()).Mode == "global" && !volume.External {
		c.reject(m.at, "a global service cannot mount a PVC, which is on one node; mount an absolute path, or use deploy.mode replicated")
	}
	if c.claims[volume.Claim] == nil {
		c.claims[volume.Claim] = &claim{
			Volume: volume,
			object: corev1.PersistentVolumeClaim{ObjectMeta: c.meta(volume.Claim, nil)},
		}
	}
	claim := c.claims[volume.Claim]
	spec := &claim.object.Spec
	spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	if text := extension(settings, "size"); text != "" || spec.Resources.Requests == nil {
		size, err := resource.ParseQuantity(cmp.Or(text, "1Gi"))
		if err != nil || size.Value() < 1<<20 {
			c.reject(at.At("x-muster", "size"), "x-muster.size %s is invalid; write a size such as 10Gi", text)
		}
		spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: size}
	}
	if class := extension(settings, "storage_class"); class != "" {
		spec.StorageClassName = &class
	}
	c.requestStandby(volume, settings, at)
	claim.Services = appendNew(claim.Services, c.service.Name)
	claim.pods = appendNew(claim.pods, c.pod)
	c.pod.claims = appendNew(c.pod.claims, claim)
	source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: volume.Claim}
	c.attach(m, corev1.VolumeSource{PersistentVolumeClaim: source}, subPath)
	c.noteWrites(m, claim)
	return claim
}

// addClaims adds the PVCs, and keeps the pods that share them on one node.
func (t *translator) addClaims(pods []*pod) {
	for _, name := range sortedKeys(t.claims) {
		claim := t.claims[name]
		if claim.Group == "" {
			t.colocate(claim)
		}
		if !claim.External {
			t.add(corev1.SchemeGroupVersion.WithKind(ClaimKind), &claim.object)
		}
		t.plan.Volumes = append(t.plan.Volumes, claim.Volume)
	}
	// A local volume draws its pods to its node. This does the same for a CSI volume that one node attaches.
	for _, p := range pods {
		for _, claim := range p.claims {
			affinity, term := labelForAffinity(p, claimLabel+claim.Claim, "true")
			affinity.PreferredDuringSchedulingIgnoredDuringExecution = append(affinity.PreferredDuringSchedulingIgnoredDuringExecution,
				corev1.WeightedPodAffinityTerm{Weight: 100, PodAffinityTerm: term})
		}
	}
}

// colocate handles the PVCs that are connected with first through their pods. If two shared PVCs have different pods,
// they could land on different nodes, and a pod that mounts both could never run. Only then is affinity required,
// because adding it restarts the pods. Once all of the PVCs exist, they hold the deployed pods, which then stay as they are.
func (t *translator) colocate(first *claim) {
	claims := []*claim{first}
	var pods, sharing []*pod
	var node string
	var needsAffinity bool
	for i := 0; i < len(claims); i++ {
		if len(claims[i].pods) > 1 {
			if sharing != nil && !slices.Equal(sharing, claims[i].pods) {
				needsAffinity = true
			}
			sharing = claims[i].pods
		}
		for _, p := range claims[i].pods {
			pods = appendNew(pods, p)
			claims = appendNew(claims, p.claims...)
			node = cmp.Or(node, p.node)
		}
	}
	for _, claim := range claims {
		claim.Group = first.Claim
		claim.Node = node
	}
	hasNewClaim := slices.ContainsFunc(claims, func(c *claim) bool { return !slices.Contains(t.options.Claims, c.Claim) })
	for _, p := range pods {
		p.node = node
		var group string
		if deployed, exists := t.options.PodLabels[p.name]; exists && !hasNewClaim {
			group = deployed[groupLabel]
		} else if needsAffinity {
			group = first.Claim
		}
		if group != "" && node == "" {
			affinity, term := labelForAffinity(p, groupLabel, group)
			affinity.RequiredDuringSchedulingIgnoredDuringExecution = []corev1.PodAffinityTerm{term}
		}
	}
}

// labelForAffinity labels a pod, and returns the term for the nodes that run a pod with the label.
func labelForAffinity(p *pod, key, value string) (*corev1.PodAffinity, corev1.PodAffinityTerm) {
	p.Labels[key] = value
	affinity := affinityOf(p)
	affinity.PodAffinity = cmp.Or(affinity.PodAffinity, &corev1.PodAffinity{})
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{key: value}}
	return affinity.PodAffinity, corev1.PodAffinityTerm{LabelSelector: selector, TopologyKey: corev1.LabelHostname}
}
