package controllermanager_test

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager"
)

func TestCleanUpOnlyFinishesDeletions(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		create(w, web(3, "web:1"))
		w.within(time.Second, "the pods", func() bool { return len(list[*corev1.Pod](w)) == 3 })
		stop()
		if err := sdk.Delete[*appsv1.Deployment](w.ctx, w.client, "default", "web", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		create(w, database(1, "db:1"))
		begin := time.Now()
		if err := controllermanager.CleanUp(w.ctx, w.client, nil); err != nil {
			t.Fatal(err)
		}
		if sets, pods := len(list[*appsv1.ReplicaSet](w)), len(list[*corev1.Pod](w)); sets+pods > 0 {
			t.Errorf("%d ReplicaSets and %d pods exist, want none", sets, pods)
		}
		if took := time.Since(begin); took > 10*time.Second {
			t.Errorf("the cleanup took %v", took)
		}
	})
}
