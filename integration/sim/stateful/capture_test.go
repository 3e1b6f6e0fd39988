package stateful_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

const updatedProject = `
services:
  db: {image: "db:%d", restart: always, command: [linger, "5"], environment: {MODE: %s}, volumes: ["data:/var/lib/db/data"]}
volumes: {data: {}}
x-muster: {capture_on_update: %s}
`

// update runs a command that must succeed, and returns its notes and warnings.
func (s *shop) update(stdin string, args ...string) string {
	s.t.Helper()
	_, stderr, err := s.user.Run(s.ctx, stdin, args...)
	if err != nil {
		s.t.Fatalf("%v: %v\n%s", args, err, stderr)
	}
	return stderr
}

func (s *shop) upProject(version int, variable, setting string) string {
	s.t.Helper()
	return s.update(fmt.Sprintf(updatedProject, version, variable, setting), "compose", "up", "--wait", "-f", "-", "-p", "blog")
}

// applyShop deploys manifests as the application shop, whose record is in a namespace.
func (s *shop) applyShop(namespace, manifests string) string {
	s.t.Helper()
	return s.update(manifests, "apply", "-n", namespace, "-f", "-", "--wait", "--prune", "shop")
}

func (s *shop) manifestsWith(version int) string {
	return strings.ReplaceAll(fmt.Sprintf(shopManifest, s.Nodes[0].Name), "db:1", fmt.Sprint("db:", version))
}

func (s *shop) capturedEntries(namespace string) []*trashv1.Entry {
	listed := must(trashv1.NewTrashServiceClient(s.Client.Conn()).List(s.ctx, &trashv1.ListRequest{Namespace: namespace, Captured: true}))
	return slices.DeleteFunc(listed.GetEntries(), func(e *trashv1.Entry) bool { return e.GetReason() != trashv1.Reason_REASON_CAPTURED })
}

// expectCaptured checks the revision and the data of each captured entry, newest first.
func (s *shop) expectCaptured(namespace, want string) {
	s.t.Helper()
	var got []string
	for _, e := range s.capturedEntries(namespace) {
		data, _ := os.ReadFile(filepath.Join(e.GetPath(), "row"))
		got = append(got, fmt.Sprintf("%d:%s", e.GetMoment().GetRevision(), data))
	}
	if strings.Join(got, " ") != want {
		s.t.Fatalf("the captured entries are %q, want %q", got, want)
	}
}

func (s *shop) expectText(output, want string) {
	s.t.Helper()
	if !strings.Contains(output, want) {
		s.t.Errorf("the output lacks %q:\n%s", want, output)
	}
}

func TestComposeCapturesBeforeAnotherImage(t *testing.T) {
	t.Setenv("PATH", "")
	withShop(t, 7, func(s *shop) {
		s.upProject(1, "a", "auto")
		s.write("old")
		s.upProject(1, "a", "auto")
		s.upProject(1, "b", "auto")
		s.expectCaptured("blog", "")
		s.expectText(s.upProject(2, "b", "auto"), "`muster restore blog --at revision/2 -n blog` returns to it")
		s.write("migrated")
		s.upProject(2, "b", "auto")
		s.expectCaptured("blog", "2:old")
		if m := s.capturedEntries("blog")[0].GetMoment(); m.GetDescription() != "Before revision 3" || m.GetApplication() != "compose/blog" || len(m.GetClaims()) != 1 {
			t.Errorf("moment: %v", m)
		}
		s.update("", "undo", "application/blog", "-n", "blog", "--yes")
		s.expectCaptured("blog", "3:migrated 2:old")
		s.update("", "compose", "down", "-p", "blog")
		s.upProject(2, "b", "auto")
		s.expectCaptured("blog", "4:migrated 3:migrated 2:old")
		s.upProject(1, "b", "never")
		s.update("", "undo", "application/blog", "-n", "blog", "--yes")
		s.expectCaptured("blog", "4:migrated 3:migrated 2:old")
	})
}

func TestManifestsAreCapturedOnAllNodes(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		_, set, _ := strings.Cut(fmt.Sprintf(shopManifest, s.Nodes[1].Name), "---")
		second := "---" + strings.NewReplacer("{name: db}", "{name: files}", "app: db", "app: files").Replace(set)
		s.applyShop("shop", s.manifestsWith(1)+second)
		s.write("first")
		if output := s.applyShop("shop", s.manifestsWith(2)+second); strings.Contains(output, "Warning") {
			t.Error(output)
		}
		s.expectCaptured("shop", "1:first 1:first")
		entries := s.capturedEntries("shop")
		for _, e := range entries {
			m := e.GetMoment()
			if m.GetInconsistent() || m.GetId() != entries[0].GetMoment().GetId() || !slices.Equal(m.GetClaims(), []string{shopClaim, "data-files-0"}) {
				t.Errorf("moment on node %s: %v", e.GetNode(), m)
			}
		}
	})
}

func TestAVolumeOutsideTheRecordsNamespaceIsCaptured(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		for version := 1; version <= 2; version++ {
			s.applyShop("default", strings.Replace(s.manifestsWith(version), "{name: db}", "{name: db, namespace: shop}", 1))
		}
		s.expectCaptured("shop", "1:first")
	})
}

func TestAFailedHookFailsNeitherTheCaptureNorTheUpdate(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		const hook = "metadata: {labels: {app: db}, annotations: {pre.hook.backup.velero.io/command: dump, pre.hook.backup.velero.io/container: absent}}"
		s.applyShop("shop", strings.Replace(s.manifestsWith(1), "metadata: {labels: {app: db}}", hook, 1))
		s.expectText(s.applyShop("shop", s.manifestsWith(2)), "hook of pod shop/db-0 failed")
		s.expectCaptured("shop", "1:first")
	})
}

func TestASkippedCaptureIsMentioned(t *testing.T) {
	withShop(t, 0, func(s *shop) {
		s.applyShop("shop", s.manifestsWith(1))
		s.expectText(s.applyShop("shop", s.manifestsWith(2)), "Note: the data is not captured before this update")
		s.expect("first", 1)
		stale := &recoveryv1.CaptureRequest{Namespace: "shop", Application: "manifests/shop", Revision: 1}
		if _, err := recoveryv1.NewCaptureServiceClient(s.Client.Conn()).Capture(s.ctx, stale); status.Code(err) != codes.Aborted {
			t.Errorf("the capture of a replaced revision: %v", err)
		}
		invalid := strings.Replace(s.manifestsWith(1), "{name: db}", "{name: db, annotations: {muster.io/capture-on-update: often}}", 1)
		_, _, err := s.user.Run(s.ctx, invalid, "apply", "-n", "shop", "-f", "-", "--prune", "shop")
		s.expectText(fmt.Sprint(err), "must be auto, always or never")
	})
}
