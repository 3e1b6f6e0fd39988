package ingress

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"
)

func TestCheckCertificate(t *testing.T) {
	chain, key, err := cert.GenerateSelfSignedCertKey("www.shop.example", nil, nil) // for a year
	if err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]struct {
		key   []byte
		years int
	}{"valid until": {key, 0}, "expired on": {key, 2}, "not valid before": {key, -1}, "cannot be used": {nil, 0}} {
		secret := &corev1.Secret{Data: map[string][]byte{"tls.crt": chain, "tls.key": c.key}}
		q := begin(nil, "Ingress", "", "site")
		state := q.checkCertificate(secret, []string{"*.shop.example"}, "", time.Now().AddDate(c.years, 0, 0))
		if wrong := len(q.Problems) > 0; !strings.Contains(state, want) || wrong == (want == "valid until") {
			t.Errorf("%s, wrong %v; want %s", state, wrong, want)
		}
	}
}
