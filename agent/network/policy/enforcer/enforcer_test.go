package enforcer_test

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/agent/network/policy/enforcer"
	"github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	own    = netip.MustParseAddr("10.244.1.2")
	remote = netip.MustParseAddr("10.244.2.2")
)

// kernel is an Applier that notes the rules.
type kernel struct {
	mu      sync.Mutex
	rules   networkpolicy.Rules
	fails   error
	takes   time.Duration
	refused []nftables.Refusal
}

func (k *kernel) Sync(rules networkpolicy.Rules) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	time.Sleep(k.takes)
	if k.fails == nil {
		k.rules = rules
	}
	return k.fails
}

func (k *kernel) Refused() ([]nftables.Refusal, error) { return k.refused, nil }

func (k *kernel) lets(from, to netip.Addr) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	by, _ := k.rules.Refused(from, to, corev1.ProtocolTCP, 80)
	return !by.IsValid()
}

func (k *kernel) fail(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fails = err
}

// start runs an Enforcer on the node n1, whose one pod has the address own.
func start(t *testing.T, cluster *sdktest.Cluster, k *kernel) (*enforcer.Enforcer, *sdk.Client) {
	t.Helper()
	client := cluster.Client(t)
	logger := slog.New(slog.DiscardHandler)
	pods := informer.New[*corev1.Pod](client, informer.Options{FieldSelector: "spec.nodeName=n1"})
	nodes := informer.New[*corev1.Node](client, informer.Options{})
	recorder := events.New(events.Config{Client: client, Component: "kubelet", Host: "n1"})
	addresses := map[string][]netip.Addr{} // kept until the node is done with a pod
	e := enforcer.New(enforcer.Config{Client: client, Applier: k, Pods: pods, Nodes: nodes, Events: recorder, Logger: logger,
		PodRanges: func(first netip.Prefix) []netip.Prefix { return []netip.Prefix{first} },
		Addresses: func() (map[string][]netip.Addr, error) {
			for _, pod := range pods.List() {
				addresses[string(pod.UID)] = []netip.Addr{own}
			}
			return addresses, nil
		}})
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	for _, run := range []func(context.Context) error{pods.Run, nodes.Run, recorder.Run, e.Run} {
		group.Go(func() {
			if err := run(ctx); err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
	}
	t.Cleanup(func() { cancel(); group.Wait() })
	return e, client
}

func create[T sdk.Object](t *testing.T, client *sdk.Client, obj T) T {
	t.Helper()
	out, err := sdk.Create(t.Context(), client, obj)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func pod(namespace, name, node string) *corev1.Pod {
	return &corev1.Pod{Namespace: namespace, Name: name, Labels: map[string]string{"app": name}, Spec: corev1.PodSpec{NodeName: node}}
}

// letsIn has pods let in those of the app friend, whatever their namespace.
var letsIn = &networkingv1.NetworkPolicy{Namespace: "default", Name: "deny", Spec: networkingv1.NetworkPolicySpec{
	PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
	Ingress: []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{
		NamespaceSelector: &metav1.LabelSelector{}, PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "friend"}}}}}},
}}

func TestPolicies(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		k := &kernel{}
		e, client := start(t, sdktest.New(t), k)
		synctest.Wait()
		create(t, client, letsIn.DeepCopy())
		web := create(t, client, pod("default", "web", "n1"))
		synctest.Wait()
		if err := e.Admit(t.Context(), string(web.UID)); err != nil {
			t.Fatal(err)
		}
		if k.lets(remote, own) {
			t.Error("a pod begins before its policies are there")
		}
		friend := create(t, client, pod("other", "friend", "n2"))
		friend.Status.PodIPs = []corev1.PodIP{{IP: remote.String()}}
		if _, err := sdk.UpdateStatus(t.Context(), client, friend); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		if !k.lets(remote, own) {
			t.Error("a friend is not let in after 100 ms")
		}
		if err := sdk.Delete[*networkingv1.NetworkPolicy](t.Context(), client, "default", "deny", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		if !k.lets(netip.MustParseAddr("192.0.2.1"), own) {
			t.Error("a policy counts after it was deleted")
		}
	})
}

// While the kernel does not take the rules, no pod begins.
func TestAdmitWaits(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		k := &kernel{}
		e, client := start(t, sdktest.New(t), k)
		create(t, client, letsIn.DeepCopy())
		web := create(t, client, pod("default", "web", "n1"))
		synctest.Wait()
		k.fail(errors.New("no room"))
		if err := e.Admit(t.Context(), string(web.UID)); err == nil || !strings.Contains(err.Error(), "no room") {
			t.Errorf("without rules a pod's start is told %v, want what is wrong", err)
		}
		k.fail(nil)
		if err := e.Admit(t.Context(), string(web.UID)); err != nil || k.lets(remote, own) {
			t.Errorf("admitted: %v", err)
		}
	})
}

// A pod begins also where a round takes longer than a start waits.
func TestSlowRounds(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		k := &kernel{takes: 15 * time.Second}
		e, client := start(t, sdktest.New(t), k)
		create(t, client, letsIn.DeepCopy())
		web := create(t, client, pod("default", "web", "n1"))
		synctest.Wait()
		tries := 1
		for ; e.Admit(t.Context(), string(web.UID)) != nil && tries < 10; tries++ {
			time.Sleep(time.Second)
		}
		if tries > 4 {
			t.Errorf("a pod is not admitted after %d tries", tries)
		}
	})
}

// A pod that the cluster has forgotten is guarded as long as it has its address.
func TestForcedDeletion(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		k := &kernel{}
		_, client := start(t, sdktest.New(t), k)
		create(t, client, letsIn.DeepCopy())
		create(t, client, pod("default", "web", "n1"))
		time.Sleep(time.Second)
		if err := sdk.Delete[*corev1.Pod](t.Context(), client, "default", "web", sdk.DeleteOptions{GracePeriodSeconds: new(int64)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if k.lets(remote, own) {
			t.Error("a pod is open to all while it ends")
		}
	})
}

func TestAdmitWaitsForALaggingWatch(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster, k := sdktest.New(t, "server"), &kernel{}
		e, client := start(t, cluster, k)
		web := create(t, client, pod("default", "web", "n1"))
		synctest.Wait()
		cluster.Fail(func(_ string, req any) error {
			if _, ok := req.(*apiv1.WatchRequest); ok {
				return sdktest.Refuse(apierrors.NewTooManyRequests("busy", 1))
			}
			return nil
		})
		cluster.Stop("server")
		cluster.Start("server")
		time.Sleep(5 * time.Second)
		create(t, client, letsIn.DeepCopy())
		if e.Admit(t.Context(), string(web.UID)) == nil {
			t.Error("the pod was admitted before the watch delivered its policy")
		}
		cluster.Fail(nil)
		time.Sleep(time.Minute)
		if err := e.Admit(t.Context(), string(web.UID)); err != nil || k.lets(remote, own) {
			t.Errorf("the retry must enforce the policy; error %v", err)
		}
	})
}

// While the pods that a changed policy speaks of are not known, those count that were known.
func TestLatePeers(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster, k := sdktest.New(t), &kernel{}
		_, client := start(t, cluster, k)
		deny := create(t, client, letsIn.DeepCopy())
		create(t, client, pod("default", "web", "n1"))
		friend := create(t, client, pod("other", "friend", "n2"))
		friend.Status.PodIPs = []corev1.PodIP{{IP: remote.String()}}
		if _, err := sdk.UpdateStatus(t.Context(), client, friend); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		cluster.Fail(func(_ string, req any) error {
			if r, ok := req.(*apiv1.WatchRequest); ok && strings.Contains(r.GetLabelSelector(), "app in") {
				return sdktest.Refuse(apierrors.NewTooManyRequests("busy", 1))
			}
			return nil
		})
		deny.Spec.Ingress[0].From[0].PodSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
			{Key: "app", Operator: metav1.LabelSelectorOpIn, Values: []string{"friend", "guest"}}}}
		if _, err := sdk.Update(t.Context(), client, deny); err != nil {
			t.Fatal(err)
		}
		for range 60 {
			time.Sleep(time.Second)
			if !k.lets(remote, own) {
				t.Fatal("a friend is cut off")
			}
		}
	})
}

// Who may not ask for policies any more keeps to those that are known.
func TestRefusedLater(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster, k := sdktest.New(t), &kernel{}
		e, client := start(t, cluster, k)
		create(t, client, letsIn.DeepCopy())
		web := create(t, client, pod("default", "web", "n1"))
		time.Sleep(time.Second)
		cluster.Fail(refusePolicies)
		cluster.Stop("s1")
		cluster.Start("s1")
		time.Sleep(time.Minute)
		k.fail(errors.New("no"))
		if err := e.Admit(t.Context(), string(web.UID)); err == nil {
			t.Error("a pod is admitted without rules")
		}
	})
}

func refusePolicies(_ string, req any) error {
	if r, ok := req.(*apiv1.WatchRequest); ok && strings.HasSuffix(r.GetType(), "NetworkPolicy") {
		return sdktest.Refuse(apierrors.NewForbidden(schema.GroupResource{Resource: "networkpolicies"}, "", errors.New("no")))
	}
	return nil
}

// Who looks at a pod is told what its policies refused, once.
func TestDenialsAreReported(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		k := &kernel{refused: []nftables.Refusal{{From: remote, To: netip.AddrPortFrom(own, 80), Protocol: corev1.ProtocolTCP}}}
		_, client := start(t, sdktest.New(t), k)
		create(t, client, letsIn.DeepCopy())
		create(t, client, pod("default", "web", "n1"))
		time.Sleep(time.Minute)
		reported, err := sdk.List[*corev1.Event](t.Context(), client, sdk.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		const want = "Denied TCP from 10.244.2.2 to 10.244.1.2 (default/web), port 80: not allowed by any of the pod's ingress policies: deny"
		if len(reported.Items) != 1 || reported.Items[0].Message != want || reported.Items[0].Count > 1 || reported.Items[0].InvolvedObject.Name != "web" {
			t.Errorf("told %v, want once %q", reported.Items, want)
		}
		for i, wait := range []time.Duration{networkpolicy.DenialConfirmation, networkpolicy.DenialInterval} {
			time.Sleep(wait)
			reported, err = sdk.List[*corev1.Event](t.Context(), client, sdk.ListOptions{})
			if err != nil || int(reported.Items[0].Count) != i+2 {
				t.Errorf("a denial that continues was not repeated after %s: %v, %v", wait, reported, err)
			}
		}
	})
}
