package volume

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
)

// newFile is where a file is written before it replaces another.
const newFile = "..file_tmp"

// secretFiles returns the files of a secret volume, and the Secret's index if it has one.
func secretFiles(ctx context.Context, pod *corev1.Pod, v *corev1.Volume, src Secrets) ([]file, *dockercompat.FileIndex, error) {
	subject := finding.Subject{Kind: "Secret", Name: v.Secret.SecretName}
	secret, err := src.Secret(ctx, pod.Namespace, subject.Name)
	if apierrors.IsNotFound(err) && optional(v.Secret.Optional) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, absent(err, finding.MissingSecret, subject)
	}
	index, err := dockercompat.IndexOf(secret)
	if err != nil || (index != nil && len(index.Items) == 0) {
		return nil, index, err
	}
	items := v.Secret.Items
	var owner *dockercompat.Owner
	if index != nil {
		items = index.Items
		owner = index.Owner
	}
	files, err := pick(secret.Data, items, mode(v.Secret.DefaultMode), optional(v.Secret.Optional), subject)
	return withOwner(lastOfEachPath(files), pod, v.Name, owner), index, err
}

// withOwner gives files an owner, or else the owner from the container options.
func withOwner(files []file, pod *corev1.Pod, volume string, owner *dockercompat.Owner) []file {
	if declared, ok := dockercompat.FileOwner(pod, volume); ok {
		owner = cmp.Or(owner, &declared)
	}
	for i := range files {
		if owner != nil {
			files[i].owner = &owner.UID
			files[i].group = &owner.GID
		}
	}
	return files
}

// liveVolume updates the files of a Secret with dockercompat.LiveFiles within their generation, because a subPath mount
// would not follow a new generation. Containers cannot write to the volume, so its paths can be trusted.
type liveVolume struct {
	dir   string
	group *int64
	// subPaths are mounted by containers, and mountPoints have other volumes. Both must keep their inodes.
	subPaths, mountPoints []string
}

func writeLive(dir string, pod *corev1.Pod, volume string, files []file) error {
	v := liveVolume{dir: dir, group: fsGroup(pod)}
	v.findMounts(pod, volume)
	if !written(dir) {
		if err := writeGeneration(dir, v.group, files); err != nil {
			return errors.Join(err, removeOldGenerations(dir))
		}
	}
	if err := v.removeOthers(files); err != nil {
		return err
	}
	for _, f := range files {
		if err := v.update(f); err != nil {
			return err
		}
	}
	names := slices.Clone(files)
	for _, sub := range v.subPaths { // A mounted directory must exist before it gets its first file.
		if _, err := os.Stat(v.path(sub)); err != nil {
			if err := os.MkdirAll(v.path(sub), 0o755); err != nil {
				return err
			}
		}
		names = append(names, file{path: sub})
	}
	for _, point := range v.mountPoints { // A container reaches a mount on a file through the file's link.
		if info, err := os.Stat(v.path(point)); err == nil && !info.IsDir() {
			names = append(names, file{path: point})
		}
	}
	return linkNames(dir, names, realDirs(pod, volume, files))
}

func (v *liveVolume) path(name string) string { return filepath.Join(v.dir, dataLink, name) }

func (v *liveVolume) findMounts(pod *corev1.Pod, volume string) {
	for _, c := range Containers(pod) {
		for _, m := range c.VolumeMounts {
			if m.Name != volume {
				continue
			}
			if m.SubPath != "" {
				v.subPaths = append(v.subPaths, filepath.Clean(m.SubPath))
			}
			for _, below := range mountPaths(pod, &c) {
				point, err := filepath.Rel(filepath.Join("/", m.MountPath), filepath.Join("/", below))
				if err == nil && filepath.IsLocal(point) {
					v.mountPoints = append(v.mountPoints, filepath.Join(m.SubPath, point))
				}
			}
		}
	}
}

// removeOthers removes the files that are not among files, and the directories that become empty as a result.
func (v *liveVolume) removeOthers(files []file) error {
	kept := map[string]bool{".": true}
	for _, name := range slices.Concat(v.subPaths, v.mountPoints) {
		kept[name] = true
	}
	for _, f := range files {
		for name := f.path; name != "."; name = filepath.Dir(name) {
			kept[name] = kept[name] || name == f.path || isDir(v.path(name))
		}
	}
	var others []string
	err := fs.WalkDir(os.DirFS(v.path(".")), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && !kept[name] {
			others = append(others, name)
		}
		return err
	})
	for _, name := range others {
		err = errors.Join(err, os.Remove(v.path(name)))
		for dir := filepath.Dir(name); !kept[dir] || v.becomesFile(dir, files); dir = filepath.Dir(dir) {
			if os.Remove(v.path(dir)) != nil { // The directory has other entries.
				break
			}
		}
	}
	return err
}

func (v *liveVolume) becomesFile(dir string, files []file) bool {
	return !slices.Contains(v.subPaths, dir) && slices.ContainsFunc(files, func(f file) bool { return f.path == dir })
}

func isDir(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// update overwrites a mounted file or a mount point. It replaces any other file atomically, which also works for a running program.
func (v *liveVolume) update(f file) error {
	name := v.path(f.path)
	present, err := os.ReadFile(name)
	switch {
	case err == nil && bytes.Equal(present, f.data):
		return setPermissions(name, f, v.group)
	case err == nil && (slices.Contains(v.subPaths, f.path) || slices.Contains(v.mountPoints, f.path)):
		return errors.Join(overwrite(name, f.data), setPermissions(name, f, v.group))
	}
	tmp := filepath.Join(v.dir, newFile)
	if err := os.Remove(tmp); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := errors.Join(writeFile(tmp, f, v.group), os.MkdirAll(filepath.Dir(name), 0o755)); err != nil {
		return err
	}
	return durable.RenameNoSync(tmp, name)
}

// overwrite truncates last, so that a reader never sees an empty file.
func overwrite(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Truncate(int64(len(data)))
	}
	return errors.Join(err, f.Close())
}

// Secrets reads the Secrets of a pod's volumes.
type Secrets interface {
	Secret(ctx context.Context, namespace, name string) (*corev1.Secret, error)
}

// UpdateLive updates the existing volumes of the Secrets with dockercompat.LiveFiles. dir is as in Make.
func UpdateLive(ctx context.Context, dir string, pod *corev1.Pod, src Secrets) error {
	for i := range pod.Spec.Volumes {
		v := &pod.Spec.Volumes[i]
		if v.Secret == nil || !written(place(dir, v)) {
			continue
		}
		files, index, err := secretFiles(ctx, pod, v, src)
		if err == nil && index != nil {
			err = writeLive(place(dir, v), pod, v.Name, files)
		}
		if err != nil {
			return setUpError(v, err)
		}
	}
	return nil
}
