package csi

import (
	"context"
	"encoding/json"
	"fmt"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/status"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/text/redact"
	"github.com/musterhq/muster/sdk"
)

const tokensKey = "csi.storage.k8s.io/serviceAccount.tokens"

// readSecret returns a Secret's data, or an empty map if ref is nil. Credentials are read for each call and never
// kept.
func readSecret(ctx context.Context, api *sdk.Client, ref *corev1.SecretReference) (map[string]string, error) {
	data := map[string]string{}
	if ref == nil {
		return data, nil
	}
	secret, err := sdk.Get[*corev1.Secret](ctx, api, ref.Namespace, ref.Name)
	if err != nil {
		return nil, fmt.Errorf("get the volume's Secret %s/%s: %w", ref.Namespace, ref.Name, err)
	}
	for key, value := range secret.Data {
		data[key] = string(value)
	}
	return data, nil
}

// withoutSecrets redacts a driver's error, which may quote the mount command with the request's credentials.
func withoutSecrets(failure *status.Status, request any) *status.Status {
	var texts []string
	if sent, ok := request.(interface{ GetSecrets() map[string]string }); ok {
		for key, value := range sent.GetSecrets() {
			texts = append(texts, redact.OfSecret(key, value, nil)...)
		}
	}
	return status.New(failure.Code(), redact.Credentials(redact.NewFilter(texts).Text(failure.Message())))
}

// addCredentials adds the publish secrets, and the service account tokens that the driver asks for.
func (m *Manager) addCredentials(ctx context.Context, j *job, d *storagev1.CSIDriverSpec, request *csipb.NodePublishVolumeRequest) (err error) {
	if request.Secrets, err = readSecret(ctx, m.cfg.Client, j.Source.NodePublishSecretRef); err != nil {
		return err
	}
	if len(d.TokenRequests) == 0 || j.Block {
		return nil
	}
	tokens := map[string]authenticationv1.TokenRequestStatus{}
	for _, wanted := range d.TokenRequests {
		spec := authenticationv1.TokenRequestSpec{
			ExpirationSeconds: wanted.ExpirationSeconds,
			BoundObjectRef:    &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: j.pod.Name, UID: j.pod.UID},
		}
		if wanted.Audience != "" {
			spec.Audiences = []string{wanted.Audience}
		}
		response, err := m.requestToken(ctx, m.cfg.Client, j.pod.Namespace, j.pod.Spec.ServiceAccountName, &authenticationv1.TokenRequest{Spec: spec})
		if err != nil {
			return fmt.Errorf("request a service account token for CSI driver %s: %w", j.Source.Driver, err)
		}
		tokens[wanted.Audience] = response.Status
	}
	encoded, err := json.Marshal(tokens)
	if ptr.Deref(d.ServiceAccountTokenInSecrets, false) {
		request.Secrets[tokensKey] = string(encoded)
	} else {
		request.VolumeContext[tokensKey] = string(encoded)
	}
	return err
}
