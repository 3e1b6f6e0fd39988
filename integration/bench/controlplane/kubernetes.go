package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/client-go/util/keyutil"

	"github.com/musterhq/muster/internal/security/pki"
)

const kubeconfig = `{apiVersion: v1, kind: Config, current-context: k, contexts: [{name: k, context: {cluster: k, user: k}}],
  clusters: [{name: k, cluster: {server: "https://127.0.0.1:26443", certificate-authority: ca.crt}}], users: [{name: k, user: {%s}}]}`

// StartKubernetes runs etcd, the API server, the scheduler and the controller manager, and waits until the
// controllers run. The flags apply to all but etcd.
//
// For a benchmark, etcd syncs to disk and clients have certificates, as in Muster. The components' rate limits
// are raised, nodes need no heartbeats, and the watch cache is on. conda-forge's etcd is too old to report its
// progress to the cache, so watches then need a resourceVersion.
func (c *ControlPlane) StartKubernetes(ctx context.Context, benchmark bool, flags ...string) error {
	user, etcd, api := "token: admin", []string{"--unsafe-no-fsync"}, []string{"--watch-cache=false", "--token-auth-file=tokens.csv"}
	client := []string{"--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false"}
	controllers := []string{"--use-service-account-credentials", "--service-account-private-key-file=accounts.key",
		"--allocate-node-cidrs", "--cluster-cidr=" + c.PodCIDR, "--flex-volume-plugin-dir=plugins"}
	if benchmark {
		user, etcd, api = "client-certificate: admin.crt, client-key: admin.key", nil, []string{"--client-ca-file=ca.crt"}
		client = append(client, "--kube-api-qps=5000", "--kube-api-burst=5000")
		controllers = append(controllers, "--node-monitor-grace-period=1h")
	}
	// The Service CIDR and the issuer are Muster's defaults.
	api = append(api, "--etcd-servers=http://127.0.0.1:2379", "--tls-cert-file=server.crt", "--tls-private-key-file=server.key",
		"--secure-port=26443", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
		"--authorization-mode=Node,RBAC", "--allow-privileged", "--service-cluster-ip-range=10.96.0.0/12",
		"--service-account-issuer=https://kubernetes.default.svc.cluster.local",
		"--service-account-signing-key-file=accounts.key", "--service-account-key-file=accounts.key")
	run := func(name string, args ...[]string) error {
		return c.run(Kubernetes.path(name), slices.Concat(args...)...)
	}
	if err := c.writeCredentials(user); err != nil {
		return err
	}
	if err := errors.Join(run("etcd", etcd), run("kube-apiserver", flags, api)); err != nil {
		return err
	}
	if err := c.Await(ctx, "/readyz"); err != nil {
		return err
	}
	// With this feature, the scheduler waits forever for an alpha API that is not served.
	scheduler := []string{"--feature-gates=DRADeviceTaints=false"}
	if err := errors.Join(run("kube-scheduler", flags, client, scheduler), run("kube-controller-manager", flags, client, controllers)); err != nil {
		return err
	}
	return c.Await(ctx, defaultAccount)
}

func (c *ControlPlane) writeCredentials(user string) error {
	c.Kubeconfig = filepath.Join(c.Dir, "kubeconfig")
	ca, err := pki.NewCA("kubernetes")
	if err != nil {
		return err
	}
	files := map[string][]byte{
		"ca.crt": ca.CertificatePEM(), "tokens.csv": []byte("admin,admin,admin,system:masters"), "kubeconfig": fmt.Appendf(nil, kubeconfig, user),
	}
	errs := make([]error, 3)
	files["server.crt"], files["server.key"], errs[0] = ca.Issue(pki.ServerIdentity("server"), []string{"127.0.0.1"}, 24*time.Hour)
	files["admin.crt"], files["admin.key"], errs[1] = ca.Issue(pki.AdminIdentity(), nil, 24*time.Hour)
	files["accounts.key"], errs[2] = keyutil.MakeEllipticPrivateKeyPEM()
	for name, content := range files {
		errs = append(errs, os.WriteFile(filepath.Join(c.Dir, name), content, 0o600))
	}
	return errors.Join(errs...)
}
