package advice_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/finding"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

func inShop(resource, kind, name string) advice.Target {
	return advice.Target{Resource: resource, Kind: kind, Namespace: "shop", Name: name}
}

func commands() map[advice.Action]string {
	web := inShop("deployments.apps", "Deployment", "web")
	pod := inShop("pods", "Pod", "web-1")
	claim := inShop("persistentvolumeclaims", "PersistentVolumeClaim", "data")
	volume := advice.Target{Resource: "persistentvolumes", Name: "pv-1"}
	blog := advice.ComposeProject("shop", "blog")
	site := advice.GitSource("shop", "site")
	return map[advice.Action]string{
		advice.Bare("muster member list"):                                                         "muster member list",
		{Kind: advice.Open, Target: inShop("widgets.a.io", "Widget", "w")}:                        "kubectl describe widgets.a.io/w -n shop",
		{Kind: advice.Open, Target: inShop("secrets", "Secret", "")}:                              "kubectl get secrets -n shop",
		{Kind: advice.Explain, Target: pod}:                                                       "muster explain pod web-1 -n shop",
		{Kind: advice.Explain, Target: web}:                                                       "muster rollout status deployment/web -n shop",
		{Kind: advice.Logs, Target: pod, Part: "app"}:                                             "muster logs web-1 -n shop -c app --tail 50",
		{Kind: advice.Edit, Target: web}:                                                          "kubectl edit deployment/web -n shop",
		{Kind: advice.Edit, Target: blog}:                                                         "",
		{Kind: advice.RollBack, Target: web, Revision: 2}:                                         "kubectl rollout undo deployment/web -n shop --to-revision 2",
		{Kind: advice.RollBack, Target: blog, Revision: 3}:                                        "muster undo application/blog -n shop --to-revision 3",
		{Kind: advice.Start, Target: blog, Part: "a b"}:                                           "muster compose -p blog -n shop start 'a b'",
		{Kind: advice.Start, Target: blog, Part: "--all"}:                                         "",
		{Kind: advice.Stop, Target: blog}:                                                         "muster compose -p blog -n shop stop",
		{Kind: advice.Restart, Target: web}:                                                       "kubectl rollout restart deployment/web -n shop",
		{Kind: advice.Sync, Target: site}:                                                         "muster git sync site -n shop",
		{Kind: advice.ForceSync, Target: site}:                                                    "muster git sync --force site -n shop",
		{Kind: advice.Resume, Target: site}:                                                       "muster git resume site -n shop",
		{Kind: advice.Retry, Target: web}:                                                         "muster rollout retry deployment/web -n shop",
		{Kind: advice.Abort, Target: web}:                                                         "muster rollout abort deployment/web -n shop",
		{Kind: advice.Run, Target: inShop("cronjobs.batch", "CronJob", "c")}:                      "kubectl create job c-manual --from cronjob/c -n shop",
		{Kind: advice.Delete, Target: pod}:                                                        "kubectl delete pod/web-1 -n shop",
		{Kind: advice.Uncordon, Target: advice.Target{Resource: "nodes", Name: "a"}}:              "kubectl uncordon a",
		{Kind: advice.Restore, Target: claim}:                                                     "muster restore pvc/data -n shop",
		{Kind: advice.ListRestorePoints, Target: claim}:                                           "muster restore pvc/data -n shop --list",
		{Kind: advice.Promote, Target: claim}:                                                     "muster volume promote data -n shop",
		{Kind: advice.Promote, Target: volume}:                                                    "muster volume promote pv/pv-1",
		{Kind: advice.Retain, Target: volume}:                                                     `kubectl patch pv pv-1 -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`,
		{Kind: advice.AddRegistryLogin, Target: inShop("secrets", "Secret", ""), Part: "ghcr.io"}: "",
		{Kind: advice.SetUpBackups}:                                                               "muster backup setup DESTINATION",
		{Kind: advice.OpenBackups}:                                                                "muster backup status",
		{Kind: advice.SaveRecoveryKey}:                                                            "muster backup key",
		{Kind: advice.TestReceiver, Part: "chat"}:                                                 "muster alerts test chat",
	}
}

func TestEveryKindRendersItsCommand(t *testing.T) {
	kinds := map[advice.Kind]bool{}
	for action, want := range commands() {
		kinds[action.Kind] = true
		if got := action.Message().GetCommand(); got != want {
			t.Errorf("%+v: got %q, want %q", action, got, want)
		}
		if back := advice.FromMessage(action.Message()); back != action {
			t.Errorf("%+v comes back as %+v", action, back)
		}
	}
	if len(kinds) != len(viewv1.ActionKind_name) {
		t.Errorf("the test has %d of %d kinds", len(kinds), len(viewv1.ActionKind_name))
	}
}

func TestAHealthCheckOmitsTheRuntime(t *testing.T) {
	const missing = `exec: "curl": executable file not found in $PATH`
	output := "container web: failed to exec in container: OCI runtime exec failed: exec failed: unable to start container process: " + missing + ": unknown"
	if got := advice.OfHealthCheck(&corev1.Pod{}, "web", output).Explanation; got != "Container web runs, but fails its health check: "+missing+"." {
		t.Errorf("got %q", got)
	}
}

func TestAStartErrorOmitsTheRuntime(t *testing.T) {
	const layers = "failed to create containerd task: failed to create shim task: OCI runtime create failed: "
	const missing = `exec: "nope": executable file not found in $PATH`
	for _, message := range []string{
		layers + "runc create failed: unable to start container process: " + missing + ": unknown",
		layers + "runc create failed: unable to start container process: error during container init: " + missing,
		layers + missing,
	} {
		exit := &corev1.ContainerStateTerminated{Reason: "StartError", ExitCode: 128, Message: message}
		if got := advice.OfExit(&corev1.Pod{}, "web", exit).Explanation; got != "Container web could not start: "+missing+"." {
			t.Errorf("got %q", got)
		}
	}
}

func TestAStartErrorHasItsNextStep(t *testing.T) {
	const mount = `error mounting "/var/lib/v" to rootfs at "/etc/a.conf": mount /var/lib/v:/etc/a.conf (via /proc/self/fd/6), flags: 0x5000: not a directory`
	for message, want := range map[string]string{
		`exec: "./app": stat ./app: permission denied`:          "user may execute",
		`exec: "/app": stat /app: no such file or directory`:    "has this executable",
		"container init was OOM-killed (memory limit too low?)": "Raise the container's memory limit",
		"mkdir /bin/sh: not a directory":                        "working directory",
		mount:                                                   `could not start: cannot mount a volume at "/etc/a.conf": not a directory. Mount a file onto a file`,
	} {
		c := advice.OfExit(&corev1.Pod{}, "web", &corev1.ContainerStateTerminated{Reason: "StartError", Message: message})
		if got := c.Explanation + " " + c.Next; !strings.Contains(got, want) {
			t.Errorf("%s: got %q", message, got)
		}
	}
}

func TestALogExplainsAFailedExec(t *testing.T) {
	crash := advice.OfExit(&corev1.Pod{}, "web", &corev1.ContainerStateTerminated{ExitCode: 1})
	for line, want := range map[string]string{
		"exec /app: exec format error":            "architecture",
		"exec /run.sh: no such file or directory": "CRLF",
		"open /a.conf: no such file or directory": crash.Next,
	} {
		if got := crash.WithLog([]string{line}).Next; !strings.Contains(got, want) {
			t.Errorf("%s: got %q", line, got)
		}
	}
}

func TestAConfigErrorNamesItsContainerOnce(t *testing.T) {
	got := advice.OfConfig(&corev1.Pod{}, "web", finding.Args{Detail: "create container web: no command specified"}).Explanation
	if got != "Container web cannot be created: no command specified." {
		t.Errorf("got %q", got)
	}
}

func TestOnlyADeniedPullOffersALogin(t *testing.T) {
	status := &corev1.ContainerStatus{Image: "ghcr.io/a/b:1", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}}
	denied := advice.OfPull(&corev1.Pod{}, status, finding.Args{Fault: finding.AccessDenied}).Actions
	if len(denied) != 1 || denied[0].Kind != advice.AddRegistryLogin || denied[0].Part != "ghcr.io" {
		t.Errorf("a denied pull offers %+v", denied)
	}
	if missing := advice.OfPull(&corev1.Pod{}, status, finding.Args{Fault: finding.ImageNotFound}).Actions; missing != nil {
		t.Errorf("a missing image offers %+v", missing)
	}
}

func TestARollbackNeedsARevisionThatHasSucceeded(t *testing.T) {
	works := application.Revision{Number: 1, Outcome: application.Succeeded}
	fails := application.Revision{Number: 2, Outcome: application.Failed}
	for name, c := range map[string]struct {
		revisions []application.Revision
		want      int
	}{
		"no revision":       {nil, 0},
		"first deployment":  {[]application.Revision{fails}, 0},
		"two failures":      {[]application.Revision{works, fails, {Number: 3, Outcome: application.Failed}}, 1},
		"a failed rollback": {[]application.Revision{works, fails, {Number: 3, Restores: 1}}, 0},
	} {
		action, ok := advice.RollBackOf(application.ID{}, &application.Record{Revisions: c.revisions})
		if action.Revision != c.want || ok != (c.want != 0) {
			t.Errorf("%s: got revision %d and %t, want revision %d", name, action.Revision, ok, c.want)
		}
	}
}

func TestFailureOfFindsOneCause(t *testing.T) {
	other := errors.New("not started or updated: web")
	rollback := advice.Action{Kind: advice.RollBack, Target: advice.ComposeProject("shop", "blog"), Revision: 1}
	crash := advice.Failure{Service: "db", PreviousRuns: true, Explanation: "It has crashed.", Next: "Read the logs."}
	crashed := advice.Attach(errors.New("service db: It has crashed."), crash)

	got := advice.FailureOf(advice.Offer(fmt.Errorf("timed out: %w", errors.Join(other, crashed)), rollback))
	crash.Details = []string{other.Error()}
	crash.Actions = []advice.Action{rollback}
	if !reflect.DeepEqual(got, crash) {
		t.Errorf("got %+v, want %+v", got, crash)
	}
	want := []string{"The previous revision of db still runs.", "Next: Read the logs.", "$ muster undo application/blog -n shop --to-revision 1"}
	if !slices.Equal(got.Lines(), want) {
		t.Errorf("the lines are %q, want %q", got.Lines(), want)
	}

	got = advice.FailureOf(advice.Unchanged(errors.Join(fmt.Errorf("port 80: %w", errors.New("in use")), other)))
	if got.Explanation != "port 80: in use" || !got.Unchanged || len(got.Details) != 1 || got.Lines() != nil {
		t.Errorf("a plain error has the failure %+v", got)
	}
}
