package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/corefile"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/pace"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/sdk"
)

// dialsPerCPU lets the agents dial faster than a server with the same CPUs completes handshakes.
const dialsPerCPU = 8

// Agents simulates the API clients of a fleet's agents. Each has its node's identity, a dedicated connection
// and the watches and polls of a real agent, and reports its pods as RunPods does. Other objects are not decoded.
type Agents struct {
	// Errors counts the failed watches and pod updates. They are retried.
	Errors atomic.Int64

	servers []string
	pairs   []*pki.KeyPair // by node
	changed []atomic.Int64 // when each agent last received a change, in Unix nanoseconds
	listing atomic.Int64   // watches that have not received all existing objects
	failure atomic.Pointer[error]
	stop    context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	received map[string]time.Time // when the first agent received a change, by resource version
	lags     []time.Duration
}

// NewAgents returns the API clients of a fleet from StartWithCA. servers are gRPC addresses.
func (f *Fleet) NewAgents(servers []string) *Agents {
	a := &Agents{servers: servers, changed: make([]atomic.Int64, len(f.agents)), stop: func() {}, received: map[string]time.Time{}}
	for _, agent := range f.agents {
		a.pairs = append(a.pairs, agent.pair)
	}
	return a
}

// watches returns what package agent watches besides pods, in a cluster without NetworkPolicies and CSI drivers.
func watches(node string) []*apiv1.WatchRequest {
	return []*apiv1.WatchRequest{
		{Type: sdk.TypeNameOf[*corev1.Node](), OmitManagedFields: true, PeersOf: node},
		{Type: sdk.TypeNameOf[*corev1.Service]()},
		{Type: sdk.TypeNameOf[*discoveryv1.EndpointSlice]()},
		{Type: sdk.TypeNameOf[*networkingv1.NetworkPolicy]()},
		{Type: sdk.TypeNameOf[*networkingv1.ServiceCIDR]()},
		{Type: sdk.TypeNameOf[*corev1.ConfigMap](), Namespace: corefile.Namespace, FieldSelector: "metadata.name=" + corefile.Name},
		{Type: sdk.TypeNameOf[*corev1.PersistentVolume](), FieldSelector: volumebinding.HostField + "=" + node},
	}
}

// Start starts all agents simultaneously, with empty caches. They run until Stop is called or ctx ends.
func (a *Agents) Start(ctx context.Context) error {
	ctx, a.stop = context.WithCancel(ctx)
	a.listing.Store(0)
	// Real agents have their own CPUs. These take turns, or their handshakes would time out within this process.
	turns := pace.NewGate(dialsPerCPU)
	dial := func(_ context.Context, address string) (net.Conn, error) {
		if err := turns.Wait(ctx); err != nil {
			return nil, err
		}
		return (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", address)
	}
	for i, pair := range a.pairs {
		client, err := sdk.Dial(sdk.Config{Servers: a.servers, TLS: pair.PeerTLS(pki.IsServer, "h2"), Dialer: dial, UserAgent: "muster-agent", FirstConnectTimeout: -1})
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = client.Close() })
		a.poll(ctx, client, pair)
		for _, request := range watches(name(i)) {
			a.keep(ctx, func(listed func(bool)) error { return a.drain(ctx, client, i, request, listed) })
		}
		a.keep(ctx, func(listed func(bool)) error { return runOwnPods(ctx, client, name(i), listed) })
	}
	return nil
}

// poll polls for the cluster's keys and servers, as muster agent does.
func (a *Agents) poll(ctx context.Context, client *sdk.Client, pair *pki.KeyPair) {
	const serversInterval = 30 * time.Second
	a.running.Go(func() {
		_ = join.KeepKeys(ctx, slog.New(slog.DiscardHandler), join.Holder{KeyPair: pair}, rotationv1.NewRotationServiceClient(client.Conn()))
	})
	a.running.Go(func() {
		for delay := rand.N(serversInterval); wait.Sleep(ctx, delay); delay = serversInterval {
			attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
			_, _ = clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(attempt, &clusterv1.ListMembersRequest{})
			cancel()
		}
	})
}

// Stop stops all agents.
func (a *Agents) Stop() {
	a.stop()
	a.running.Wait()
}

// Synced returns an error unless every agent has listed all objects, and has received a change after a time.
// The zero time requires no change.
func (a *Agents) Synced(after time.Time) error {
	stale := 0
	for i := range a.changed {
		if time.Unix(0, a.changed[i].Load()).Before(after) {
			stale++
		}
	}
	listing := a.listing.Load()
	if listing == 0 && stale == 0 {
		a.failure.Store(nil)
		return nil
	}
	err := fmt.Errorf("%d watches are listing, and %d agents receive no changes", listing, stale)
	if last := a.failure.Load(); last != nil {
		err = errors.Join(err, fmt.Errorf("the last error of an agent: %w", *last))
	}
	return err
}

// keep runs and restarts a watch in the background. The watch reports whether it has all existing objects.
func (a *Agents) keep(ctx context.Context, watch func(listed func(bool)) error) {
	was := true
	listed := func(now bool) {
		if now && !was {
			a.listing.Add(-1)
		} else if was && !now {
			a.listing.Add(1)
		}
		was = now
	}
	listed(false)
	a.running.Go(func() {
		for err := watch(listed); wait.Sleep(ctx, wait.Jitter(time.Second)); err = watch(listed) {
			a.Errors.Add(1)
			a.failure.Store(new(err))
		}
	})
}

// drain discards the events of a watch of node i, and records in request where to resume.
func (a *Agents) drain(ctx context.Context, client *sdk.Client, i int, request *apiv1.WatchRequest, listed func(bool)) error {
	request.SendInitialEvents = request.ResourceVersion == ""
	stream, err := apiv1.NewObjectServiceClient(client.Conn()).Watch(ctx, request, grpc.ForceCodecV2(skimmer{watchCodec, request}))
	for err == nil {
		var response *apiv1.WatchResponse
		response, err = stream.Recv()
		for _, e := range response.GetEvents() {
			if e.GetInitialEventsEnd() || request.ResourceVersion != "" {
				request.ResourceVersion = strings.Clone(e.GetResourceVersion())
				listed(true)
				if e.GetObject() != nil {
					a.changed[i].Store(time.Now().UnixNano())
					a.recordLag(request.ResourceVersion)
				}
			}
		}
	}
	if code := status.Code(err); code != codes.Unavailable && code != codes.ResourceExhausted {
		request.ResourceVersion = ""
		listed(false)
	}
	return err
}

func (a *Agents) recordLag(resourceVersion string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.received[resourceVersion].IsZero() {
		a.received[resourceVersion] = time.Now()
	}
	a.lags = append(a.lags, time.Since(a.received[resourceVersion]))
}

// Lags returns the delay of each delivery of a change, relative to its first delivery. It does not cover pods.
func (a *Agents) Lags() []time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.lags)
}

func runOwnPods(ctx context.Context, client *sdk.Client, node string, listed func(bool)) error {
	defer listed(false)
	for e, err := range sdk.Watch[*corev1.Pod](ctx, client, sdk.WatchOptions{FieldSelector: "spec.nodeName=" + node, SendInitialEvents: true}).All() {
		if e.InitialEventsEnd {
			listed(true)
		}
		if (e.Type == sdk.Added || e.Type == sdk.Modified) && pending(e.Object) {
			err = runPod(ctx, client, e.Object)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
