package bootstrap

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
)

// ensureAuthentication writes the ConfigMap from which aggregated API servers learn the client CA and the
// front proxy CA. A restored cluster has different CAs.
func (c *Controller) ensureAuthentication(ctx context.Context) error {
	if c.config.Authority == nil {
		return nil
	}
	if c.authentication == nil || c.authentication.Data["client-ca-file"] != string(c.config.Authority.CertificatePEM()) {
		made, err := authentication(c.config.Authority)
		if err != nil {
			return err
		}
		c.authentication = made
	}
	return c.put(ctx, c.authentication)
}

func authentication(ca *pki.CA) (*corev1.ConfigMap, error) {
	front, err := ca.FrontProxy()
	if err != nil {
		return nil, fmt.Errorf("extension-apiserver-authentication: %w", err)
	}
	return &corev1.ConfigMap{
		Namespace: metav1.NamespaceSystem, Name: "extension-apiserver-authentication",
		Data: map[string]string{
			"client-ca-file":                     string(ca.CertificatePEM()),
			"requestheader-client-ca-file":       string(front.CertificatePEM()),
			"requestheader-allowed-names":        `["` + pki.UserFrontProxy + `"]`,
			"requestheader-username-headers":     `["X-Remote-User"]`,
			"requestheader-uid-headers":          `["X-Remote-Uid"]`,
			"requestheader-group-headers":        `["X-Remote-Group"]`,
			"requestheader-extra-headers-prefix": `["X-Remote-Extra-"]`,
		},
	}, nil
}
