package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestAStatefulSetsPodWithAnEarlierTemplate(t *testing.T) {
	set := func(spec string) string {
		return `apps/v1 StatefulSet shop/db spec: {` + spec + `}, status: {replicas: 2, currentRevision: old, updateRevision: new}`
	}
	member := func(ordinal int, revision, status string) string {
		return fmt.Sprintf(`v1 Pod shop/db-%d meta: {labels: {controller-revision-hash: %s, apps.kubernetes.io/pod-index: "%[1]d"},
			ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: db, controller: true}]},
			spec: {nodeName: n1, containers: [{name: app}], %[3]s}, status: {%s}`, ordinal, revision, claims, status)
	}
	crash := crashed("exitCode: 1")
	stale := member(0, "old", crash)
	const deletedClaim = `v1 PersistentVolumeClaim shop/data meta: {deletionTimestamp: @1m}, spec: {volumeName: v}, status: {phase: Bound}`
	const partitioned = "replicas: 2, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}"
	for name, c := range map[string]struct {
		objects list
		want    bool
	}{
		"crashes":                  {list{set(""), stale}, true},
		"lacks its image":          {list{set(""), member(0, "old", waiting("ErrImagePull", "not found"))}, true},
		"is updated on deletion":   {list{set("podManagementPolicy: Parallel, updateStrategy: {type: OnDelete}"), stale}, true},
		"has the current template": {list{set(""), member(0, "new", crash)}, false},
		"is about to be replaced":  {list{set("podManagementPolicy: Parallel"), stale}, false},
		"is below the partition":   {list{set(partitioned), stale}, false},
		"the update fails too":     {list{set("replicas: 2"), stale, member(1, "new", unready("@5s"))}, false},
		"holds a deleted PVC":      {list{set(""), stale, deletedClaim}, false},
	} {
		found := fmt.Sprint(find(parse(t, c.objects...)))
		if got := strings.Contains(found, "kubectl delete pod/db-0 -n shop"); got != c.want {
			t.Errorf("%s: got %s", name, found)
		}
	}
}
