package deploy_test

import (
	"errors"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/testing/gitserver"
	"github.com/musterhq/muster/sdk"
)

// seed stores a source's status with one target, and an object of an inventory.
func (f *fixture) seed(t *testing.T, source string, target gitstatus.Target, object sdk.Object, owner string) {
	t.Helper()
	data, _ := gitstatus.Status{Targets: map[string]gitstatus.Target{"old": target}}.Data()
	meta := metav1.ObjectMeta{Namespace: "shop", Name: gitstatus.StatusName(source), Labels: map[string]string{gitstatus.Label: source}}
	object.SetNamespace("shop")
	object.SetAnnotations(map[string]string{inventorymeta.Annotation: "shop/" + owner})
	if _, err := f.Client.Transact(t.Context(), sdk.CreateOp(&corev1.ConfigMap{ObjectMeta: meta, Data: data}), sdk.CreateOp(object)); err != nil {
		t.Fatal(err)
	}
}

func TestRenamedDirectoryStartsNoSecondWriter(t *testing.T) {
	const database = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: %s}, spec: {template: {spec: {
  volumes: [{name: d, persistentVolumeClaim: {claimName: data}}], containers: [{name: c, volumeMounts: [{name: d, mountPath: /d}]}]}}}}`
	f := newFixture(t, gitserver.Files{"new/a.yaml": fmt.Sprintf(database, "postgres")})
	old := &appsv1.Deployment{}
	if err := yaml.Unmarshal(fmt.Appendf(nil, database, "db"), old); err != nil {
		t.Fatal(err)
	}
	f.seed(t, "shop", gitstatus.Target{State: gitstatus.Vanished, Inventory: "old"}, old, "old")
	result := f.read(t).Run(t.Context(), plan.Job{Action: plan.Deploy, Path: "new", Target: gitstatus.Target{Inventory: "new"}}, func(string) {})
	expectFailure(t, result.Failure, gitstatus.CauseDeploy, "needs the PVC data, but deployment.apps/db")
}

func TestObjectOfAnotherSourceIsNotPruned(t *testing.T) {
	shared := sets.New(inventory.Ref{Kind: "ConfigMap", Namespace: "shop", Name: "shared"})
	declared := sets.New(inventory.Ref{Kind: "ConfigMap", Namespace: "shop", Name: "a"})
	for state, stays := range map[gitstatus.State]bool{gitstatus.Deployed: true, gitstatus.Vanished: false} {
		ctx := t.Context()
		f := newFixture(t, gitserver.Files{"a/a.yaml": configMap("a")})
		f.seed(t, "other", gitstatus.Target{State: state, Inventory: "other"}, &corev1.ConfigMap{Name: "shared"}, "own")
		own := inventory.Inventory{Client: f.Client, Namespace: "shop", Name: "own"}
		other := inventory.Inventory{Client: f.Client, Namespace: "shop", Name: "other"}
		if err := errors.Join(other.Begin(ctx, shared), own.Begin(ctx, shared), own.Begin(ctx, declared), own.Finish(ctx, declared)); err != nil {
			t.Fatal(err)
		}
		result := f.read(t).Run(ctx, plan.Job{Action: plan.Prune, Path: "a", Target: gitstatus.Target{Inventory: "own"}}, func(string) {})
		_, err := sdk.Get[*corev1.ConfigMap](ctx, f.Client, "shop", "shared")
		if result.Failure != nil || result.Remaining != stays || (err == nil) != stays {
			t.Errorf("the other target is %s: got %+v, %+v, %v", state, result, result.Failure, err)
		}
	}
}
