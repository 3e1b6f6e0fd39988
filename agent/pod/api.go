package pod

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/pod/status"
	"github.com/musterhq/muster/sdk"
)

// NewAPI implements API with the SDK client.
func NewAPI(client *sdk.Client) API { return clusterAPI{client} }

type clusterAPI struct{ client *sdk.Client }

// UpdateStatus retries on conflict. It overwrites the fields that the node owns, and keeps other components'
// conditions from the latest version.
func (a clusterAPI) UpdateStatus(ctx context.Context, pod *corev1.Pod) (resourceVersion string, merged bool, err error) {
	stored, err := sdk.UpdateStatus(ctx, a.client, pod)
	merged = apierrors.IsConflict(err)
	for apierrors.IsConflict(err) {
		now, getErr := sdk.Get[*corev1.Pod](ctx, a.client, pod.Namespace, pod.Name)
		if getErr != nil {
			return "", false, getErr
		}
		if now.UID != pod.UID {
			return "", false, apierrors.NewNotFound(corev1.Resource("pods"), pod.Name)
		}
		again := now.DeepCopy() // with its current labels and annotations
		again.Status = status.MergeForeign(*pod.Status.DeepCopy(), now.Status)
		stored, err = sdk.UpdateStatus(ctx, a.client, again)
	}
	if err != nil {
		return "", false, err
	}
	return stored.ResourceVersion, merged, nil
}

func (a clusterAPI) Delete(ctx context.Context, pod *corev1.Pod) error {
	now := int64(0)
	err := sdk.Delete[*corev1.Pod](ctx, a.client, pod.Namespace, pod.Name, sdk.DeleteOptions{GracePeriodSeconds: &now, UID: pod.UID})
	// A conflict means that another pod has the name by now.
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}

func (a clusterAPI) Pod(ctx context.Context, namespace, name string) (*corev1.Pod, error) {
	return sdk.Get[*corev1.Pod](ctx, a.client, namespace, name)
}

func (a clusterAPI) Controller(ctx context.Context, namespace string, ref *metav1.OwnerReference) (metav1.Object, error) {
	switch ref.APIVersion + " " + ref.Kind {
	case "apps/v1 ReplicaSet":
		return sdk.Get[*appsv1.ReplicaSet](ctx, a.client, namespace, ref.Name)
	case "apps/v1 Deployment":
		return sdk.Get[*appsv1.Deployment](ctx, a.client, namespace, ref.Name)
	case "apps/v1 DaemonSet":
		return sdk.Get[*appsv1.DaemonSet](ctx, a.client, namespace, ref.Name)
	case "batch/v1 Job":
		return sdk.Get[*batchv1.Job](ctx, a.client, namespace, ref.Name)
	}
	return nil, nil
}

func (a clusterAPI) ConfigMap(ctx context.Context, namespace, name string) (*corev1.ConfigMap, error) {
	return sdk.Get[*corev1.ConfigMap](ctx, a.client, namespace, name)
}

func (a clusterAPI) Secret(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	return sdk.Get[*corev1.Secret](ctx, a.client, namespace, name)
}

func (a clusterAPI) TrustBundles(ctx context.Context, which sdk.ListOptions) (*certificatesv1.ClusterTrustBundleList, error) {
	page, err := sdk.List[*certificatesv1.ClusterTrustBundle](ctx, a.client, which)
	if err != nil {
		return nil, err
	}
	list := &certificatesv1.ClusterTrustBundleList{}
	for _, bundle := range page.Items {
		list.Items = append(list.Items, *bundle)
	}
	return list, nil
}

func (a clusterAPI) RuntimeClass(ctx context.Context, name string) (*nodev1.RuntimeClass, error) {
	return sdk.Get[*nodev1.RuntimeClass](ctx, a.client, "", name)
}

func (a clusterAPI) RequestToken(ctx context.Context, namespace, account string,
	request *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error) {
	return sdk.RequestToken(ctx, a.client, namespace, account, request)
}

// RequestCertificate implements podcertificate.API. The pod owns the request.
func (a clusterAPI) RequestCertificate(ctx context.Context, pod *corev1.Pod, p *corev1.PodCertificateProjection,
	proof []byte) (*certificatesv1.PodCertificateRequest, error) {
	account, err := sdk.Get[*corev1.ServiceAccount](ctx, a.client, pod.Namespace, pod.Spec.ServiceAccountName)
	if err != nil {
		return nil, err
	}
	node, err := sdk.Get[*corev1.Node](ctx, a.client, "", pod.Spec.NodeName)
	if err != nil {
		return nil, err
	}
	return sdk.Create(ctx, a.client, &certificatesv1.PodCertificateRequest{
		Namespace: pod.Namespace, GenerateName: "req-",
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}},
		Spec: certificatesv1.PodCertificateRequestSpec{
			SignerName: p.SignerName, MaxExpirationSeconds: p.MaxExpirationSeconds, UnverifiedUserAnnotations: p.UserAnnotations,
			PodName: pod.Name, PodUID: pod.UID, ServiceAccountName: account.Name, ServiceAccountUID: account.UID,
			NodeName: types.NodeName(node.Name), NodeUID: node.UID, StubPKCS10Request: proof,
		},
	})
}

// CertificateRequest implements podcertificate.API. It uses a list, because a get of a deleted request is
// forbidden: nothing links that request to the node any more.
func (a clusterAPI) CertificateRequest(ctx context.Context, pod *corev1.Pod, name string) (*certificatesv1.PodCertificateRequest, error) {
	page, err := sdk.List[*certificatesv1.PodCertificateRequest](ctx, a.client, sdk.ListOptions{
		Namespace: pod.Namespace, FieldSelector: fields.Set{"metadata.name": name, "spec.nodeName": pod.Spec.NodeName}.String(),
	})
	if err != nil {
		return nil, err
	}
	if len(page.Items) == 0 {
		return nil, apierrors.NewNotFound(certificatesv1.Resource("podcertificaterequests"), name)
	}
	return page.Items[0], nil
}
