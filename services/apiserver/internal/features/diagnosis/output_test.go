package diagnosis_test

import (
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/gitstatus"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestAlertsHaveOutputOnlyApart(t *testing.T) {
	web := func(status string, others ...string) list { return append(others, pod("web-1", "", onNode, status)) }
	git := func(parts gitstatus.Parts) list {
		target := failedTarget(gitstatus.CauseDeploy, time.Hour)
		target.Failure.Message = "sesame"
		target.Failure.Parts = parts
		return gitSource(t, "shop", 1, gitstatus.Status{Targets: gitTargets{"web": target}})
	}
	hook := &backupv1.Place{Name: "s3://b", Problem: "volume a: the pre-backup hook of pod shop/a failed: exit code 3: sesame"}
	for name, c := range map[string]struct {
		objects list
		state   *viewv1.GetControlPlaneResponse
		want    string
	}{
		"start error":         {objects: web(crashed("exitCode: 128, reason: StartError, message: sesame")), want: "could not start."},
		"termination message": {objects: web(crashed("exitCode: 2, message: sesame")), want: "exited with code 2"},
		"configuration":       {objects: web(waiting("CreateContainerError", "sesame")), want: "cannot be created."},
		"a kubelet's probe": {
			objects: web(unready("@5m"), event("Pod", "web-1", "Unhealthy", "Readiness probe failed: sesame")), want: "fails its readiness probe",
		},
		"Git":         {objects: git(gitstatus.Parts{}), want: "the deployment has failed"},
		"Git service": {objects: git(gitstatus.Parts{Service: "db", Explanation: "sesame"}), want: "service db has failed."},
		"backup hook": {
			state: &viewv1.GetControlPlaneResponse{Backups: &backupv1.GetStatusResponse{Places: []*backupv1.Place{hook}}}, want: "failed: exit code 3.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			shown := new(diagnosis.Finder).Find(source, c.state, now).GetProblems()
			alerts := new(diagnosis.Finder).Report(source, c.state, now).Problems
			if len(shown) != 1 || len(alerts) != 1 || !strings.Contains(shown[0].GetExplanation(), "sesame") {
				t.Fatalf("got the problems %v and the alerts %v", shown, alerts)
			}
			text := alerts[0].String()
			isUseful := strings.Contains(text, c.want) && strings.Contains(text, "muster status")
			if strings.Contains(text, "sesame") || !isUseful || !strings.Contains(alerts[0].Output, "sesame") {
				t.Errorf("got %s with the output %q", text, alerts[0].Output)
			}
		})
	}
}
