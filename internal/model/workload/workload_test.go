package workload_test

import (
	"fmt"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/workload"
)

func TestOf(t *testing.T) {
	created := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	for _, c := range []struct{ kind, owner, label, want string }{
		{"", "", "", "Pod/p"},
		{"Node", "n1", "", "Pod/p"},
		{"ReplicaSet", "my-web-5d8f", "pod-template-hash", "Deployment/my-web"},
		{"ReplicaSet", "my-web-5d8f", "rollouts-pod-template-hash", "Rollout/my-web"},
		{"ReplicaSet", "my-web-5d8f", "app", "ReplicaSet/my-web-5d8f"},
		{"ReplicaSet", "my-web", "pod-template-hash", "ReplicaSet/my-web"},
		{"StatefulSet", "db", "", "StatefulSet/db"},
		{"Job", fmt.Sprint("backup-", created.Unix()/60), "", "CronJob/backup"},
		{"Job", "migrate-20260304", "", "Job/migrate-20260304"},
		{"Job", fmt.Sprint("migrate-", created.Unix()), "", "Job/migrate-" + fmt.Sprint(created.Unix())},
	} {
		pod := &metav1.ObjectMeta{Name: "p", CreationTimestamp: metav1.NewTime(created), Labels: map[string]string{c.label: "5d8f"}}
		pod.OwnerReferences = []metav1.OwnerReference{{Kind: c.kind, Name: c.owner, Controller: new(c.kind != "")}}
		if kind, name := workload.Of(pod); kind+"/"+name != c.want {
			t.Errorf("%+v: got %s/%s", c, kind, name)
		}
	}
}
