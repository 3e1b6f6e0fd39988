// Package image pulls container images and garbage-collects unused ones. It implements Kubernetes' pull
// policies, pull secrets, node credentials, credential providers and pull backoff.
package image

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distribution/reference"
	"golang.org/x/sync/singleflight"
	corev1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/finding"
)

// The reasons for which a container waits for its image.
const (
	ReasonPull         = "ErrImagePull"
	ReasonPullBackOff  = "ImagePullBackOff"
	ReasonNeverPull    = "ErrImageNeverPull"
	ReasonInvalidImage = "InvalidImageName"
	ReasonInspect      = "ImageInspectError"
)

// Error explains why an image is unavailable.
type Error struct {
	// Reason is the waiting reason in the container's status.
	Reason string
	// Message is the waiting message in the container's status.
	Message string
	// Cause is nil for a back-off.
	Cause error
	// Retry is the delay before the next attempt.
	Retry time.Duration
	// Finding is set if the Reason is ReasonPull. The caller records the event for that reason, because Notify takes only text.
	Finding finding.Finding
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Notify records an event.
type Notify func(eventType, reason, message string)

// Store is the part of a runtime that holds images. A pull ends with an error when the
// registry hangs.
type Store interface {
	Image(ctx context.Context, ref string) (runtime.Image, error)
	Pull(ctx context.Context, ref string, auth *runtime.RegistryAuth) (runtime.Image, error)
	PullLoaded(ctx context.Context, ref string) (runtime.Image, error)
	LoadedDigest(ctx context.Context, ref string) string
	AddDigestName(ctx context.Context, img runtime.Image) error
}

// Puller pulls images. It is safe for concurrent use.
type Puller struct {
	// Providers supplies credentials after those of pull secrets. It may be nil, and is set before first use.
	Providers *Providers
	// Archives has images that are used if a pull fails. It may be nil, and is set before first use.
	Archives *Directory

	base    context.Context
	store   Store
	records *Records
	backoff *Backoff
	flights singleflight.Group
}

// invalidRetry is the retry interval for errors that only a user can fix.
const invalidRetry = 10 * time.Second

// NewPuller pulls into a store until base ends.
func NewPuller(base context.Context, store Store, records *Records) *Puller {
	return &Puller{base: base, store: store, records: records, backoff: NewBackoff(10*time.Second, 5*time.Minute)}
}

// request is one container's request for an image.
type request struct {
	podUID      string
	text        string // as written in the pod spec
	name        string // fully qualified
	named       reference.Named
	loaded      string // the digest of name in the cluster's registry; empty if unknown
	credentials []Credential
	// provided runs the credential providers, at most once.
	provided func() []Credential
	notify   Notify
}

// Ensure returns the image of a container; an error is an *Error or ctx's.
// keyring holds the pod's credentials.
func (p *Puller) Ensure(ctx context.Context, podUID string, c *corev1.Container, keyring Keyring, notify Notify) (runtime.Image, error) {
	named, err := reference.ParseDockerRef(c.Image)
	if err != nil {
		msg := fmt.Sprintf("Failed to apply default image tag %q: couldn't parse image name %q: %v", c.Image, c.Image, err)
		notify(corev1.EventTypeWarning, "InspectFailed", msg)
		return runtime.Image{}, &Error{Reason: ReasonInvalidImage, Message: msg, Cause: err, Retry: invalidRetry}
	}
	p.Archives.wait(ctx)
	provided := sync.OnceValue(func() []Credential { return p.Providers.lookup(ctx, p.base, podUID, named, notify) })
	r := request{podUID, c.Image, named.String(), named, p.store.LoadedDigest(ctx, named.String()), keyring.Lookup(named), provided, notify}
	img, err := p.ensure(ctx, c, r)
	if err == nil && img.Foreign != "" {
		notify(corev1.EventTypeWarning, "ForeignImage", fmt.Sprintf("Container image %q is built for %s, which does not match this node: "+
			"it fails with \"exec format error\" unless the node emulates that platform", c.Image, img.Foreign))
	}
	return img, err
}

// ensure treats an image as absent if its tag was loaded into the cluster with other content, as if
// `muster image load` had replaced the image on every node.
func (p *Puller) ensure(ctx context.Context, c *corev1.Container, r request) (runtime.Image, error) {
	if c.ImagePullPolicy != corev1.PullAlways {
		img, err := p.store.Image(ctx, r.name)
		switch {
		case ctx.Err() != nil:
			return runtime.Image{}, ctx.Err()
		case err == nil && (r.loaded == "" || r.loaded == img.Digest()) && p.allow(r, img):
			r.notify(corev1.EventTypeNormal, "Pulled", fmt.Sprintf("Container image %q already present on machine and can be accessed by the pod", c.Image))
			return img, nil
		case err != nil && !errors.Is(err, runtime.ErrNotFound):
			msg := fmt.Sprintf("Failed to inspect image %q: %v", c.Image, err)
			r.notify(corev1.EventTypeWarning, "InspectFailed", msg)
			return runtime.Image{}, &Error{Reason: ReasonInspect, Message: msg, Cause: err, Retry: time.Second}
		case c.ImagePullPolicy == corev1.PullNever:
			return p.loaded(ctx, r)
		}
	}
	return p.pull(ctx, c, r)
}

// allow runs credential providers only if the pod's pull secrets do not give access to a present image.
func (p *Puller) allow(r request, img runtime.Image) bool {
	return p.records.allow(r.name, img, r.credentials) || p.records.allow(r.name, img, r.provided())
}

// loaded finds an image for imagePullPolicy Never. An image that was loaded into the cluster counts as
// present on every node.
func (p *Puller) loaded(ctx context.Context, r request) (runtime.Image, error) {
	img, err := p.pullShared(ctx, r, source{loaded: true})
	if ctx.Err() != nil {
		return runtime.Image{}, ctx.Err()
	}
	if err != nil {
		// The message is the same if the image is present but the pod lacks credentials, so that its presence
		// does not leak.
		msg := fmt.Sprintf("Container image %q is not present with pull policy of Never", r.text)
		if r.loaded != "" {
			msg += ", and fetching it from the cluster's registry failed: " + shorten(err.Error())
		}
		r.notify(corev1.EventTypeWarning, ReasonNeverPull, msg)
		return runtime.Image{}, &Error{Reason: ReasonNeverPull, Message: msg, Cause: err, Retry: invalidRetry}
	}
	r.notify(corev1.EventTypeNormal, "Pulled", fmt.Sprintf("Container image %q was loaded into the cluster", r.text))
	return img, nil
}

func (p *Puller) pull(ctx context.Context, c *corev1.Container, r request) (runtime.Image, error) {
	key := r.podUID + "_" + r.text
	if left, _ := p.backoff.Remaining(key, p.backoff.Updated(key), time.Now()); left > 0 {
		msg := fmt.Sprintf("Back-off pulling image %q", r.text)
		r.notify(corev1.EventTypeNormal, "BackOff", msg)
		if why := p.backoff.Reason(key); why != "" {
			msg += fmt.Sprintf(": %s: %s", ReasonPull, why)
		}
		return runtime.Image{}, &Error{Reason: ReasonPullBackOff, Message: msg, Retry: left}
	}
	r.notify(corev1.EventTypeNormal, "Pulling", fmt.Sprintf("Pulling image %q", r.text))
	begin := time.Now()
	img, err := p.tryAll(ctx, r)
	if ctx.Err() != nil {
		return runtime.Image{}, ctx.Err()
	}
	if err != nil {
		if img, path := p.archived(ctx, r); path != "" {
			r.notify(corev1.EventTypeNormal, "Pulled", fmt.Sprintf("Container image %q from %s is used, because the pull failed: %s", r.text, path, shorten(err.Error())))
			return img, nil
		}
		now := time.Now()
		delay := p.backoff.Next(key, now, now)
		why := shorten(err.Error())
		p.backoff.SetReason(key, why)
		return runtime.Image{}, &Error{
			Reason:  ReasonPull,
			Message: why,
			Cause:   err,
			Retry:   min(delay/2, pullErrorVisible),
			Finding: pullFinding(c, err),
		}
	}
	p.backoff.Forget(key)
	took := time.Since(begin).Round(time.Millisecond)
	r.notify(corev1.EventTypeNormal, "Pulled", fmt.Sprintf(
		"Successfully pulled image %q in %v (%v including waiting). Image size: %d bytes.", r.text, took, took, img.Size))
	return img, nil
}

// archived returns a present image that was loaded from an archive, and the archive's path, or an empty path.
// Without it, a :latest tag, whose default pull policy is Always, could not run offline.
func (p *Puller) archived(ctx context.Context, r request) (runtime.Image, string) {
	pinned := p.Archives.pinned()
	if len(pinned) == 0 {
		return runtime.Image{}, ""
	}
	img, err := p.store.Image(ctx, r.name)
	if err != nil || (r.loaded != "" && r.loaded != img.Digest()) || !p.allow(r, img) {
		return runtime.Image{}, ""
	}
	return img, pinned[img.Digest()]
}

// pullErrorVisible is how long the status shows ErrImagePull before it changes to ImagePullBackOff.
const pullErrorVisible = 3 * time.Second

// maxErrorBytes bounds what a registry can put into a pod's status, in bytes.
const maxErrorBytes = 2 << 10

func shorten(text string) string {
	if len(text) > maxErrorBytes {
		text = text[:maxErrorBytes] + "…"
	}
	return strings.ToValidUTF8(text, "?")
}

// tryAll pulls with each credential until one works, or without any if there is none. An expired login in the
// node's files would affect every pod, so unlike the kubelet, tryAll then also tries without credentials.
func (p *Puller) tryAll(ctx context.Context, r request) (runtime.Image, error) {
	ofNode := p.Providers.fromFiles(r.named, r.notify)
	credentials := slices.Concat(r.credentials, ofNode, r.provided())
	if ctx.Err() != nil {
		return runtime.Image{}, ctx.Err()
	}
	if len(credentials) == 0 {
		return p.pullShared(ctx, r, source{})
	}
	var errs []error
	for _, credential := range credentials {
		img, err := p.pullShared(ctx, r, source{credential: &credential})
		if err == nil || ctx.Err() != nil {
			return img, err
		}
		errs = append(errs, err)
	}
	if len(ofNode) > 0 && errors.Is(errs[len(r.credentials)], runtime.ErrDenied) {
		if img, err := p.pullShared(ctx, r, source{}); err == nil {
			r.notify(corev1.EventTypeWarning, "NodeCredentialsIgnored", fmt.Sprintf(
				"%s rejected the node's registry credentials, so image %q was pulled without credentials", reference.Domain(r.named), r.text))
			return img, nil
		}
	}
	return runtime.Image{}, utilerrors.NewAggregate(errs)
}
