//go:build long

package released_test

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// problem has the parts of a problem that must not depend on the versions.
type problem struct {
	ID     string
	Health viewv1.Health
	Cause  string
	// Title is a part of the title. In newer versions, a route's title also has its hostnames.
	Title string
	// Detail is the part of the explanation that comes from another component.
	Detail string
}

const (
	failing  = viewv1.Health_HEALTH_FAILING
	degraded = viewv1.Health_HEALTH_DEGRADED
)

// brokenProblems are the problems that the release reports for testdata/broken.yaml, by subject.
var brokenProblems = map[string]problem{
	"Deployment/no-secret":  {"MissingSecret/broken/password", failing, "MissingSecret", "Secret password is missing", ""},
	"Deployment/no-key":     {"MissingKey/ConfigMap/broken/settings/color", failing, "MissingKey", "ConfigMap settings has no key color", ""},
	"Deployment/no-volume":  {"MissingConfigMap/broken/files", failing, "MissingConfigMap", "ConfigMap files is missing", ""},
	"Deployment/no-image":   {"ImagePull/registry/example.invalid", failing, "ImagePull", "no-image cannot pull its image", "cannot resolve"},
	"Deployment/root":       {"Config/Deployment/broken/root", failing, "InvalidConfig", "root cannot start", "runAsNonRoot"},
	"Deployment/crash":      {"Crash/Deployment/broken/crash", failing, "CrashLoop", "crash keeps crashing", "code 3"},
	"Deployment/probe":      {"Crash/Deployment/broken/probe", failing, "ProbeFailed", "probe fails its liveness probe", "nothing listens on port 8080"},
	"Deployment/huge":       {"Unschedulable/cpu/1k", failing, "Unschedulable", "huge cannot be scheduled", "1 node has too little free CPU"},
	"Deployment/selector":   {"Unschedulable/selector/disk=tape/", failing, "Unschedulable", "selector cannot be scheduled", "1 node does not match"},
	"Deployment/no-pvc":     {"MissingPVC/broken/absent", failing, "MissingPVC", "PersistentVolumeClaim absent is missing", ""},
	"Deployment/no-account": {"MissingServiceAccount/broken/robot", failing, "MissingServiceAccount", "ServiceAccount robot is missing", ""},
	"Deployment/quota":      {"QuotaExceeded/broken/critical", failing, "QuotaExceeded", "ResourceQuota critical is exhausted", "pods=0 of pods=0"},

	"Job/job":                        {"JobFailed/Job/broken/job", degraded, "JobFailed", "job failed", "code 4"},
	"PersistentVolumeClaim/no-class": {"MissingStorageClass/tape", degraded, "MissingStorageClass", "StorageClass tape is missing", ""},

	"Ingress/no-service":     {"MissingService/broken/absent", failing, "MissingService", "Service absent is missing", "503"},
	"Ingress/no-certificate": {"CertificateFailed/Secret/broken/certificate", degraded, "CertificateFailed", "has a certificate problem", "does not exist"},
}

const printFindings = `kubectl get events -n broken -o jsonpath='{.items[*].metadata.annotations.muster\.io/findings}'`

// createProblems replaces the namespace "broken", so that the current members write all its statuses and events.
func (c mixedCluster) createProblems() {
	c.Helper()
	c.run(`kubectl delete namespace broken --ignore-not-found && kubectl apply -n broken -f "$ROOT/integration/e2e/released/testdata/broken.yaml"`)
}

func (c mixedCluster) checkProblems(stage string) {
	c.Helper()
	c.Log("checking the problems:", stage)
	c.awaitProblems("broken", brokenProblems)
}

// awaitProblems waits until each server has reported exactly the wanted problems to the clients of both versions.
// The server finds the problems, so its version matters.
func (c mixedCluster) awaitProblems(namespace string, want map[string]problem) {
	c.Helper()
	for _, server := range servers {
		address := c.cluster.Member(c, server).IP + ":6442"
		kubeconfig := c.kubeconfigFor(address)
		for _, client := range c.clients {
			command := fmt.Sprintf("%s status -v -n %s -o json --kubeconfig %s", client, namespace, kubeconfig)
			pause := ""
			poll.NoError(c, func() error {
				stdout, stderr, _ := c.shell.Streams(c.Context(), pause+command) // The exit status is 1 if there are problems.
				// Later attempts leave CPU time for the cluster.
				pause = "sleep 2; "
				if !strings.Contains(stderr, address+": "+viewv1.ViewService_WatchProblems_FullMethodName) {
					return fmt.Errorf("%s did not call %s:\n%s", command, server, stderr)
				}
				if err := compareProblems(stdout, want); err != nil {
					return fmt.Errorf("%s on %s: %w\n%s%s", command, server, err, stdout, stderr)
				}
				return nil
			})
		}
	}
}

func compareProblems(status string, want map[string]problem) error {
	var response viewv1.WatchProblemsResponse
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(status), &response); err != nil {
		return err
	}
	got := map[string]problem{}
	for _, p := range response.GetProblems() {
		subject := p.GetSubject().GetKind() + "/" + p.GetSubject().GetName()
		if _, repeated := got[subject]; repeated {
			return fmt.Errorf("%s has several problems", subject)
		}
		detail := p.GetExplanation()
		if strings.Contains(detail, want[subject].Detail) {
			detail = want[subject].Detail
		}
		title := p.GetTitle()
		if strings.Contains(title, want[subject].Title) {
			title = want[subject].Title
		}
		got[subject] = problem{p.GetId(), p.GetHealth(), p.GetCause(), title, detail}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		return fmt.Errorf("problems (-want +got):\n%s", diff)
	}
	return nil
}

// kubeconfigFor returns a kubeconfig that has only one gRPC address.
func (c mixedCluster) kubeconfigFor(address string) string {
	c.Helper()
	content := harness.ReadFile(c, c.cluster.Kubeconfig())
	for _, server := range servers {
		content = strings.ReplaceAll(content, c.cluster.Member(c, server).IP+":6442", address)
	}
	path := filepath.Join(c.shell.Dir, "kubeconfig")
	harness.WriteFile(c, path, content)
	return path
}
