// Package clustertrustbundle publishes the CA of the API servers' certificates as a ClusterTrustBundle, which
// pods in any namespace can mount.
package clustertrustbundle

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/rootca"
)

// Signer is Kubernetes' signer name for the API servers' serving certificates.
const Signer = "kubernetes.io/kube-apiserver-serving"

// Controller maintains the signer's only bundle.
type Controller struct {
	client  *sdk.Client
	rootCA  rootca.Source
	bundles *informer.Informer[*certificatesv1.ClusterTrustBundle]
}

// New creates the controller. Call it before the caches run. If rootCA is empty, no bundle is published.
func New(client *sdk.Client, caches *controller.Caches, rootCA rootca.Source) *Controller {
	return &Controller{client: client, rootCA: rootCA, bundles: controller.Cache[*certificatesv1.ClusterTrustBundle](caches)}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "clustertrustbundle" }

// Inputs implements controller.Controller. The kube-system namespace triggers the first reconcile.
func (c *Controller) Inputs() []controller.Input {
	all := []controller.Request{{Name: Signer}}
	return []controller.Input{
		c.rootCA.Input(func() []controller.Request { return all }),
		controller.For(func(b *certificatesv1.ClusterTrustBundle) []controller.Request {
			if b.Spec.SignerName != Signer {
				return nil
			}
			return all
		}),
		controller.For(func(ns *corev1.Namespace) []controller.Request {
			if ns.Name != metav1.NamespaceSystem {
				return nil
			}
			return all
		}),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string { return []string{"clustertrustbundles"} }

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, _ controller.Request) (controller.Result, error) {
	rootCA := c.rootCA.PEM()
	if rootCA == "" {
		return controller.Result{}, nil
	}
	name := Name(rootCA)
	if err := c.publish(ctx, name, rootCA); err != nil {
		return controller.Result{}, err
	}
	var errs []error
	for _, b := range c.bundles.List() {
		if b.Spec.SignerName != Signer || b.Name == name {
			continue // Other bundles predate a restore or a CA rotation.
		}
		err := sdk.Delete[*certificatesv1.ClusterTrustBundle](ctx, c.client, "", b.Name, sdk.DeleteOptions{UID: b.UID})
		if err != nil && !apierrors.IsNotFound(err) {
			errs = append(errs, err)
		}
	}
	return controller.Result{}, errors.Join(errs...)
}

func (c *Controller) publish(ctx context.Context, name, rootCA string) error {
	b, ok := c.bundles.Get("", name)
	if !ok {
		_, err := sdk.Create(ctx, c.client, &certificatesv1.ClusterTrustBundle{
			Name: name,
			Spec: certificatesv1.ClusterTrustBundleSpec{SignerName: Signer, TrustBundle: rootCA},
		})
		if apierrors.IsAlreadyExists(err) {
			return nil // The cache is stale.
		}
		return err
	}
	if b.Spec.TrustBundle == rootCA {
		return nil
	}
	b = b.DeepCopy()
	b.Spec.TrustBundle = rootCA
	_, err := sdk.Update(ctx, c.client, b)
	return err
}

// Name returns Kubernetes' name for the bundle with these CA certificates.
func Name(rootCA string) string {
	sum := sha256.Sum256([]byte(rootCA))
	return fmt.Sprintf("%s:%x", strings.ReplaceAll(Signer, "/", ":"), sum[:12])
}
