package containerconfig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/imagefill"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// Images is the part of a container runtime that reads and mounts images.
type Images interface {
	Image(ctx context.Context, ref string) (runtime.Image, error)
	MountImage(ctx context.Context, ref, target string) error
	UnmountImage(ctx context.Context, target string) error
}

// fill gives an empty volume the image's files. As in Docker, a restarted container finds the volume as it left it.
func (b *Builder) fill(ctx context.Context, pod *corev1.Pod, in Instance, volume string, mount runtime.Mount, image imagefill.Image) error {
	if in.Attempt > 0 || in.Resumes {
		return nil
	}
	if err := b.Filler.Fill(ctx, b.fillRequest(pod, in, volume, mount, image)); err != nil {
		return fmt.Errorf("fill volume %q with the image's files at %s: %w", volume, mount.Container, err)
	}
	return nil
}

func (b *Builder) fillRequest(pod *corev1.Pod, in Instance, volume string, mount runtime.Mount, image imagefill.Image) imagefill.Request {
	r := imagefill.Request{Dir: mount.Host, Path: mount.Container, Size: b.Volumes.Size(b.UID, volume), Image: image}
	if sc := pod.Spec.SecurityContext; sc != nil {
		r.FSGroup = sc.FSGroup
	}
	if sc := in.Container.SecurityContext; sc != nil {
		r.NoPrivileges = !ptr.Deref(sc.AllowPrivilegeEscalation, true)
	}
	return r
}

// imageRoot is where the image is mounted. Its parent exists for as long as the runtime may have a view of the image.
func (b *Builder) imageRoot() string { return filepath.Join(b.Dir, "fill", "image") }

func (b *Builder) mountImage(ctx context.Context, img runtime.Image) (root string, err error) {
	if err := b.ReleaseImage(ctx); err != nil { // A killed agent may have left another image.
		return "", err
	}
	root = b.imageRoot()
	if err := os.MkdirAll(filepath.Dir(root), 0o700); err != nil {
		return "", err
	}
	if b.Images.MountImage(ctx, img.RepoDigest, root) == nil {
		return root, nil
	}
	return root, b.Images.MountImage(ctx, img.Ref, root) // An imported image has only its tag.
}

// ReleaseImage unmounts the image from which volumes were filled. Call it before the pod's directory is removed.
func (b *Builder) ReleaseImage(ctx context.Context) error {
	parent := filepath.Dir(b.imageRoot())
	if _, err := os.Lstat(parent); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err := b.Images.UnmountImage(ctx, b.imageRoot()); err != nil {
		return err
	}
	return safedir.Remove(parent)
}
