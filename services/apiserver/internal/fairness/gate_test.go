package fairness_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// asks is a request.
type asks struct{ of auth.Request }

func (a *asks) Path() string          { return a.of.Path }
func (a *asks) Request() auth.Request { return a.of }

func path(verb, path string) *asks { return &asks{auth.Request{Verb: verb, Path: path}} }

func on(verb, group, resource, namespace string) *asks {
	return &asks{auth.Request{Verb: verb, Resource: schema.GroupResource{Group: group, Resource: resource}, Namespace: namespace}}
}

var pods = on("list", "", "pods", "default")

func as(name string, groups ...string) context.Context {
	return access.WithUser(context.Background(), access.User{Name: name, Groups: groups})
}

func part(id pki.Identity) context.Context { return as(id.User, id.Groups...) }

// cluster is a gate that follows a store.
type cluster struct {
	*fairness.Gate
	objects *objects.Service
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	service, replica := objectstest.New(t)
	c := &cluster{fairness.New(fairness.Limits{Seats: 10, Queue: 100, Wait: 10 * time.Second}), service}
	c.Follow(replica.Store())
	return c
}

// change creates what the text describes, or deletes it.
func (c *cluster) change(t *testing.T, text string, remove bool) {
	t.Helper()
	var obj registry.Object = &flowcontrolv1.FlowSchema{}
	var spec struct{ Spec struct{ Type string } }
	if err := yaml.Unmarshal([]byte(text), &spec); err != nil {
		t.Fatal(err)
	}
	if spec.Spec.Type != "" {
		obj = &flowcontrolv1.PriorityLevelConfiguration{}
	}
	if err := yaml.Unmarshal([]byte(text), obj); err != nil {
		t.Fatal(err)
	}
	kind, _ := c.objects.Kinds().Of(obj)
	change := objects.Change{Target: objects.Target{Kind: kind}, Create: obj}
	if remove {
		change = objects.Change{Target: objects.Target{Kind: kind, Name: obj.GetName()}, Delete: &metav1.DeleteOptions{}}
	}
	if _, err := c.objects.Transact(objectstest.As(pki.AdminIdentity()), []objects.Change{change}, false); err != nil {
		t.Fatal(err)
	}
}

// fill takes all the seats that a request finds, and returns how many.
func (c *cluster) fill(ctx context.Context, t *testing.T, a *asks) int {
	t.Helper()
	for n := 0; ; n++ {
		s, ok := c.Classify(ctx, a).TryAcquire(1)
		if !ok {
			return n
		}
		t.Cleanup(s.Release)
	}
}

func (c *cluster) enter(ctx context.Context) error {
	s, err := c.Classify(ctx, pods).Acquire(ctx, 1)
	s.Release()
	return err
}

const (
	rejecting = `{metadata: {name: tight}, spec: {type: Limited, limited: {nominalConcurrencyShares: 1, borrowingLimitPercent: 0, limitResponse: {type: Reject}}}}`
	nothing   = `{metadata: {name: tight}, spec: {type: Limited, limited: {nominalConcurrencyShares: 0, borrowingLimitPercent: 0, limitResponse: {type: Reject}}}}`
	everybody = `{metadata: {name: all}, spec: {matchingPrecedence: 2, priorityLevelConfiguration: {name: tight}, rules: [{subjects: [{kind: Group, group: {name: "*"}}],
  resourceRules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"], namespaces: ["*"], clusterScope: true}], nonResourceRules: [{verbs: ["*"], nonResourceURLs: ["*"]}]}]}}`
)

// Without any objects, requests belong where Kubernetes' defaults put them.
func TestDefaultSchemas(t *testing.T) {
	g := fairness.New(fairness.DefaultLimits())
	lease := on("update", "coordination.k8s.io", "leases", "kube-system")
	for _, tt := range []struct {
		who  context.Context
		asks *asks
		want string
	}{
		{part(pki.AdminIdentity()), pods, "exempt exempt"},
		{as(access.Anonymous), path("get", "/readyz"), "probes exempt"},
		{as(pki.UserScheduler), lease, "system-leader-election leader-election"},
		{as(pki.UserScheduler), pods, "kube-scheduler workload-high"},
		{as(pki.UserControllerManager), pods, "kube-controller-manager workload-high"},
		{part(pki.NodeIdentity("n1")), on("patch", "", "nodes", ""), "system-node-high node-high"},
		{part(pki.NodeIdentity("n1")), pods, "system-nodes system"},
		{as("system:serviceaccount:kube-system:x", "system:serviceaccounts"), pods, "kube-system-service-accounts workload-high"},
		{as("system:serviceaccount:kube-system2:x", "system:serviceaccounts"), pods, "service-accounts workload-low"},
		{as("eve"), pods, "global-default global-default"},
		{as("eve"), path("get", "/version"), "global-default global-default"},
		{as(access.Anonymous), pods, "global-default global-default"},
		{context.Background(), pods, "global-default global-default"},
	} {
		if got := g.Classify(tt.who, tt.asks).String(); got != tt.want {
			u, _ := access.UserFrom(tt.who)
			t.Errorf("%s, %v: %s, want %s", u.Name, tt.asks.of, got, tt.want)
		}
	}
}

// A user who floods the server does not keep another one waiting who is of the same level,
// nor anybody of another.
func TestOneUserFloods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newCluster(t)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		var all sync.WaitGroup
		request := func(who context.Context) time.Duration {
			asked := time.Now()
			s, err := g.Classify(who, pods).Acquire(ctx, 1)
			if err == nil {
				time.Sleep(10 * time.Millisecond)
			}
			s.Release()
			if u, _ := access.UserFrom(who); err != nil && u.Name != "flood" {
				t.Errorf("%s: %v", u.Name, err)
			}
			return time.Since(asked)
		}
		for range 200 {
			all.Go(func() {
				for ctx.Err() == nil {
					request(as("flood"))
					time.Sleep(5 * time.Millisecond)
				}
			})
		}
		time.Sleep(time.Second)
		for _, who := range []context.Context{
			as("other"), part(pki.AdminIdentity()), as("system:serviceaccount:a:b", "system:serviceaccounts"), as(pki.UserScheduler), part(pki.NodeIdentity("n1")),
		} {
			if took := request(who); took > 31*time.Millisecond {
				u, _ := access.UserFrom(who)
				t.Errorf("%s: %v", u.Name, took)
			}
		}
		cancel()
		all.Wait()
	})
}

func TestRejectingLevel(t *testing.T) {
	c := newCluster(t)
	c.change(t, rejecting, false)
	c.change(t, everybody, false)
	if n := c.fill(as("eve"), t, pods); n != 1 {
		t.Errorf("%d seats", n)
	}
	err := c.enter(as("bob"))
	if seconds, ok := apierrors.SuggestsClientDelay(err); !apierrors.IsTooManyRequests(err) || !ok || seconds != 1 {
		t.Errorf("a full level answers %v", err)
	}
}

// However wrong the schemas are, administrators and Muster's own parts get through, and
// they do when everybody else has filled the server.
func TestNobodyIsLockedOut(t *testing.T) {
	for name, objects := range map[string][]string{"full": nil, "rejecting": {rejecting, everybody}, "no seats": {nothing, everybody}} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			for _, o := range objects {
				c.change(t, o, false)
			}
			for _, user := range []context.Context{as("eve"), as("system:serviceaccount:a:b", "system:serviceaccounts"), as("system:serviceaccount:kube-system:b")} {
				c.fill(user, t, pods)
			}
			if _, ok := c.Classify(as("eve"), pods).TryAcquire(1); ok {
				t.Error("there is room")
			}
			for _, id := range []pki.Identity{pki.AdminIdentity(), {User: pki.UserScheduler}, {User: pki.UserControllerManager}, pki.ServerIdentity("s1"), pki.NodeIdentity("n1")} {
				if err := c.enter(part(id)); err != nil {
					t.Errorf("%s: %v", id.User, err)
				}
			}
		})
	}
}

func TestAChangeCountsForTheNextRequest(t *testing.T) {
	c := newCluster(t)
	place := func() string { return c.Classify(as("eve"), pods).String() }
	const byDefault, changed = "global-default global-default", "all tight"
	if got := place(); got != byDefault {
		t.Error(got)
	}
	c.change(t, everybody, false)
	if got := place(); got != byDefault {
		t.Errorf("without its level: %s", got)
	}
	c.change(t, rejecting, false)
	if got := place(); got != changed {
		t.Error(got)
	}
	header := http.Header{}
	c.Classify(as("eve"), pods).SetHeaders(header)
	if header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID) == "" || header.Get(flowcontrolv1.ResponseHeaderMatchedPriorityLevelConfigurationUID) == "" {
		t.Errorf("an answer says %v", header)
	}
	c.change(t, everybody, true)
	if got := place(); got != byDefault {
		t.Errorf("once it is deleted: %s", got)
	}
}

func BenchmarkPlace(b *testing.B) {
	_, replica := objectstest.New(b)
	g := fairness.New(fairness.DefaultLimits())
	g.Follow(replica.Store())
	var s seats.Seat
	for name, who := range map[string]context.Context{
		"admin": part(pki.AdminIdentity()), "node": part(pki.NodeIdentity("n1")), "scheduler": as(pki.UserScheduler), "user": as("eve", "devs", access.Authenticated),
		"account": as("system:serviceaccount:a:b", "system:serviceaccounts", "system:serviceaccounts:a", access.Authenticated),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				s, _ = g.Classify(who, pods).Acquire(who, 1)
				s.Release()
			}
		})
	}
}

func TestListsOfAgentsDoNotDelayTheirOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, node := newCluster(t), part(pki.NodeIdentity("n1"))
		start := time.Now()
		var lists sync.WaitGroup
		for i := range 150 { // more than the queue of another level holds
			lists.Go(func() {
				agent := part(pki.NodeIdentity(fmt.Sprint("n", i)))
				seat, err := c.AcquireWatch(agent, c.Classify(agent, on("watch", "", "nodes", "")), 5000)
				if err != nil {
					t.Error(err)
				}
				time.Sleep(time.Second)
				seat.Release()
			})
		}
		synctest.Wait()
		seat, err := c.Classify(node, on("update", "", "pods", "default")).Acquire(node, 1)
		seat.Release()
		if err != nil || time.Since(start) != 0 {
			t.Errorf("an update waited for %v: %v", time.Since(start), err)
		}
		lists.Wait()
		if time.Since(start) != 30*time.Second {
			t.Errorf("the lists took %v, want five at a time", time.Since(start))
		}
	})
}
