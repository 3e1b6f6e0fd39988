package apiserver_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/services/apiserver"
)

func TestPrometheusAPIFollowsRBAC(t *testing.T) {
	t.Parallel()
	at := time.Now().Add(time.Hour) // after the creation of the namespaces
	server := startServer(t, func(c *apiserver.Config) {
		c.MetricsHistoryMiB = 1
		store, err := timeseries.Open(timeseries.Config{Dir: filepath.Join(c.DataDir, "server-metrics"), MinFreeBytes: 1})
		if err != nil {
			t.Fatal(err)
		}
		batch := store.NewBatch()
		batch.Begin(at)
		for _, namespace := range []string{"default", "kube-system"} {
			batch.Add(labels.FromStrings("__name__", "kube_job_failed", "namespace", namespace), 1)
		}
		stopped, stop := context.WithCancel(t.Context())
		stop()
		if err := errors.Join(batch.Commit(), store.Run(stopped)); err != nil {
			t.Fatal(err)
		}
	})
	query := func(client *kubernetes.Clientset) (string, error) {
		body, err := client.RESTClient().Post().AbsPath("/prometheus/api/v1/query").SetHeader("Content-Type", "application/x-www-form-urlencoded").
			Body([]byte("query=kube_job_failed&time=" + at.Add(time.Minute).UTC().Format(time.RFC3339))).DoRaw(t.Context())
		return string(body), err
	}
	admin, ann := server.client(t, pki.AdminIdentity()), server.client(t, pki.AdminIdentity(), as("ann"))
	if body, err := query(admin); err != nil || !strings.Contains(body, "default") || !strings.Contains(body, "kube-system") {
		t.Errorf("as an administrator: %s, %v", body, err)
	}
	for name, client := range map[string]*kubernetes.Clientset{"a user without roles": ann, "a node": server.client(t, pki.AdminIdentity(), as("system:node:n1", "system:nodes"))} {
		if body, err := query(client); !apierrors.IsForbidden(err) {
			t.Errorf("as %s: %s, %v", name, body, err)
		}
	}
	bindRole(t, admin, "default", "edit", rbacv1.Subject{Kind: "User", Name: "ann"})
	if body, err := query(ann); err != nil || !strings.Contains(body, "default") || strings.Contains(body, "kube-system") {
		t.Errorf("with a role in one namespace: %s, %v", body, err)
	}
}
