package translate

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/filesimage"
	"github.com/musterhq/muster/internal/model/imagevolume"
)

// MountOptions say how the client's files reach the pods. With the zero value, files that exceed a Secret get a PVC.
type MountOptions struct {
	// InPlace is true if the client is Options.Node, and the pods mount its files directly.
	InPlace bool
	// Uploads is true if the caller uploads the images of Mounts.Large.
	Uploads bool
	// Images has the references of those images, by Directory.Placeholder.
	Images map[string]string
	// Copied has the PVCs of the directories that get a PVC instead of an image.
	Copied []string
	// Only, unless it is nil, lists the services whose Mounts are all that the plan needs. The translation then never fails.
	Only []string
}

// Mounts is what the caller must do for a plan's mounts, besides applying its objects.
type Mounts struct {
	// Large are the read-only paths that exceed a Secret, and InPlace the paths that are mounted directly.
	Large, InPlace []Directory
	// Sources are the mounts of relative paths, secrets and configs.
	Sources []*Source
	// Anonymous has the service of each anonymous volume, by PVC.
	Anonymous map[string]string
	// Standbys has the annotations for the PersistentVolumes, by PVC.
	Standbys map[string]map[string]string
}

// Directory is one mount of a client's directory or file.
type Directory struct {
	Path string
	// Name is the name of its image, and Claim the name of its PVC.
	Name, Claim string
	// Written is true if a service can write to the path.
	Written bool
	// MountPoints are the relative paths of the mounts inside it, with the value true for a file.
	MountPoints map[string]bool
	// Placeholder is the reference in the pod template until MountOptions.Images has the real one.
	Placeholder string
}

// directory returns a local path with its names.
func (t *translator) directory(source string) Directory {
	short := t.project.Local[source]
	name := hashedName("bind-"+sanitize(short), short)
	return Directory{Path: source, Name: name, Claim: t.options.Names.Claim(name)}
}

// imageDirectory returns what the image of a mount needs.
func (c *container) imageDirectory(m mount) Directory {
	d := c.directory(m.Source)
	d.MountPoints = c.mountPointsIn(m.Target)
	d.Placeholder = filesimage.Repository(c.options.Namespace, d.Name) + ":not-uploaded-" + hash(d.MountPoints)
	return d
}

// mountLarge mounts read-only files that exceed a Secret.
func (c *container) mountLarge(m mount) {
	options := c.options.Mounts
	if !options.Uploads {
		claim := c.mountCopy(m, m.Source)
		c.warn(m.at, "%s exceeds 1 MiB or 500 files, and is copied to the PVC %s only once; with up, it follows your changes",
			c.project.Local[m.Source], claim.Claim)
		return
	}
	d := c.source().Directory
	c.source().IsLarge = true
	c.plan.Mounts.Large = append(c.plan.Mounts.Large, d)
	if slices.Contains(options.Copied, d.Claim) {
		c.mountCopy(m, m.Source)
		return
	}
	c.warnOfUnusedSettings(m)
	image := &corev1.ImageVolumeSource{
		Reference:  cmp.Or(options.Images[d.Placeholder], d.Placeholder),
		PullPolicy: corev1.PullIfNotPresent,
	}
	c.attach(m, corev1.VolumeSource{Image: image}, filesimage.Content)
}

func (c *container) warnOfUnusedSettings(m mount) {
	if m.Extensions["x-muster"] != nil {
		c.warn(m.at, "x-muster has no effect, because %s has no PVC", c.project.Local[m.Source])
	}
}

// mountPointsIn returns Directory.MountPoints for a mount. A node cannot create them in an image.
func (c *container) mountPointsIn(dir string) map[string]bool {
	points := map[string]bool{}
	add := func(target string, isFile bool) {
		below, inside := imagevolume.Within(path.Clean(dir), path.Clean(target))
		if inside && below != "" {
			points[below] = isFile
		}
	}
	for _, target := range slices.Concat(c.volumesOfImage(c.service).Paths, c.spec.Tmpfs) {
		target, _, _ = strings.Cut(target, ":")
		add(target, false)
	}
	for _, m := range c.mountsOf(c.service, c.spec, c.at) {
		add(m.Target, m.Type == types.VolumeTypeBind && c.namesFile(m.Source))
	}
	for _, ref := range c.spec.Secrets {
		file := c.project.Secrets[ref.Source].File
		add(objectTarget(secretsDir, types.FileReferenceConfig(ref)), file == "" || c.namesFile(file))
	}
	for _, ref := range c.spec.Configs {
		file := c.project.Configs[ref.Source].File
		add(objectTarget("/", types.FileReferenceConfig(ref)), file == "" || c.namesFile(file))
	}
	return points
}

// namesFile judges by the name if the client cannot see the path.
func (c *container) namesFile(source string) bool {
	info, err := c.project.Stat(source)
	if err != nil {
		return fileName().MatchString(source)
	}
	return !info.IsDir()
}

// mountInPlace mounts a path of the client, which is a node. The type keeps a pod from starting on an empty directory
// if the path has been moved.
func (c *container) mountInPlace(m mount, root string) {
	if !c.fitsOnlyNode() {
		c.reject(m.at, "%s is mounted in place on node %s, but the service must run on other nodes; "+
			"use a named volume, or --directories copy", c.project.Local[m.Source], c.options.Node)
	}
	c.pod.node = c.useNode(m.at, m.Source)
	c.noteWrites(m, nil)
	c.warnOfUnusedSettings(m)
	c.attachHostPath(m, &corev1.HostPathVolumeSource{Path: m.Source, Type: new(c.hostPathType(m.Source))})
	d := c.directory(m.Source)
	d.Written = root != ""
	c.plan.Mounts.InPlace = append(c.plan.Mounts.InPlace, d)
	if root != "" && root != m.Source { // A copy of the path is a part of the outer directory's PVC.
		outer := c.directory(root)
		outer.Written = true
		c.plan.Mounts.InPlace = append(c.plan.Mounts.InPlace, outer)
	}
}

func (c *container) hostPathType(source string) corev1.HostPathType {
	info, err := c.project.Stat(source)
	switch {
	case errors.Is(err, fs.ErrNotExist), !c.namesFile(source):
		return corev1.HostPathDirectory
	case err == nil && info.Mode().IsRegular():
		return corev1.HostPathFile
	}
	return corev1.HostPathUnset
}

// warnOfHiddenWrites reports a read-only copy that lacks what a service writes to one of its subdirectories.
func (c *container) warnOfHiddenWrites(m mount) {
	for _, written := range c.written {
		below, inside := strings.CutPrefix(written, m.Source+string(filepath.Separator))
		if !inside || c.namesFile(written) || c.writtenRoot(written) != written {
			continue
		}
		if _, covered := c.mountPointsIn(m.Target)[filepath.ToSlash(below)]; !covered {
			c.warn(m.at, "%s has your local files, and not those that services write to %s; also mount %[2]s at %s",
				m.Target, c.project.Local[written], path.Join(m.Target, filepath.ToSlash(below)))
		}
	}
}
