package translate

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/internal/model/imagevolume"
)

// volumesOfImage returns the VOLUMEs of a service's image, as far as they are known.
func (t *translator) volumesOfImage(s *service) ImageVolumes {
	if i := slices.IndexFunc(t.options.ImageVolumes, func(v ImageVolumes) bool { return v.Service == s.Name }); i >= 0 {
		return t.options.ImageVolumes[i]
	}
	return ImageVolumes{}
}

// imageMounts returns the anonymous volumes for the VOLUMEs of a service's image.
func (t *translator) imageMounts(s *service) (mounts []mount) {
	if hasReplicas(s) {
		return nil
	}
	for _, target := range t.volumesOfImage(s).Paths {
		if t.needsVolume(s, target) {
			config := types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Target: target}
			mounts = append(mounts, mount{config, s, s.at.At("image")})
		}
	}
	return mounts
}

// hasReplicas reports whether a service has several pods. Docker gives each a separate volume, which a workload cannot.
func hasReplicas(s *service) bool {
	if s.pod != nil {
		s = s.pod.first()
	}
	return s.GetScale() > 1 || deployOf(s).Mode == "global"
}

// needsVolume reports whether a VOLUME has no mount, and no place in the mount above it. A VOLUME that has a PVC keeps
// that PVC, because the data is there.
func (t *translator) needsVolume(s *service, target string) bool {
	above, below, found := t.mountAbove(s, target)
	switch {
	case target == "/", found && below == "":
		return false
	case !found, !t.persists(above), t.hasClaim(s, target):
		return true
	case slices.Contains(t.volumesOfImage(s).InMount, target):
		return false
	}
	return above.owner == s && t.isTaken(s, storedAt(above, below))
}

func (t *translator) hasClaim(s *service, target string) bool {
	return slices.Contains(t.options.Claims, t.anonymousClaim(s, target))
}

// mountAbove returns the innermost of a service's mounts that contains target, and the path of target within it.
func (t *translator) mountAbove(s *service, target string) (above mount, below string, found bool) {
	mounts := t.mountsOf(s, &s.ContainerSpec, s.at)
	for _, entry := range s.Tmpfs {
		dir, _, _ := strings.Cut(entry, ":")
		mounts = append(mounts, mount{types.ServiceVolumeConfig{Type: types.VolumeTypeTmpfs, Target: dir}, s, s.at})
	}
	for _, m := range mounts {
		rest, contains := imagevolume.Within(path.Clean(m.Target), target)
		if contains && (!found || len(rest) < len(below)) {
			above = m
			below = rest
			found = true
		}
	}
	return above, below, found
}

// persists reports whether the agent keeps a VOLUME in the mount above it.
func (t *translator) persists(m mount) bool {
	options := t.project.Volumes[m.Source].DriverOpts
	if m.ReadOnly {
		return false
	}
	isReadOnly := slices.Contains(strings.Split(options["o"], ","), "ro")
	isVolume := m.Type == types.VolumeTypeVolume && options["type"] != "tmpfs" && !isReadOnly
	return isVolume || m.Type == types.VolumeTypeBind
}

// storedAt identifies a directory in a mount. It is "" for an anonymous volume, which has only one owner.
func storedAt(m mount, below string) string {
	if m.Source == "" {
		return ""
	}
	return path.Join(m.Source, cmp.Or(m.Volume, &types.ServiceVolumeVolume{}).Subpath, below)
}

// isTaken reports whether a service that was deployed before s keeps a VOLUME in a directory. Docker never lets two
// services share a VOLUME in that way, and two databases would destroy their files.
func (t *translator) isTaken(s *service, dir string) bool {
	for _, earlier := range t.options.ImageVolumes {
		other := t.byName[earlier.Service]
		if other == s || dir == "" {
			break
		}
		if other == nil {
			continue
		}
		for _, config := range other.Volumes {
			m := mount{config, other, other.at}
			keeps := func(target string) bool {
				below, ok := imagevolume.Within(path.Clean(m.Target), target)
				return ok && below != "" && storedAt(m, below) == dir && !t.hasClaim(other, target)
			}
			if t.persists(m) && slices.ContainsFunc(earlier.Paths, keeps) {
				return true
			}
		}
	}
	return false
}

// mountImageVolumes follows all other mounts, which take precedence.
func (c *container) mountImageVolumes() {
	s := c.service
	if c.spec != &s.ContainerSpec { // A pre_start hook has inherited them.
		return
	}
	for _, m := range c.imageMounts(s) {
		if !c.isMounted(m.Target) {
			c.mountVolume(m)
		}
	}
	for _, target := range c.volumesOfImage(s).Paths {
		if hasReplicas(s) && !c.isMounted(target) && c.needsVolume(s, target) {
			c.warn(c.at.At("image"), "each replica keeps the image's VOLUME %s only until its pod is replaced; "+
				"to keep the files, list the path in volumes", target)
		} else if s.GetScale() > 1 && !c.isMounted(target) && target != "/" {
			c.warn(c.at.At("image"), "the replicas share the image's VOLUME %s, because it lies in a mount; "+
				"use tmpfs for a directory of each replica", target)
		}
	}
}

// warnOfUnreadImage reports a database that relies on its image's VOLUME, if the caller reads no images.
func (c *container) warnOfUnreadImage() {
	databases := []string{"postgres", "postgis", "mysql", "mariadb", "mongo"}
	isServer := slices.Contains(databases, program(c.spec.Image)) && !c.pod.isJob
	if isServer && !c.options.ReadsImages && len(c.pod.writes)+len(c.spec.Tmpfs) == 0 {
		c.warn(c.at.At("image"), "the database has no volume, and only up creates one for the image's VOLUME; add one to volumes")
	}
}
