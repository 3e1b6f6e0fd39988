package apiserver_test

import (
	"context"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
)

// A client that floods its priority level gets 429 with Retry-After, while other clients of
// that level are served. The latency of those clients is tested in virtual time, in package
// fairness.
func TestGreedyClient(t *testing.T) {
	server := startServer(t)
	// request returns the status of the response and its Retry-After header.
	type request func(method, path, body string) (int, string)
	connect := func(id pki.Identity) request {
		client, err := rest.HTTPClientFor(server.restConfig(t, id))
		if err != nil {
			t.Fatal(err)
		}
		return func(method, path, body string) (int, string) {
			r, _ := http.NewRequestWithContext(t.Context(), method, "https://"+server.rest+path, strings.NewReader(body))
			r.Header.Set("Content-Type", "application/json")
			response, err := client.Do(r)
			if err != nil {
				t.Error(err)
				return 0, ""
			}
			defer response.Body.Close()
			_, _ = io.Copy(io.Discard, response.Body)
			return response.StatusCode, response.Header.Get("Retry-After")
		}
	}
	const flowControl, configMaps = "/apis/flowcontrol.apiserver.k8s.io/v1/", "/api/v1/namespaces/default/configmaps"
	admin := connect(pki.AdminIdentity())
	for path, body := range map[string]string{
		"/apis/rbac.authorization.k8s.io/v1/clusterrolebindings": `{"metadata": {"name": "tenants"}, "subjects": [{"kind": "Group", "name": "tenants"}],
			"roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}}`,
		flowControl + "prioritylevelconfigurations": `{"metadata": {"name": "small"}, "spec": {"type": "Limited", "limited": {
			"nominalConcurrencyShares": 1, "borrowingLimitPercent": 0,
			"limitResponse": {"type": "Queue", "queuing": {"queues": 8, "handSize": 1, "queueLengthLimit": 2}}}}}`,
		flowControl + "flowschemas": `{"metadata": {"name": "small"}, "spec": {"matchingPrecedence": 2,
			"priorityLevelConfiguration": {"name": "small"}, "distinguisherMethod": {"type": "ByUser"},
			"rules": [{"subjects": [{"kind": "Group", "group": {"name": "tenants"}}],
			"resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"]}]}]}}`,
	} {
		if code, _ := admin("POST", path, body); code != http.StatusCreated {
			t.Fatalf("POST %s: status %d", path, code)
		}
	}

	groups := []string{"tenants"}
	greedy, modest := connect(pki.Identity{User: "greedy", Groups: groups}), connect(pki.Identity{User: "modest", Groups: groups})
	greedy("GET", "/version", "") // The flood shares this connection.
	ctx, stop := context.WithCancel(t.Context())
	var flood sync.WaitGroup
	defer flood.Wait()
	defer stop()
	var served, rejected atomic.Int64
	for range 30 + runtime.GOMAXPROCS(0) { // The level's seats grow with the CPUs.
		flood.Go(func() { // A write keeps its seat while it waits for Raft, so the queue fills.
			for ctx.Err() == nil {
				switch code, retryAfter := greedy("POST", configMaps, `{"metadata": {"generateName": "flood-"}}`); {
				case code == http.StatusCreated:
					served.Add(1)
				case code == http.StatusTooManyRequests && retryAfter != "":
					rejected.Add(1)
				default:
					t.Errorf("greedy client: status %d, Retry-After %q", code, retryAfter)
					return
				}
			}
		})
	}
	poll.True(t, "the greedy client gets both 201 and 429", func() bool { return t.Failed() || (served.Load() > 0 && rejected.Load() > 0) })
	for range 100 {
		if code, _ := modest("GET", configMaps+"?limit=1", ""); code != http.StatusOK {
			t.Fatalf("modest client: status %d", code)
		}
	}
}
