// Package edits gives deployed services the edited files of their mounts, secrets and configs, and changes
// nothing else. See DESIGN.md.
package edits

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/filesimage"
)

// Mount is a deployed mount of a client's path.
type Mount struct {
	*translate.Source
	Unit    *unit.Unit
	Service string
	// Claim is the PVC of a writable file, or "".
	Claim string

	// isSeeded is true for a writable file. volume and subPath then describe the file's source.
	isSeeded  bool
	container *corev1.Container
	volume    corev1.Volume
	subPath   string
}

// Secret is the replacement of a Secret, which keeps its name.
type Secret struct {
	Mount
	Old, New *corev1.Secret
}

// Volume is an edit that needs another volume, and therefore new pods.
type Volume struct {
	Mount
	// New is nil if the volume is an image, whose reference the caller sets in Image.
	New   *corev1.Secret
	Image string
}

// Plan has the differences between the deployed mounts and the local files.
type Plan struct {
	Secrets []*Secret
	Volumes []*Volume
	// Skipped are the edits that need `up`.
	Skipped []string
}

// Find compares the mounts of the services among names with their sources.
func Find(s watched.Snapshot, deployed []*unit.Unit, names []string, sources []*translate.Source) *Plan {
	p := &Plan{}
	all := mountsOf(deployed, sources)
	for _, m := range all {
		if !slices.Contains(names, m.Service) || m.Name == "" {
			continue
		}
		switch v := m.volume; {
		case v.Secret != nil:
			p.compareSecret(s, m, all)
		case v.EmptyDir != nil && (m.IsLarge || m.Secret != nil):
			p.replaceVolume(m)
		case v.Image != nil && (m.IsLarge || m.IsRead) && m.hasImageOfSource():
			p.Volumes = append(p.Volumes, &Volume{Mount: m})
		case v.Image != nil:
			p.skip(m)
		}
	}
	return p
}

func (m Mount) hasImageOfSource() bool {
	repository := filesimage.Repository(m.Unit.Workload.GetNamespace(), m.Directory.Name)
	return strings.HasPrefix(m.volume.Image.Reference, repository+"@")
}

func mountsOf(deployed []*unit.Unit, sources []*translate.Source) (mounts []Mount) {
	for _, u := range deployed {
		spec := &workload.Template(u.Workload).Spec
		for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
			for _, mounted := range c.VolumeMounts {
				volume := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == mounted.Name })
				if volume < 0 {
					continue
				}
				m := Mount{Unit: u, Service: serviceOf(u, c.Name), container: &c, volume: spec.Volumes[volume], subPath: mounted.SubPath,
					Source: &translate.Source{Container: c.Name, Target: mounted.MountPath}}
				isSource := func(s *translate.Source) bool { return s.Container == c.Name && s.Target == mounted.MountPath }
				if i := slices.IndexFunc(sources, isSource); i >= 0 {
					m.Source = sources[i]
				}
				mounts = append(mounts, m.withSeed())
			}
		}
	}
	return mounts
}

// withSeed replaces the volume of a writable file with that of its source.
func (m Mount) withSeed() Mount {
	template := workload.Template(m.Unit.Workload)
	seed, isSeeded := seedOf(template.Annotations, &template.Spec, m.Container, m.Target)
	if !isSeeded {
		return m
	}
	if claim := m.volume.PersistentVolumeClaim; claim != nil {
		m.Claim = claim.ClaimName
	}
	m.isSeeded = true
	m.volume = seed
	m.subPath = translate.Content
	return m
}

// serviceOf returns the service of a container or of its pre_start hook.
func serviceOf(u *unit.Unit, container string) string {
	for _, svc := range u.Services {
		if container == svc.Container || strings.HasPrefix(container, svc.Container+"-pre-start-") {
			return svc.Name
		}
	}
	return ""
}

func (p *Plan) compareSecret(s watched.Snapshot, m Mount, all []Mount) {
	name := m.volume.Secret.SecretName
	old, _ := s.Get(watched.Key{Kind: "Secret", Name: name}).(*corev1.Secret)
	if old != nil && old.Labels[translate.LabelManagedBy] != translate.Manager {
		p.skip(m)
		return
	}
	if slices.ContainsFunc(p.Secrets, func(e *Secret) bool { return e.New.Name == name }) {
		return
	}
	// Mounts with equal files can share a Secret.
	isShared := slices.ContainsFunc(all, func(other Mount) bool {
		return other.volume.Secret != nil && other.volume.Secret.SecretName == name && other.Name != m.Name
	})
	data, index := translate.Pack(m.Files, m.subPath)
	if m.isSeeded {
		data, index = m.Seed()
	}
	switch {
	case m.IsRead && old != nil && reflect.DeepEqual(itemsOf(old, m), index.Items) && maps.EqualFunc(old.Data, data, bytes.Equal):
	case m.IsLarge, m.IsRead && isShared:
		p.replaceVolume(m)
	case !m.IsRead, m.hasOtherSource(old):
		p.skip(m)
	default:
		p.Secrets = append(p.Secrets, &Secret{Mount: m, Old: old, New: m.liveSecret(name, data, index)})
	}
}

// itemsOf returns the items that the containers of a mount see.
func itemsOf(secret *corev1.Secret, m Mount) []corev1.KeyToPath {
	if index, _ := dockercompat.IndexOf(secret); index != nil {
		return index.Items
	}
	return m.volume.Secret.Items
}

// hasOtherSource reports whether the mount has another path than when it was deployed. The Secrets of v0.5.0 show that only
// if a file has become a directory, or the reverse.
func (m Mount) hasOtherSource(old *corev1.Secret) bool {
	if old != nil && old.Annotations[translate.AnnotationSource] != "" && old.Annotations[translate.AnnotationSource] != m.Name {
		return true
	}
	items := m.volume.Secret.Items
	wasFile := len(items) == 1 && items[0].Path == m.subPath
	isFile := len(m.Files) == 1 && m.Files[0].Path == ""
	return wasFile != isFile
}

func (m Mount) liveSecret(name string, data map[string][]byte, index dockercompat.FileIndex) *corev1.Secret {
	w := m.Unit.Workload
	secret := &corev1.Secret{Data: data, Immutable: new(true)}
	secret.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	secret.Namespace = w.GetNamespace()
	secret.Name = name
	secret.Labels = map[string]string{}
	for _, key := range []string{translate.LabelManagedBy, translate.LabelProject, translate.LabelService} {
		secret.Labels[key] = w.GetLabels()[key]
	}
	secret.Annotations = map[string]string{translate.AnnotationSource: m.Name, dockercompat.LiveFiles: index.Encode()}
	return secret
}

func (p *Plan) replaceVolume(m Mount) {
	switch {
	case m.isSeeded, !m.IsLarge && m.Secret == nil:
		p.skip(m)
	case m.IsLarge:
		p.Volumes = append(p.Volumes, &Volume{Mount: m})
	default:
		data, index := translate.Pack(m.Files, translate.SubPathIn(m.container, m.Target))
		p.Volumes = append(p.Volumes, &Volume{Mount: m, New: m.liveSecret(m.Secret.Name, data, index)})
	}
}

func (p *Plan) skip(m Mount) {
	p.Skipped = append(p.Skipped, fmt.Sprintf("service %s keeps its old files at %s, because the mount has changed or %s cannot be read: "+
		"run `muster compose up %[1]s`", m.Service, m.Target, m.Name))
}

// IsEmpty reports whether there is nothing to write.
func (p *Plan) IsEmpty() bool { return len(p.Secrets)+len(p.Volumes) == 0 }

// Services returns the services whose Secrets are replaced.
func (p *Plan) Services() (names []string) {
	for _, e := range p.Secrets {
		names = append(names, e.Service)
	}
	return names
}

// Paths returns the edited paths, sorted.
func (p *Plan) Paths() []string {
	var paths []string
	for _, e := range p.Secrets {
		paths = append(paths, e.Name)
	}
	for _, v := range p.Volumes {
		paths = append(paths, v.Name)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
