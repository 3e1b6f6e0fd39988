//go:build long

package limits_test

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	nodeName = "simulated"
	// bystanderNamespace has the small client's service account and ConfigMap.
	bystanderNamespace = "bystander"
	bystanderConfigMap = "/api/v1/namespaces/" + bystanderNamespace + "/configmaps/small"
	nodeLeases         = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
)

// addNode registers a node for the scheduler. Its pods never start.
func (s *server) addNode(t *testing.T) {
	s.admin.must(t, http.MethodPost, "/api/v1/nodes", object{
		"metadata": object{"name": nodeName, "labels": object{"kubernetes.io/hostname": nodeName}},
		"status": object{
			"capacity":   object{"cpu": "64", "memory": "256Gi", "pods": "110"},
			"conditions": []object{{"type": "Ready", "status": "True", "lastHeartbeatTime": metav1.Now(), "lastTransitionTime": metav1.Now()}},
		},
	})
	s.admin.must(t, http.MethodPost, nodeLeases, object{
		"metadata": object{"name": nodeName},
		"spec":     object{"holderIdentity": nodeName, "leaseDurationSeconds": 40, "renewTime": metav1.NowMicro()},
	})
}

// newBystander returns the client of a service account that may edit its namespace and the nodes' Leases.
func (s *server) newBystander(t *testing.T) client {
	s.ensureNamespace(t, bystanderNamespace)
	for _, name := range []string{bystanderNamespace, "kube-node-lease"} {
		s.admin.must(t, http.MethodPost, "/apis/rbac.authorization.k8s.io/v1/namespaces/"+name+"/rolebindings", object{
			"metadata": object{"name": "bystander"},
			"roleRef":  object{"kind": "ClusterRole", "name": "edit"},
			"subjects": []object{{"kind": "ServiceAccount", "namespace": bystanderNamespace, "name": "default"}},
		})
	}
	base := "/api/v1/namespaces/" + bystanderNamespace
	s.admin.must(t, http.MethodPost, base+"/configmaps", object{"metadata": object{"name": "small"}})
	var request authenticationv1.TokenRequest
	decode(t, s.admin.must(t, http.MethodPost, base+"/serviceaccounts/default/token", object{"spec": object{"expirationSeconds": 86400}}), &request)
	config := rest.AnonymousClientConfig(s.admin.config)
	config.BearerToken = request.Status.Token
	return newClient(t, config)
}

// keepWorking reads and writes small objects until stop is called. Every request must succeed.
func (c client) keepWorking(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		var slowest time.Duration
		rounds := 0
		for ; wait.Sleep(ctx, 200*time.Millisecond); rounds++ {
			start := time.Now()
			_, _, readErr := c.do(ctx, http.MethodGet, bystanderConfigMap, jsonType, nil)
			_, _, writeErr := c.do(ctx, http.MethodPatch, nodeLeases+"/"+nodeName, jsonType, object{"spec": object{"renewTime": metav1.NowMicro()}})
			if err := errors.Join(readErr, writeErr); err != nil && ctx.Err() == nil {
				t.Errorf("the small client failed: %v", err)
				return
			}
			slowest = max(slowest, time.Since(start))
		}
		t.Logf("the small client read and wrote %d times, in at most %v", rounds, slowest.Round(time.Millisecond))
	})
	return func() {
		cancel()
		running.Wait()
	}
}
