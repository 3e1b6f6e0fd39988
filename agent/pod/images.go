package pod

import (
	"context"
	"errors"
	"log/slog"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/pod/apicache"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/process/panics"
)

// images pulls the images of one pod.
type images struct {
	runstate.Scope
	puller  *image.Puller // set when the worker starts
	store   image.Store
	objects *apicache.Cache
	// lastEvent has the last failure or backoff event of each container.
	lastEvent map[string]string
}

// get returns the image of a container. A waking container gets the image that it last ran, so that waking needs no registry.
func (p *images) get(ctx context.Context, pod *corev1.Pod, c *corev1.Container, from plan.Resumption) (runtime.Image, error) {
	if last := from.Last; from.SameImage {
		for _, ref := range []string{last.ImageRef, last.ImageID} { // The tag may have moved.
			img, err := p.store.Image(ctx, ref)
			if err == nil && img.RepoDigest == last.ImageID {
				img.Ref = last.ImageRef
				return img, nil
			}
		}
	}
	return p.pull(ctx, pod, c)
}

// pull pulls the image of a container or an image volume, if necessary.
func (p *images) pull(ctx context.Context, pod *corev1.Pod, c *corev1.Container) (runtime.Image, error) {
	keyring, err := p.keyring(ctx, pod)
	if err != nil {
		return runtime.Image{}, err
	}
	notify := func(eventType, reason, message string) { p.record(pod, c, eventType, reason, errors.New(message)) }
	img, err := p.puller.Ensure(ctx, p.UID, c, keyring, notify)
	if failed, ok := errors.AsType[*image.Error](err); ok && failed.Reason == image.ReasonPull {
		message := failed.Finding.Errorf("Failed to pull image %q: %s", c.Image, failed.Message)
		p.record(pod, c, corev1.EventTypeWarning, "Failed", message)
	}
	return img, err
}

// record records an event, unless it repeats the container's last failure or backoff.
func (p *images) record(pod *corev1.Pod, c *corev1.Container, eventType, reason string, message error) {
	if reason != "Pulling" && reason != "Pulled" {
		key := reason + message.Error()
		if p.lastEvent[c.Name] == key {
			return
		}
		p.lastEvent[c.Name] = key
	}
	p.Event(pod, eventType, reason, "%v", message)
}

func (p *images) keyring(ctx context.Context, pod *corev1.Pod) (image.Keyring, error) {
	keyring := image.Keyring{}
	for _, ref := range pod.Spec.ImagePullSecrets {
		if ref.Name == "" { // Charts render this from an empty value.
			continue
		}
		secret, err := p.objects.Secret(ctx, pod.Namespace, ref.Name)
		if err == nil {
			err = keyring.Add(secret)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			p.Event(pod, corev1.EventTypeWarning, "FailedToRetrieveImagePullSecret",
				"Unable to retrieve some image pull secrets (%s); attempting to pull the image may not succeed.", ref.Name)
		}
	}
	return keyring, nil
}

// recoveringStore turns panics during pulls into errors. Pulls are shared between pods, so they run outside
// the workers' goroutines.
type recoveringStore struct {
	image.Store
	log *slog.Logger
}

// Image implements image.Store.
func (g recoveringStore) Image(ctx context.Context, ref string) (img runtime.Image, err error) {
	defer panics.Recover(g.log, "looking up an image", &err)
	return g.Store.Image(ctx, ref)
}

// Pull implements image.Store.
func (g recoveringStore) Pull(ctx context.Context, ref string, auth *runtime.RegistryAuth) (img runtime.Image, err error) {
	defer panics.Recover(g.log, "pulling an image", &err)
	return g.Store.Pull(ctx, ref, auth)
}

// AddDigestName implements image.Store.
func (g recoveringStore) AddDigestName(ctx context.Context, img runtime.Image) (err error) {
	defer panics.Recover(g.log, "pulling an image", &err)
	return g.Store.AddDigestName(ctx, img)
}

// PullLoaded implements image.Store.
func (g recoveringStore) PullLoaded(ctx context.Context, ref string) (img runtime.Image, err error) {
	defer panics.Recover(g.log, "pulling an image", &err)
	return g.Store.PullLoaded(ctx, ref)
}
