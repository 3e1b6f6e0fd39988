//go:build e2e

package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// trashScript reverses each destructive command with the command that it prints.
const trashScript = `
content() { muster volume export data - -n trash 2>/dev/null | tar -xO --wildcards '*rows'; }
mkdir in
kubectl create namespace trash
echo first >in/rows
muster volume import data in -n trash --size 1Mi
echo second >in/rows
muster volume import data in -n trash --overwrite 2>out
$(grep -o 'muster restore .*' out) --yes
test "$(content)" = first

kubectl delete namespace trash 2>out
$(grep -o 'muster restore [a-z/]*' out)
# The data that the import and its reversal have replaced.
test "$(muster volume trash list -n trash | grep -c 'trash (earlier)')" = 2

kubectl wait --for=jsonpath={.status.phase}=Bound pvc/data -n trash
volume=$(kubectl get pvc data -n trash -o jsonpath={.spec.volumeName})
kubectl wait '--for=jsonpath={.metadata.annotations.muster\.io/path}' pv/$volume
test "$(content)" = first
kubectl delete namespace trash
muster volume trash purge --all -n trash --yes
muster volume trash list -n trash
`

func TestTrash(t *testing.T) {
	t.Parallel()
	path := strings.Join([]string{filepath.Dir(harness.Muster()), filepath.Dir(harness.OwnKubectl()), os.Getenv("PATH")}, ":")
	out, err := harness.Run(contextOf(t), "", "env", "-C", t.TempDir(), "PATH="+path, "KUBECONFIG="+cluster.Kubeconfig(),
		"bash", "-exo", "pipefail", "-c", trashScript)
	if err != nil || !strings.HasSuffix(out, "No deleted volumes found.\n") {
		t.Fatalf("%v\n%s", err, out)
	}
}
