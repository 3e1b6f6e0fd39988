package agent

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/egress"
	"github.com/musterhq/muster/sdk"
)

// imageWatcher signals when the runtime's images may have changed, so that the Node's status follows promptly.
type imageWatcher struct {
	runtime.Runtime
	changed chan<- struct{}
}

func (w imageWatcher) signal(err error) error {
	if err == nil {
		wait.Notify(w.changed)
	}
	return err
}

// Pull implements runtime.Images.
func (w imageWatcher) Pull(ctx context.Context, ref string, auth *runtime.RegistryAuth) (runtime.Image, error) {
	img, err := w.Runtime.Pull(ctx, ref, auth)
	return img, w.signal(err)
}

// PullLoaded implements runtime.Images.
func (w imageWatcher) PullLoaded(ctx context.Context, ref string) (runtime.Image, error) {
	img, err := w.Runtime.PullLoaded(ctx, ref)
	return img, w.signal(err)
}

// ImportImages implements runtime.Images.
func (w imageWatcher) ImportImages(ctx context.Context, archive io.Reader) ([]runtime.Image, error) {
	images, err := w.Runtime.ImportImages(ctx, archive)
	if len(images) > 0 { // Some images may be usable despite an error.
		_ = w.signal(nil)
	}
	return images, err
}

// RemoveImage implements runtime.Images.
func (w imageWatcher) RemoveImage(ctx context.Context, ref string) error {
	return w.signal(w.Runtime.RemoveImage(ctx, ref))
}

func (a *Agent) imageDirectory(pulled *image.Records) *image.Directory {
	return image.NewDirectory(image.DirectoryConfig{
		Path: a.cfg.ImagesDir, StateFile: filepath.Join(a.cfg.DataDir, "image-archives.json"), Store: a.cfg.Runtime, Records: pulled,
		Notify: a.localNode.recordEvent, Logger: a.cfg.Logger.With("component", "images"),
	})
}

// unproxied returns the destinations that bypass the host's HTTP proxy.
func (a *Agent) unproxied() egress.Cluster {
	c := egress.Cluster{CIDRs: append(a.cfg.Plan.PodCIDRs(), a.cfg.Plan.ServiceCIDRs()...), Domain: a.cfg.ClusterDomain}
	c.AddServers(a.cfg.CurrentServers())
	for _, n := range a.nodes.List() {
		c.AddNode(n)
	}
	for _, s := range a.services.List() { // These cover the Service CIDRs that were added later.
		c.Hosts = append(c.Hosts, s.Spec.ClusterIPs...)
	}
	return c
}

func (a *Agent) credentialProviders() *image.Providers {
	logger := a.cfg.Logger.With("component", "images")
	providers := image.NewProviders(a.cfg.CredentialProviders, accounts{a}, logger)
	if a.cfg.KubeletDir != "" {
		providers.Files = image.NewNodeCredentials(a.cfg.KubeletDir, logger)
	}
	return providers
}

// accountTimeout bounds the API calls for a credential provider.
const accountTimeout = 10 * time.Second

// accounts implements image.Accounts.
type accounts struct{ *Agent }

func (a accounts) pod(uid string) (*corev1.Pod, error) {
	for _, p := range a.pods.List() {
		if string(p.UID) == uid {
			return p, nil
		}
	}
	return nil, fmt.Errorf("pod %s was deleted", uid)
}

// ServiceAccount implements image.Accounts.
func (a accounts) ServiceAccount(ctx context.Context, podUID string) (*corev1.ServiceAccount, error) {
	p, err := a.pod(podUID)
	if err != nil || p.Spec.ServiceAccountName == "" {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	return sdk.Get[*corev1.ServiceAccount](ctx, a.client, p.Namespace, p.Spec.ServiceAccountName)
}

// Token implements image.Accounts.
func (a accounts) Token(ctx context.Context, podUID, audience string) (token authenticationv1.TokenRequestStatus, err error) {
	p, err := a.pod(podUID)
	if err != nil {
		return token, err
	}
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	response, err := sdk.RequestToken(ctx, a.client, p.Namespace, p.Spec.ServiceAccountName, &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
		Audiences:      []string{audience},
		BoundObjectRef: &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: p.Name, UID: p.UID},
	}})
	if err != nil {
		return token, err
	}
	return response.Status, nil
}
