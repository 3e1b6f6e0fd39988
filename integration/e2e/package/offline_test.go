//go:build long

package package_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// The machine has no route out, no registry and no package repository.
func TestOfflineInstall(t *testing.T) {
	release := buildPackages(t)
	m := machines.New(t).BootFresh(t, "offline", "10.0.0.1")
	m.Must(t, `mkdir -p /var/lib/muster/images /etc/muster/manifests
gzip <`+harness.Root()+`/build/images/whoami.tar >/var/lib/muster/images/whoami.tar.gz
cp `+harness.Root()+`/deploy/examples/ingress/site.yaml /etc/muster/manifests
openssl req -x509 -newkey rsa:2048 -nodes -keyout site.key -out site.crt -subj /CN=site.example.com -addext subjectAltName=DNS:site.example.com
echo "{apiVersion: v1, kind: Secret, metadata: {name: site-tls}, type: kubernetes.io/tls,
  data: {tls.crt: $(base64 -w0 site.crt), tls.key: $(base64 -w0 site.key)}}" >/etc/muster/manifests/tls.yaml`)

	m.Must(t, "sh "+release+"/install.sh")
	m.Wait(t, "curl -sS -m 2 --cacert site.crt --resolve site.example.com:443:10.0.0.1 https://site.example.com", "I'm site-")

	// A change is applied under a dedicated identity, and a mistake is a problem until it is corrected.
	m.Must(t, `sed -i 's/replicas: 2/replicas: 3/' /etc/muster/manifests/site.yaml
printf 'kind: Namespace\nmetadata:\n\tname: shop\n' >/etc/muster/manifests/shop.yaml`)
	m.Wait(t, "muster history deploy/site", "muster:manifests:offline", "replicas: 3")
	m.Wait(t, "kubectl get events -n kube-system", "ManifestFailed", "shop.yaml:3")
	m.Wait(t, "! muster status", "cannot apply /etc/muster/manifests/shop.yaml", "line 3 is indented with a tab")
	m.Must(t, "echo '{apiVersion: v1, kind: Namespace, metadata: {name: shop}}' >/etc/muster/manifests/shop.yaml")
	m.Wait(t, "kubectl get namespace shop && muster status", "No problems found")
}
