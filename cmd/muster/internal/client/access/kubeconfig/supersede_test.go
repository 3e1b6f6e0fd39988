package kubeconfig_test

import (
	"reflect"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

func TestRestoredClusterTakesOnlyTheLostClustersEntries(t *testing.T) {
	path := writeFile(t, others)
	lost, restored := access(t, "muster"), access(t, "muster")
	restored.Server = "https://192.0.2.7:6443"
	context := merge(t, path, lost).Context
	before := load(t, path)

	if err := kubeconfig.Supersede(path, lost.CAPEM(), restored); err != nil {
		t.Fatal(err)
	}
	if merged := merge(t, path, restored); merged.Context != context {
		t.Errorf("the restored cluster got the context %s", merged.Context)
	}
	found := kubeconfig.ContextsOf(path, restored.CAPEM())
	if len(found) != 1 || found[0].Server != restored.Server || len(kubeconfig.ContextsOf(path, lost.CAPEM())) > 0 {
		t.Errorf("the restored cluster has the contexts %+v", found)
	}
	after := load(t, path)
	if len(after.Clusters) != len(before.Clusters) || len(after.AuthInfos) != len(before.AuthInfos) {
		t.Error("the lost cluster has left entries")
	}
	if !reflect.DeepEqual(after.Clusters["muster"], before.Clusters["muster"]) || after.AuthInfos["kubernetes-admin"].Token != "secret" {
		t.Error("another cluster's entries were changed")
	}
}
