//go:build long

package rollout_test

import (
	"strings"
	"testing"
)

const preview = "-H 'Muster-Preview: true'"

// TestTraffic runs rollouts that all end with the first version.
func TestTraffic(t *testing.T) {
	shop := newShop(t, 1, 1)

	t.Run("a blue-green switch and its switch back lose no request", func(t *testing.T) {
		s := shop.in(t)
		during := func(action func(), want ...string) {
			ingress, service := s.load("node1", s.ingress), s.load("node1", s.service)
			action()
			viaIngress, viaService := ingress(), service()
			s.wantOnly(viaIngress, want...)
			s.wantOnly(viaService, want...)
		}
		during(func() {
			s.release("VERSION=green", "rollout=blue-green", "rollout-observe=manual", "rollout-switch-back=1h")
			s.awaitStatus("AwaitingApproval")
			header := s.run("muster rollout status deployment/shop --watch=false | sed -n 's/.*Preview header: //p'")
			s.awaitResponse("green", "-H '"+header+"'")
			if got := s.run(s.curl(preview)); got != "first" {
				t.Errorf("a guessed preview header got the response %q", got)
			}
		}, "200", "first")
		during(func() {
			s.run("muster rollout promote deployment/shop")
			s.awaitStatus("Promoting, 100% of the traffic", "Errors Passing")
			s.run("muster rollout abort deployment/shop")
			s.awaitStatus("RolledBack")
			s.awaitStable()
		}, "200", "first", "green")
		s.restore()
	})

	t.Run("a preview needs the route's authentication", func(t *testing.T) {
		s := shop.in(t)
		s.run(`kubectl create secret generic users --from-literal='auth=ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ='`)
		s.run("kubectl annotate ingress/shop nginx.ingress.kubernetes.io/auth-type=basic nginx.ingress.kubernetes.io/auth-secret=users")
		s.run(`kubectl patch ingress/shop --type json -p '[{"op": "copy", "from": "/spec/rules/0", "path": "/spec/rules/1"},
			{"op": "replace", "path": "/spec/rules/1/host", "value": "next.example.com"}]'`)
		s.release("VERSION=private", "rollout=blue-green", "rollout-observe=manual", "rollout-preview-header=Muster-Preview=true",
			"rollout-preview-cookie=preview=yes", "rollout-preview-host=next.example.com")
		for _, selector := range []string{"-H 'Host: next.example.com'", preview, "-b preview=yes"} {
			s.awaitResponse("private", "-u ann:secret", selector)
			for _, login := range []string{"", "-u ann:wrong"} {
				if code := s.run(s.curl("-o /dev/null -w '%{http_code}' " + selector + " " + login)); code != "401" {
					t.Errorf("a preview by %s with the login %q got status %s, want 401", selector, login, code)
				}
			}
		}
		s.awaitResponse("first", "-u ann:secret")
		s.run("kubectl annotate ingress/shop nginx.ingress.kubernetes.io/auth-type- nginx.ingress.kubernetes.io/auth-secret-")
		s.restore()
	})

	t.Run("a query sees only its namespace", func(t *testing.T) {
		s := shop.in(t)
		s.await("kubectl get --raw '/prometheus/api/v1/query?query=kube_pod_info'", `"namespace":"default"`, `"namespace":"muster-ingress"`)
		s.release("VERSION=queried", "rollout=canary", "rollout-steps=10% manual", `rollout-query=kube_pod_info{namespace!="default"}`)
		s.awaitStatus("AwaitingApproval", "Query Passing")
		s.run("kubectl annotate deployment/shop --overwrite 'muster.io/rollout-query=count by (namespace) (kube_pod_info) > 0'")
		s.awaitStatus("RolledBack", "Query Failing", `{namespace="default"}`)
		s.restore()
	})

	t.Run("a slow canary is rolled back", func(t *testing.T) {
		s := shop.in(t)
		stop := s.load("node1", s.ingress)
		s.release("VERSION=slow DELAY=1", "rollout=canary", "rollout-steps=20% manual", "rollout-max-latency=p99 800ms")
		s.awaitStatus("RolledBack", "Latency Failing")
		s.awaitStable()
		s.wantOnly(stop(), "200", "first", "slow")
	})
}

// TestFailuresDuringCanary checks that the loss of the leader or of the canary's node does not change a verdict.
func TestFailuresDuringCanary(t *testing.T) {
	s := newShop(t, 3, 2)
	killLeader := func() string {
		leader := strings.Fields(s.run("muster member | grep -i ' leader '"))[0]
		s.cluster.MustDev(t, "kill", leader)
		return leader
	}
	// The load and the proxy that it uses are on node1, and all new pods on node2.
	s.ingress = "http://" + s.run(`kubectl get node node1 -o jsonpath='{.status.addresses[?(@.type=="InternalIP")].address}'`)
	s.run("kubectl cordon node2 && kubectl delete pods -l app=shop --field-selector spec.nodeName=node2 && kubectl rollout status deployment/shop")
	s.run("kubectl uncordon node2 && kubectl cordon node1")
	s.awaitResponse("first")

	stop := s.load("node1", s.ingress)
	s.release("VERSION=bad FAIL_PERCENT=30", "rollout=canary", "rollout-steps=10% manual")
	s.awaitStatus("AwaitingApproval")
	leader := killLeader()
	s.awaitStatus("RolledBack", "Errors Failing")
	s.wantOnly(stop(), "200", "500", "first", "bad")
	s.cluster.MustDev(t, "start", leader)
	s.restore()

	stop = s.load("node1", s.ingress)
	s.release("VERSION=good", "rollout=canary", "rollout-steps=20% manual, 20% 5s")
	s.awaitStatus("AwaitingApproval", "Errors Passing")
	s.run("kubectl uncordon node1")
	s.cluster.MustDev(t, "kill", "node2")
	s.await("kubectl get pods -l app=shop --field-selector spec.nodeName=node1 | grep -c '1/1 *Running'", "3")
	s.awaitStatus("AwaitingApproval", "Readiness Passing", "Errors Passing")
	s.run("muster rollout promote deployment/shop")
	s.awaitStatus("Succeeded")
	stop()
}
