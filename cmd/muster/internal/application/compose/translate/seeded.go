package translate

import (
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// MountFile is the AnnotationMount of a PVC with the versions of one small, writable file.
const MountFile = "file"

const (
	// seededSize is the default size of such a PVC.
	seededSize = "128Mi"
	// maxSeededStem leaves space for two hashes in the name of the file's Secret.
	maxSeededStem = 28
)

// mountSeeded mounts a small file that the service can write to. The agent copies the file from a Secret into a volume,
// which belongs to one service: a shared PVC would tie together services whose other volumes are on different nodes.
func (c *container) mountSeeded(m mount, file project.File) {
	source := c.source()
	source.IsRead = true
	source.Files = []project.File{file}
	source.SeedOwner = c.seedOwner(file)
	name := path.Base(source.Name)
	stem := sanitize(c.service.Name + "-" + name)
	stem = hashedName(stem[:min(len(stem), maxSeededStem)], c.service.Name, source.Name)

	data, index := source.Seed()
	source.Secret = c.newSecret(c.pod, stem, data)
	source.Secret.Annotations[dockercompat.LiveFiles] = index.Encode()
	secret := c.addIndexed(source, index)
	volume := corev1.Volume{Name: "seed-" + hash(stem), Secret: &secret}
	if !slices.ContainsFunc(c.pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == volume.Name }) {
		c.pod.Spec.Volumes = append(c.pod.Spec.Volumes, volume)
	}
	if c.docker.SeededFiles == nil {
		c.docker.SeededFiles = map[string]string{}
	}
	c.docker.SeededFiles[m.Target] = volume.Name
	c.mountVersions(m, stem, path.Join(secret.SecretName, name))
}

// mountVersions mounts the volume that has a seeded file.
func (c *container) mountVersions(m mount, name, subPath string) {
	short := c.project.Local[m.Source]
	first := c.pod.first()
	if declared, err := c.project.GetService(first.Name); c.options.OneOff != nil && err == nil {
		first = &service{ServiceConfig: declared}
	}
	if first.GetScale() > 1 || deployOf(first).Mode == "global" {
		c.warn(m.at, "each replica gets a separate copy of %s, whose changes end with the pod; add :ro, or use a named volume for shared files", short)
		c.attach(m, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, subPath)
		return
	}
	writes, isDatabase := c.pod.writes, c.pod.isDatabase
	claim := c.mountClaim(m, Volume{Claim: c.options.Names.Claim(name)}, m.Extensions, m.at, subPath)
	c.pod.writes, c.pod.isDatabase = writes, isDatabase // The file is no reason to stop the old pod first.
	claim.object.Annotations[AnnotationMount] = MountFile
	if extension(m.Extensions, "size") == "" {
		claim.object.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse(seededSize)
	}
	c.warn(m.at, "%s is writable, so the service gets a copy in the PVC %s; with :ro, the service can move between nodes", short, claim.Claim)
}

// warnOfSeparateCopy reports a small file that another service can write to.
func (c *container) warnOfSeparateCopy(m mount) {
	if writer := c.otherWriter(m); writer != "" {
		c.warn(m.at, "%s gets a separate copy of %s, without the changes of %s; to share the file, mount its directory in both services",
			c.service.Name, c.project.Local[m.Source], writer)
	}
}

// otherWriter returns another service that can write to a file, also through a directory other than the project's, or "".
func (c *container) otherWriter(m mount) string {
	writes := func(v types.ServiceVolumeConfig) bool {
		source := c.sourceOf(v)
		isParent := source != c.project.WorkingDir && strings.HasPrefix(m.Source, source+string(filepath.Separator))
		return !v.ReadOnly && (source == m.Source || isParent)
	}
	for _, other := range c.active {
		if other.Name != c.service.Name && slices.ContainsFunc(other.Volumes, writes) {
			return other.Name
		}
	}
	return ""
}

// seedOwner returns a file's first owner, or nil for root. The agent gives the file to a named user who cannot write to it.
func (c *container) seedOwner(file project.File) *dockercompat.Owner {
	user, group, _ := strings.Cut(c.service.User, ":")
	if uid, err := strconv.ParseUint(user, 10, 31); err == nil {
		gid, _ := strconv.ParseUint(group, 10, 31) // A name, or no group, leaves root's group.
		return &dockercompat.Owner{UID: int64(uid), GID: int64(gid)}
	}
	if c.options.Secrets == nil || c.project.InRepository() { // The owner of these files has no meaning for the service.
		return parseOwner(file.Owner)
	}
	return parseOwner(file.LocalOwner)
}

// Seed returns the data and the index of the Secret of a writable file.
func (s *Source) Seed() (map[string][]byte, dockercompat.FileIndex) {
	data, index := Pack(s.Files, Content)
	index.Owner = s.SeedOwner
	return data, index
}
