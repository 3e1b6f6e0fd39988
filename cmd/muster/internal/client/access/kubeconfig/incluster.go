package kubeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/sdk"
)

// serviceAccountDir is where a pod's service account is mounted.
const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// usesServiceAccount reports whether the process runs in a pod, and the user has selected no kubeconfig or context. A
// mistyped path must not redirect a command to the pod's own cluster.
func usesServiceAccount(path, context string) bool {
	selected := cmp.Or(path, context, os.Getenv(clientcmd.RecommendedConfigPathEnvVar))
	return selected == "" && os.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

// inCluster returns the access of the service account in dir, whose gRPC configuration comes from connect.
func inCluster(dir string, connect func() (sdk.Config, error)) (Access, error) {
	client, err := connect()
	if errors.Is(err, fs.ErrNotExist) {
		return Access{}, fmt.Errorf("%w %s, and this pod has no service account token: set automountServiceAccountToken: true, or use --kubeconfig",
			ErrNoFile, clientcmd.RecommendedHomeFile)
	}
	if err != nil {
		return Access{}, err
	}
	caFile := filepath.Join(dir, "ca.crt")
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return Access{}, fmt.Errorf("read the pod's service account: %w", err)
	}
	namespace, _ := os.ReadFile(filepath.Join(dir, "namespace")) // A custom projection may lack the file.
	return Access{
		Cluster: "in-cluster", File: caFile, Server: "https://" + client.Servers[0], GRPC: client.Servers, ByToken: &client, CA: ca,
		Namespace: cmp.Or(os.Getenv("POD_NAMESPACE"), strings.TrimSpace(string(namespace)), metav1.NamespaceDefault),
	}, nil
}
