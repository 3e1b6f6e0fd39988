package pod

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
)

// imageBeforeSleep returns the image that a waking container last ran, so that waking needs no registry.
func (w *worker) imageBeforeSleep(ctx context.Context, c *corev1.Container) (runtime.Image, bool) {
	if _, sleeps := w.sleepers()[c.Name]; !sleeps {
		return runtime.Image{}, false
	}
	if l := w.state.Latest()[c.Name]; l.Hash == podspec.Hash(c) {
		for _, ref := range []string{l.ImageRef, l.ImageID} { // The tag may have moved.
			if img, err := w.cfg.Images.Image(ctx, ref); err == nil && img.RepoDigest == l.ImageID {
				img.Ref = l.ImageRef
				return img, true
			}
		}
	}
	return runtime.Image{}, false
}

// resumes reports whether a container that was stopped for sleep starts again as it is, with its files and its
// environment. A new image or a failed resume replaces it instead.
func (w *worker) resumes(c *corev1.Container) bool {
	return w.keepsImageVolumes(c) && !w.sleep.record.Containers[c.Name].Fresh
}

// keepsImageVolumes reports whether a container was stopped for sleep, and still has the same image.
func (w *worker) keepsImageVolumes(c *corev1.Container) bool {
	l, ok := w.sleeper(c)
	return ok && l.Hash == podspec.Hash(c)
}

// sleeper returns the container's instance that was stopped for sleep.
func (w *worker) sleeper(c *corev1.Container) (runtime.Container, bool) {
	s, sleeps := w.sleepers()[c.Name]
	if !sleeps {
		return runtime.Container{}, false
	}
	l, ok := w.state.Latest()[c.Name]
	return l, ok && l.Attempt == s.Attempt && w.state.Missing(l) == nil
}

// prepareSleeper lets the instance that was stopped for sleep, if any, resume or be replaced. Its successor has the
// same attempt, and therefore the same restart count and log file.
func (w *worker) prepareSleeper(ctx context.Context, c *corev1.Container) error {
	l, ok := w.sleeper(c)
	if !ok {
		return nil
	}
	w.lifecycle.Forget(l.ID)
	if w.resumes(c) {
		return nil
	}
	return w.cfg.Runtime.Remove(ctx, w.UID, l.ID)
}
