package apiserver_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/testing/poll"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// heldJobs is a worker whose jobs run until they are cancelled or released.
type heldJobs struct {
	started chan heldJob
	release chan error
}

type heldJob struct {
	ctx   context.Context
	token string
}

func (h heldJobs) run(ctx context.Context, job apiserver.ProjectJob, send func(*projectv1.TaskOutput)) error {
	h.started <- heldJob{ctx, job.Token}
	send(&projectv1.TaskOutput{Event: &projectv1.Event{}})
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-h.release:
		return err
	}
}

func startWithHeldJobs(t *testing.T, audit apiserver.AuditConfig) (browserServer, heldJobs) {
	h := heldJobs{started: make(chan heldJob, 10), release: make(chan error)}
	s := startForBrowser(t, func(c *apiserver.Config) {
		c.ProjectWorker = h.run
		c.Audit = audit
	})
	return s, h
}

// beginDeployment returns when the job has started.
func beginDeployment(ctx context.Context, client *sdk.Client, dryRun bool) error {
	request := &projectv1.DeployComposeRequest{Input: &projectv1.ComposeInput{File: "pasted-password"}, DryRun: dryRun}
	stream, err := projectv1.NewProjectServiceClient(client.Conn()).DeployCompose(ctx, request)
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}

func TestADeploymentOutlastsItsClientAndActsAsItsUser(t *testing.T) {
	t.Parallel()
	audit := apiserver.AuditConfig{PolicyFile: filepath.Join(t.TempDir(), "policy"), Path: filepath.Join(t.TempDir(), "log")}
	if err := os.WriteFile(audit.PolicyFile, []byte(`{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s, jobs := startWithHeldJobs(t, audit)
	client := s.grpcBy(t, s.admin)
	tab, closeTab := context.WithCancel(t.Context())
	err := errors.Join(beginDeployment(tab, client, false), beginDeployment(tab, client, true))
	closeTab()
	if err != nil {
		t.Fatal(err)
	}
	deployment := <-jobs.started
	preview := <-jobs.started
	poll.True(t, "the preview is cancelled", func() bool { return preview.ctx.Err() != nil })
	get := func() error {
		_, err := sdk.Get[*corev1.ConfigMap](t.Context(), s.grpcBy(t, deployment.token), "default", "of-the-worker")
		return err
	}
	if err := get(); !apierrors.IsNotFound(err) || deployment.ctx.Err() != nil {
		t.Fatalf("the deployment cannot continue: %v, %v", err, deployment.ctx.Err())
	}

	jobs.release <- status.Error(codes.FailedPrecondition, "pasted-password is invalid")
	var log []byte
	poll.True(t, "the failure is audited", func() bool {
		log, _ = os.ReadFile(audit.Path)
		return regexp.MustCompile(`DeployCompose.*"code":400`).Match(log)
	})
	if strings.Contains(string(log), "pasted-password") || !regexp.MustCompile(`"username":"alice".*of-the-worker`).Match(log) {
		t.Error("the audit log has the file, or lacks the worker's user")
	}
	if err := get(); status.Code(err) != codes.Unauthenticated {
		t.Errorf("the token outlasts its job: %v", err)
	}
}

func TestProjectJobsAreLimited(t *testing.T) {
	t.Parallel()
	s, jobs := startWithHeldJobs(t, apiserver.AuditConfig{})
	if err := beginDeployment(t.Context(), s.grpcBy(t, s.user), true); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a user without roles: %v", err)
	}
	alice := s.grpcBy(t, s.admin)
	for range 4 {
		if err := beginDeployment(t.Context(), alice, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := beginDeployment(t.Context(), alice, false); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a fifth job: %v", err)
	}
	jobs.release <- nil
	poll.NoError(t, func() error { return beginDeployment(t.Context(), alice, false) })
	if err := beginDeployment(t.Context(), s.grpcBy(t, ""), false); err != nil {
		t.Errorf("another user: %v", err)
	}
}
