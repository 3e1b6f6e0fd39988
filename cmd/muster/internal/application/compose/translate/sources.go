package translate

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/metakey"
)

// AnnotationSource is on the Secret of a mount, and has Source.Name.
const AnnotationSource = metakey.ComposeSource

// Content is the file or directory in a Secret volume. Mounting it as a subPath hides the volume's symlinks.
const Content = "content"

// Source is a path of the client that a container mounts.
type Source struct {
	Container, Target string
	// Name is the path, relative to the project's directory.
	Name string
	// IsRead is true if Files has all files. IsLarge is true if they need the image of Directory.
	IsRead, IsLarge bool
	Files           []project.File
	Directory       Directory
	// SeedOwner is the owner of a writable file, or nil for root.
	SeedOwner *dockercompat.Owner
	// Secret is the planned Secret with the Files, or nil.
	Secret *corev1.Secret
}

// translateSources is Translate for MountOptions.Only.
func (t *translator) translateSources() *Plan {
	t.active = t.all
	t.listVolumes()
	isWanted := func(s *service) bool { return slices.Contains(t.options.Mounts.Only, s.Name) }
	for _, p := range t.groupPods() {
		if slices.ContainsFunc(p.members, isWanted) {
			t.buildPod(p)
		}
	}
	plan := &Plan{Mounts: t.plan.Mounts}
	for _, name := range sortedKeys(t.claims) {
		plan.Volumes = append(plan.Volumes, t.claims[name].Volume)
	}
	return plan
}

// addSource begins the description of a mount. local is empty for a secret or config that is not a file.
func (c *container) addSource(target, local string) {
	source := &Source{Container: c.Name, Target: target}
	if local != "" {
		relative, _ := filepath.Rel(c.project.WorkingDir, local) // A path on another drive keeps its name.
		source.Name = filepath.ToSlash(cmp.Or(relative, local))
		if filepath.IsLocal(relative) && relative != "." {
			source.Name = "./" + source.Name
		}
	}
	c.plan.Mounts.Sources = append(c.plan.Mounts.Sources, source)
}

// source returns the mount that is being translated.
func (c *container) source() *Source { return c.plan.Mounts.Sources[len(c.plan.Mounts.Sources)-1] }

// Pack returns the data of a Secret with files, and their index for a mount with a subPath.
func Pack(files []project.File, subPath string) (map[string][]byte, dockercompat.FileIndex) {
	data := map[string][]byte{}
	var index dockercompat.FileIndex
	for i, file := range files {
		key := strconv.Itoa(i)
		data[key] = file.Content
		index.Items = append(index.Items, corev1.KeyToPath{Key: key, Path: path.Join(subPath, file.Path), Mode: new(int32(file.Mode))})
		index.Owner = cmp.Or(parseOwner(file.Owner), index.Owner)
	}
	return data, index
}

// parseOwner returns nil for root, and for a text that is not UID:GID.
func parseOwner(text string) *dockercompat.Owner {
	var owner dockercompat.Owner
	if _, err := fmt.Sscanf(text, "%d:%d", &owner.UID, &owner.GID); err != nil || owner == (dockercompat.Owner{}) {
		return nil
	}
	return &owner
}

// SubPathIn returns the subPath of a container's mount of a Secret. A mount that has another inside it needs the whole
// volume, because only then does the agent keep the mount point apart from the Secret's files.
func SubPathIn(c *corev1.Container, target string) string {
	if slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return isBelow(m.MountPath, target) }) {
		return ""
	}
	return Content
}
