package pod_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/sdk"
)

// cluster is the API, the network and the recorder.
type cluster struct {
	mu        sync.Mutex
	manager   *pod.Manager
	pods      map[string]*corev1.Pod
	maps      map[string]*corev1.ConfigMap
	secrets   map[string]*corev1.Secret
	bundles   map[string]string // by what selects them
	services  []*corev1.Service
	addresses map[string]netip.Addr
	second    func(netip.Addr) netip.Addr // a pod's address of the other family
	next      byte
	writes    int
	events    []string
	down      bool
	panics    map[string]int // remaining panics, by method and pod
	onDelete  func(p *corev1.Pod)
	onAttach  func(ctx context.Context) error // nil attaches immediately
	disks     disks
	// workloads has the controllers of pods, by name. The node may not read any other.
	workloads map[string]metav1.Object
	// findings has the findings of the events that have any.
	findings map[string][]finding.Finding
}

func (c *cluster) put(p *corev1.Pod) {
	c.mu.Lock()
	c.pods[p.Name] = p.DeepCopy()
	c.mu.Unlock()
	c.manager.Set(p.DeepCopy())
}

func (c *cluster) get(name string) *corev1.Pod {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pods[name].DeepCopy()
}

func (c *cluster) all() []*corev1.Pod {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []*corev1.Pod
	for _, p := range c.pods {
		out = append(out, p.DeepCopy())
	}
	return out
}

// remove begins a graceful deletion, as the API server does.
func (c *cluster) remove(name string, grace int64) {
	p := c.get(name)
	now := metav1.Now()
	p.DeletionTimestamp, p.DeletionGracePeriodSeconds = &now, &grace
	p.Generation++
	c.put(p)
}

// maybePanic panics as often as the field panics says.
func (c *cluster) maybePanic(call string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.panics[call]--
	if c.panics[call] >= 0 {
		panic("oops: " + call)
	}
	delete(c.panics, call)
}

func (c *cluster) UpdateStatus(_ context.Context, p *corev1.Pod) (string, bool, error) {
	c.maybePanic("UpdateStatus " + string(p.UID))
	c.mu.Lock()
	if c.down {
		c.mu.Unlock()
		return "", false, fmt.Errorf("the API is unavailable")
	}
	stored, ok := c.pods[p.Name]
	if !ok {
		c.mu.Unlock()
		return "", false, apierrors.NewNotFound(schema.GroupResource{Resource: "pods"}, p.Name)
	}
	stored.Status = *p.Status.DeepCopy()
	c.writes++
	now := stored.DeepCopy()
	c.mu.Unlock()
	c.manager.Set(now)
	return "", false, nil
}

func (c *cluster) Delete(_ context.Context, p *corev1.Pod) error {
	c.mu.Lock()
	if c.onDelete != nil && c.pods[p.Name] != nil {
		c.onDelete(c.pods[p.Name])
	}
	delete(c.pods, p.Name)
	c.mu.Unlock()
	c.manager.Remove(string(p.UID))
	return nil
}

func (c *cluster) setDown(down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down = down
}

// respond blocks during an outage until the call times out, as the SDK does.
func (c *cluster) respond(ctx context.Context) error {
	c.mu.Lock()
	down := c.down
	c.mu.Unlock()
	if !down {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	<-ctx.Done()
	return ctx.Err()
}

func (c *cluster) ConfigMap(ctx context.Context, _, name string) (*corev1.ConfigMap, error) {
	if err := c.respond(ctx); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m, ok := c.maps[name]; ok {
		return m, nil
	}
	return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "configmaps"}, name)
}

func (c *cluster) Secret(ctx context.Context, _, name string) (*corev1.Secret, error) {
	if err := c.respond(ctx); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, ok := c.secrets[name]; ok {
		return s, nil
	}
	return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "secrets"}, name)
}

// RuntimeClass has a class for every handler, of its name.
func (c *cluster) RuntimeClass(_ context.Context, name string) (*nodev1.RuntimeClass, error) {
	return &nodev1.RuntimeClass{Name: name, Handler: name}, nil
}

func (c *cluster) RequestToken(context.Context, string, string, *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error) {
	return nil, apierrors.NewServiceUnavailable("no tokens here")
}

func (c *cluster) List() []*corev1.Service { return c.services }

func (c *cluster) Attach(ctx context.Context, uid, _ string, _ map[string]string) ([]netip.Addr, error) {
	c.maybePanic("Attach " + uid)
	if c.onAttach != nil {
		if err := c.onAttach(ctx); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if a, ok := c.addresses[uid]; ok {
		return c.both(a), nil
	}
	c.next++
	c.addresses[uid] = netip.AddrFrom4([4]byte{10, 244, 0, c.next})
	return c.both(c.addresses[uid]), nil
}

// both adds the address of the other family, where pods have one.
func (c *cluster) both(first netip.Addr) []netip.Addr {
	if c.second == nil {
		return []netip.Addr{first}
	}
	return []netip.Addr{first, c.second(first)}
}

func (c *cluster) Detach(_ context.Context, uid, _ string) error {
	c.maybePanic("Detach " + uid)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.addresses, uid)
	return nil
}

func (c *cluster) Event(_ sdk.Object, _, reason, format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	event := reason + ": " + fmt.Sprintf(format, args...)
	c.events = append(c.events, event)
	for _, arg := range args {
		if err, ok := arg.(error); ok && finding.In(err) != nil {
			c.findings[event] = finding.In(err)
		}
	}
}

// countEvents counts the events that contain a text.
func (c *cluster) countEvents(text string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, e := range c.events {
		if strings.Contains(e, text) {
			n++
		}
	}
	return n
}

func (c *cluster) written() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writes
}
