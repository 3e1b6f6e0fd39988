package diagnosis_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestVictimsAndTheirNodes(t *testing.T) {
	cordoned := func(name string) string {
		return "v1 Node /" + name + " meta: {labels: {host: " + name + `}}, spec: {unschedulable: true},
			status: {allocatable: {cpu: "8", memory: 8Gi}, conditions: [` + nodeUp + "]}"
	}
	waits := unschedulable("0/2 nodes are available: 2 node(s) were unschedulable.")
	volume := list{
		"v1 PersistentVolumeClaim shop/data spec: {volumeName: pv}, status: {phase: Bound}",
		`v1 PersistentVolume /pv status: {phase: Bound},
			spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: host, operator: In, values: [n2]}]}]}}}`,
	}
	const web = "{Deployment shop web}"
	for name, c := range map[string]struct {
		objects list
		want    string
	}{
		"any node":         {list{pod("web-1", "", "", waits)}, "[" + web + "] map[" + web + ":[[n1 n2]]]"},
		"its volume":       {append(volume, pod("web-1", "", claims, waits)), "[" + web + "] map[" + web + ":[[n2]]]"},
		"another selector": {list{pod("web-1", "", "nodeSelector: {host: n3},", waits)}, "[" + web + "] map[]"},
		"crashes there":    {list{pod("web-1", "", onNode, crashed("exitCode: 1"))}, "[" + web + "] map[]"},
		"a bare pod": {
			list{"v1 Pod shop/solo spec: {nodeName: n1, containers: [{name: app}]}, status: {" + crashed("exitCode: 1") + "}"},
			"[{Pod shop solo}] map[]",
		},
		"a CronJob's run": {
			list{`batch/v1 Job shop/report-1 meta: {ownerReferences: [{apiVersion: batch/v1, kind: CronJob, name: report, controller: true}]},
				status: {conditions: [{type: Failed, status: "True"}]}`},
			"[{CronJob shop report}] map[]",
		},
	} {
		source := parse(t, append(c.objects, cordoned("n1"), cordoned("n2"))...)
		found := new(diagnosis.Finder).Report(source, nil, now).Problems
		if len(found) != 1 || fmt.Sprint(found[0].Victims, found[0].Nodes) != c.want {
			t.Errorf("%s: got %+v, want %s", name, found, c.want)
		}
	}
}

func TestADrainExplainsFailedRequestsForAWhile(t *testing.T) {
	var finder diagnosis.Finder
	cordoned := `v1 Node /n1 spec: {unschedulable: true}, status: {allocatable: {cpu: "8", memory: 8Gi}, conditions: [` + nodeUp + "]}"
	waits := pod("web-1", "", "", unschedulable("0/1 nodes are available: 1 node(s) were unschedulable."))
	source := parse(t, site()...)
	source.measured = traffic("backend", [2]int{9, 9}, [2]int{9, 9})
	for ago, want := range map[time.Duration]int{5 * time.Minute: 1, 15 * time.Minute: 0} {
		finder.Report(parse(t, cordoned, waits), nil, now.Add(-ago))
		if found := finder.Report(source, nil, now).Problems; len(found) != 1 || len(found[0].Nodes) != want {
			t.Errorf("%s after the drain: %+v", ago, found)
		}
	}
}

func TestUnrecoveredWorkloads(t *testing.T) {
	deployment := func(name string, desired, ready int) string {
		return fmt.Sprintf(`apps/v1 Deployment shop/%s spec: {replicas: %d},
			status: {replicas: %[2]d, updatedReplicas: %[2]d, readyReplicas: %d, availableReplicas: %[3]d}`, name, desired, ready)
	}
	source := parse(t,
		deployment("down", 1, 0), deployment("degraded", 2, 1), deployment("works", 1, 1), deployment("stopped", 0, 0),
		"batch/v1 CronJob shop/runs status: {lastScheduleTime: @1m, active: [{}]}",
		"batch/v1 CronJob shop/succeeded status: {lastScheduleTime: @2m, lastSuccessfulTime: @1m}",
		"batch/v1 Job shop/waits status: {active: 1}",
		"batch/v1 Job shop/works status: {active: 1, ready: 1}",
		"v1 Pod shop/solo meta: {"+young+"}, status: {phase: Pending}",
	)
	got := map[string]bool{}
	for victim, impairment := range new(diagnosis.Finder).Report(source, nil, now).Unrecovered {
		got[victim.Name] = impairment.Down
	}
	if want := "map[degraded:false down:true runs:true solo:true waits:true]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestReadyPodsHaveNotRecoveredWhileTheirRequestsFail(t *testing.T) {
	failed := [2]int{9, 9}
	served := [2]int{9, 0}
	for name, c := range map[string]struct {
		counts [][2]int
		want   int
	}{
		"the last sample":   {[][2]int{served, failed}, 1},
		"a later success":   {[][2]int{failed, served}, 0},
		"an isolated error": {[][2]int{{1000, 1}}, 0},
	} {
		source := parse(t, site()...)
		source.measured = traffic("backend", c.counts...)
		if got := new(diagnosis.Finder).Report(source, nil, now).Unrecovered; len(got) != c.want {
			t.Errorf("%s: %v have not recovered", name, got)
		}
	}
}
