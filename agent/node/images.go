package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/buildimage"
)

const (
	// imagesInterval is how often the list of images is compared with the Node's.
	imagesInterval = time.Minute
	// imagesDelay follows a change of the images, so that several pulls cause one update.
	imagesDelay = 5 * time.Second
	// The Node's status lists this many images, and this many names of each, as with kubelet.
	maxImages     = 50
	maxImageNames = 5
)

// Images is the part of a container runtime that lists images.
type Images interface {
	Images(ctx context.Context) ([]runtime.Image, error)
}

// reportImages updates status.images, by which the scheduler prefers nodes that need no pull. It also
// updates status.runtimeHandlers, because handlers can be installed at any time.
func (r *Registrar) reportImages(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	images, err := r.largestImages(ctx)
	handlers := r.handlers
	if r.cfg.RuntimeHandlers != nil {
		handlers = r.cfg.RuntimeHandlers()
	}
	if err != nil || (equality.Semantic.DeepEqual(images, r.images) && equality.Semantic.DeepEqual(handlers, r.handlers)) {
		return err
	}
	if err := r.patch(ctx, map[string]any{"images": images, "runtimeHandlers": handlers}); err != nil {
		return err
	}
	r.images, r.handlers = images, handlers
	return nil
}

// largestImages lists the images by decreasing size, except the namespaces' private images.
func (r *Registrar) largestImages(ctx context.Context) ([]corev1.ContainerImage, error) {
	present, err := r.cfg.Images.Images(ctx)
	if err != nil {
		return nil, err
	}
	present = slices.DeleteFunc(present, func(image runtime.Image) bool {
		_, private := buildimage.Owner(image.RepoDigest)
		return private
	})
	slices.SortFunc(present, func(a, b runtime.Image) int { return cmp.Compare(a.Ref, b.Ref) })
	var out []corev1.ContainerImage
	index := map[string]int{}
	for _, image := range present {
		i, listed := index[image.RepoDigest]
		if !listed {
			i, index[image.RepoDigest] = len(out), len(out)
			out = append(out, corev1.ContainerImage{Names: []string{image.RepoDigest}, SizeBytes: image.Size})
		}
		if names := &out[i].Names; image.Ref != image.RepoDigest && len(*names) < maxImageNames {
			*names = append(*names, image.Ref)
		}
	}
	slices.SortStableFunc(out, func(a, b corev1.ContainerImage) int { return cmp.Compare(b.SizeBytes, a.SizeBytes) })
	return out[:min(len(out), maxImages)], nil
}
