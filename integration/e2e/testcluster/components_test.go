//go:build e2e

package testcluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func session(t *testing.T, kubeconfig string, steps ...harness.Step) {
	t.Helper()
	for _, step := range steps {
		harness.Kubectl{Path: harness.OwnKubectl(), Args: []string{"--kubeconfig", kubeconfig, "--cache-dir", filepath.Dir(kubeconfig)}}.Do(t, step)
	}
}

// startEnvtest returns the kubeconfig files of the administrator and of the user "reader".
func startEnvtest(t *testing.T, flags string, serverFlags ...string) (admin, reader string) {
	dir := t.TempDir()
	environment := envtest.Environment{BinaryAssetsDirectory: shell(t, dir, "muster test-cluster assets assets "+flags), ControlPlaneStartTimeout: poll.Limit}
	for _, flag := range serverFlags {
		if name, value, ok := strings.Cut(flag, "="); ok {
			environment.ControlPlane.GetAPIServer().Configure().Set(name, value)
		} else {
			environment.ControlPlane.GetAPIServer().Configure().Enable(name)
		}
	}
	_, err := environment.Start()
	harness.Must(t, err)
	t.Cleanup(func() { harness.Must(t, environment.Stop()) })
	user, err := environment.AddUser(envtest.User{Name: "reader"}, nil)
	harness.Must(t, err)
	config, err := user.KubeConfig()
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(dir+"/admin", environment.KubeConfig, 0o600))
	harness.Must(t, os.WriteFile(dir+"/reader", config, 0o600))
	return dir + "/admin", dir + "/reader"
}

func TestEnvtestGetsOnlyAnAPIServer(t *testing.T) {
	admin, reader := startEnvtest(t, "")
	session(t, reader, harness.Step{Args: "get pods", Want: `User "reader" cannot list`, Fails: true})
	session(t, admin,
		harness.Step{Args: "create namespace a"},
		harness.Step{Args: "get serviceaccounts,configmaps,storageclasses,nodes -n a", Want: "^No resources found"},
		harness.Step{Args: "run web --image web -o jsonpath=[{.spec.serviceAccountName}{.spec.volumes}]", Want: `^\[\]$`},
		harness.Step{Args: "get services -A -o jsonpath={..clusterIP}", Want: `^10.0.0.1$`},
		harness.Step{Args: "get --raw /.well-known/openid-configuration", Want: `"issuer":"https://127.0.0.1:`},
		harness.Step{Args: "create rolebinding reader --clusterrole view --user reader"},
		harness.Step{Args: "create -f testdata/crd.yaml"},
		harness.Step{Args: "delete -f testdata/crd.yaml", Want: "deleted"},
	)
	session(t, reader, harness.Step{Args: "get pods", Want: "web .* Pending"})
}

func TestEnvtestWithSelectedControllers(t *testing.T) {
	admin, _ := startEnvtest(t, "--controllers garbagecollector,namespace,deployment")
	session(t, admin,
		harness.Step{Args: "create namespace a"},
		harness.Step{Args: "-n a create deployment web --image web"},
		harness.Step{Args: "-n a get replicasets -o name", Want: "web-", Poll: true},
		harness.Step{Args: "-n a get pods", Want: "^No resources found"},
		harness.Step{Args: "-n a delete deployment web"},
		harness.Step{Args: "-n a get replicasets", Want: "^No resources found", Poll: true},
		harness.Step{Args: "delete namespace a", Want: "deleted"},
	)
}

func TestEnvtestWithServerFlags(t *testing.T) {
	admin, _ := startEnvtest(t, "--controllers node --scheduler --nodes 1", "service-cluster-ip-range=10.0.0.1/24,fd00::/108",
		"endpoint-reconciler-type=none", "enable-garbage-collector", "shutdown-send-retry-after", "watch-cache=false", "audit-log-path=-")
	session(t, admin,
		harness.Step{Args: "run web --image web"},
		harness.Step{Args: "get pod web -o jsonpath={.status.podIPs[*].ip}", Want: "^198.18.0.1 2001:2::1$", Poll: true},
		harness.Step{Args: "get node node1 -o jsonpath={.spec.podCIDRs[*]}", Want: "^198.18.0.0/24 2001:2::/", Poll: true},
	)
}

func TestSimulatedNodeFailure(t *testing.T) {
	plane := sdktest.StartControlPlane(t, "--controllers=all", "--nodes=2")
	session(t, plane.Kubeconfig,
		harness.Step{Args: `patch node node1 --subresource status -p '{"status":{"conditions":[{"type":"Ready","status":"False"}]}}'`},
		harness.Step{Args: "get node node1 -o jsonpath={.spec.taints}", Want: "NoExecute", Poll: true},
	)
}

func TestSimulatedNodes(t *testing.T) {
	plane := sdktest.StartControlPlane(t, "--controllers=all", "--scheduler", "--nodes=2", "--complete-jobs=false", "--load-balancers=false")
	_, err := sdk.Get[*corev1.Node](t.Context(), plane.Client, "", "node2")
	harness.Must(t, err)
	session(t, plane.Kubeconfig,
		harness.Step{Args: "create -f testdata/workloads.yaml"},
		harness.Step{Args: "-n a create service loadbalancer web --tcp 80"},
		harness.Step{Args: "-n a get statefulset db", Want: "2/2", Poll: true},
		harness.Step{Args: "-n a rollout restart statefulset/db"},
		harness.Step{Args: "-n a rollout status statefulset/db", Want: "complete"},
		harness.Step{Args: "-n a logs db-0", Want: "simulated, and run no containers", Fails: true},
		harness.Step{Args: `-n a get pod gated -o jsonpath={.status.conditions[*].reason}`, Want: "ReadinessGatesNotReady", Poll: true},
		harness.Step{Args: `-n a patch pod gated --subresource status -p '{"status":{"conditions":[{"type":"example.com/gate","status":"True"}]}}'`},
		harness.Step{Args: "-n a wait --for condition=Ready pod/gated"},
		harness.Step{Args: "-n a create job once --image once"},
		harness.Step{Args: "-n a get pods -l job-name=once", Want: "Running", Poll: true},
	)
	shell(t, t.TempDir(), "export KUBECONFIG="+plane.Kubeconfig+`
		kubectl -n a patch $(kubectl -n a get pods -l job-name=once -o name) --subresource status -p '{"status":{"phase":"Succeeded"}}'`)
	session(t, plane.Kubeconfig,
		harness.Step{Args: "-n a get service web", Want: "<pending>"},
		harness.Step{Args: "-n a get job once", Want: "Complete", Poll: true},
		harness.Step{Args: "-n a get pods -l job-name=once", Want: "0/1 +Completed", Poll: true},
		harness.Step{Args: "delete namespace a", Want: "deleted"},
		harness.Step{Args: "get persistentvolumes", Want: "^No resources found", Poll: true},
	)
}

func TestSimulatedJobsAndLoadBalancers(t *testing.T) {
	admin, _ := startEnvtest(t, "--controllers all --scheduler --nodes 1", "service-cluster-ip-range=10.0.0.0/24,fd00::/108")
	session(t, admin,
		harness.Step{Args: "create -f testdata/chart.yaml"},
		harness.Step{Args: "get job migrate", Want: "Complete +3/3", Poll: true},
		harness.Step{Args: "get pod hook", Want: "Completed", Poll: true},
		harness.Step{Args: "get pod server", Want: "1/1 +Running", Poll: true},
		harness.Step{Args: "get service dual", Want: `198\.19\.0\.\d+,2001:2:0:100::`, Poll: true},
		harness.Step{Args: "get service requested", Want: " 203.0.113.7 ", Poll: true},
		harness.Step{Args: "get service classed", Want: "<pending>"},
		harness.Step{Args: "delete -f testdata/chart.yaml", Want: "deleted"},
	)
}

func TestEnvtestHonoursServerFlags(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens.csv")
	harness.WriteFile(t, tokens, "secret,jane,1,testers\n")
	admin, _ := startEnvtest(t, "", "token-auth-file="+tokens, "api-audiences=tests", "service-node-port-range=20000-20000",
		"default-unreachable-toleration-seconds=7", "disable-admission-plugins=ServiceAccount,NamespaceLifecycle")
	session(t, admin,
		harness.Step{Args: "config set-credentials jane --token secret"},
		harness.Step{Args: "--user jane auth whoami", Want: "(?s)jane.*testers"},
		harness.Step{Args: "create serviceaccount robot"},
		harness.Step{Args: "create token robot -o jsonpath={.spec.audiences[*]}", Want: "^tests$"},
		harness.Step{Args: "create service nodeport web --tcp 80 -o jsonpath={..nodePort}", Want: "^20000$"},
		harness.Step{Args: "run web --image web -o jsonpath={..tolerationSeconds}", Want: "^300 7$"},
		harness.Step{Args: "-n missing create configmap settings"},
		harness.Step{Args: "-n missing get configmaps", Want: "settings"},
	)
}

func TestEnvtestDisablesAdmissionPlugins(t *testing.T) {
	admin, _ := startEnvtest(t, "", "disable-admission-plugins=StorageObjectInUseProtection,MutatingAdmissionWebhook,ValidatingAdmissionWebhook")
	session(t, admin, harness.Step{Args: "create -f testdata/admission.yaml -o jsonpath=[{.metadata.finalizers}]", Want: `^\[\]\[\]$`})
}
