package ingress_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/ingress"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// rig is a feed whose plane notes what it was told last, by the name of a shard, frontend or Service.
type rig struct {
	*testing.T
	cluster  *sdktest.Cluster
	client   *sdk.Client
	registry *prometheus.Registry
	loaded   atomic.Bool
	told     sync.Map
	// taken has no port be opened.
	taken atomic.Bool
}

func (r *rig) SetShard(name string, p *ingressconfig.Shard) error {
	if p == nil {
		r.told.Store(name, "none")
		return nil
	}
	told := p.Frontend.Name
	for _, vhost := range p.VirtualHosts {
		if vhost.Stream != nil {
			panic("a fault of the plane")
		}
		told += fmt.Sprint(" ", vhost.Host, " ", vhost.Routes[0].Status)
	}
	r.told.Store(name, told)
	return nil
}

func (r *rig) SetPorts(frontend string, ports map[proxy.Port]uint16) error {
	if r.taken.Load() {
		return errors.New("taken")
	}
	r.told.Store(frontend, fmt.Sprint(ports))
	return nil
}

func (r *rig) SetEndpoints(_, service string, byPortName map[string][]netip.AddrPort, traits map[netip.AddrPort]upstream.Traits) {
	r.told.Store(service+" traits", fmt.Sprint(traits))
	r.told.Store(service, fmt.Sprint(byPortName))
}

func (r *rig) SetDefaultCertificate(c *ingressconfig.Certificate) error {
	r.told.Store(ingressconfig.DefaultCertificate, fmt.Sprint(c))
	return nil
}

func inRig(t *testing.T, test func(r *rig)) {
	randtest.Bubble(t, func(t *testing.T) {
		r := &rig{T: t, cluster: sdktest.New(t), registry: prometheus.NewRegistry()}
		r.client = r.cluster.Client(t)
		test(r)
	})
}

func (r *rig) start() {
	var running sync.WaitGroup
	r.Cleanup(running.Wait)
	feed := ingress.NewSyncer(r.client, r, r.registry, slog.New(slog.DiscardHandler))
	running.Go(func() { feed.Run(r.Context(), func() { r.loaded.Store(true) }) })
}

func (r *rig) wants(name string, want any) {
	r.Helper()
	synctest.Wait()
	if got, _ := r.told.Load(name); got != want {
		r.Fatalf("%s is %v, want %v", name, got, want)
	}
}

// put creates an object or replaces it.
func put[T sdk.Object](r *rig, obj T) {
	r.Helper()
	if _, created := sdk.Create(r.Context(), r.client, obj); created != nil {
		if _, err := sdk.Update(r.Context(), r.client, obj); err != nil {
			r.Fatal(errors.Join(created, err))
		}
	}
}

func remove[T sdk.Object](r *rig, obj T) {
	r.Helper()
	if err := sdk.Delete[T](r.Context(), r.client, obj.GetNamespace(), obj.GetName(), sdk.DeleteOptions{}); err != nil {
		r.Fatal(err)
	}
}

func shard(text string) *corev1.Secret {
	return &corev1.Secret{Namespace: ingressconfig.Namespace, Name: "piece", Type: ingressconfig.SecretType, Data: map[string][]byte{"piece.json": []byte(text)}}
}

// slice has endpoints that are ready, or end in ~ (ending) or ! (not ready).
func slice(name, service string, endpoints ...string) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: service},
		Ports: []discoveryv1.EndpointPort{{Name: new("p"), Port: ptr.To[int32](80)}, {Name: new("numberless")}},
	}
	for _, e := range endpoints {
		address := strings.TrimRight(e, "~!")
		s.Endpoints = append(s.Endpoints, discoveryv1.Endpoint{Addresses: []string{address}, Conditions: discoveryv1.EndpointConditions{
			Ready: new(address == e), Serving: new(!strings.Contains(e, "!")), Terminating: new(strings.Contains(e, "~")),
		}})
	}
	return s
}

func TestEndpoints(t *testing.T) {
	inRig(t, func(r *rig) {
		r.start()
		for _, step := range []struct {
			slice *discoveryv1.EndpointSlice
			want  string
		}{
			{slice("six", "web", "2001:db8::1"), "map[p:[[2001:db8::1]:80]]"},
			{slice("a", "web", "10.0.0.2", "10.0.0.3!", "10.0.0.4~"), "map[p:[10.0.0.2:80]]"},
			{slice("b", "web", "10.0.0.2", "10.0.0.1", "a.example"), "map[p:[10.0.0.1:80 10.0.0.2:80]]"},
			{slice("b", "other", "10.0.0.1"), "map[p:[10.0.0.2:80]]"},
			{slice("a", "web", "10.0.0.2~", "10.0.0.4~!"), "map[p:[[2001:db8::1]:80]]"},
			{slice("six", "web", "2001:db8::1~"), "map[p:[10.0.0.2:80]]"},
		} {
			put(r, step.slice)
			r.wants("web", step.want)
		}
		remove(r, slice("a", ""))
		remove(r, slice("six", ""))
		r.wants("web", "map[]")
	})
}

func TestWithdrawnEndpointsRemainForPreviews(t *testing.T) {
	inRig(t, func(r *rig) {
		r.start()
		side := rollout.SliceSide{Revision: "web-2", New: true, Trial: "t"}
		s := slice("new", "web", "10.0.0.1", "10.0.0.2!", "10.0.0.3~")
		s.Endpoints[0].Conditions.Ready, s.Labels[podsleep.SliceLabel] = new(false), "true"
		side.Mark(&s.ObjectMeta)
		put(r, s)
		r.wants("web", "map[p:[10.0.0.1:80]]")
		traits := upstream.Traits{Side: side, MaySleep: true}
		r.wants("web traits", fmt.Sprintf("map[10.0.0.1:80:%v 10.0.0.3:80:%[1]v]", traits))

		// The annotation means nothing without the labels.
		s.Labels = slice("new", "web").Labels
		put(r, s)
		r.wants("web", "map[p:[10.0.0.3:80]]")
		r.wants("web traits", "map[]")
	})
}

func TestInvalidShardKeepsItsHostClosed(t *testing.T) {
	inRig(t, func(r *rig) {
		r.start()
		for _, step := range []struct {
			text, want string
			unserved   int
		}{
			{`{"front": {"name": "a"}, "sites": [{"host": "h", "routes": [{}]}]}`, "a h 0", 0},
			{`{"front": {"name": "a"}, "sites": [{"host": "h", "routes": [{"later": 1}]}]}`, "a h 503", 1},
			{`no JSON`, "", 1},
			{`{"front": {"name": "a"}, "sites": [{"host": "h", "stream": {}}]}`, "a h 503", 1},
			{`{"front": {"name": "b"}}`, "b", 0},
		} {
			put(r, shard(step.text))
			r.wants("piece", step.want)
			if families, err := r.registry.Gather(); err != nil || len(families) != step.unserved {
				r.Errorf("%s: metrics %v, %v", step.text, families, err)
			}
		}
		remove(r, shard(""))
		r.wants("piece", "none")
	})
}

func TestPortsOpenLastAndStayWithoutTheAPI(t *testing.T) {
	inRig(t, func(r *rig) {
		frontend := &corev1.Service{
			Namespace: ingressconfig.Namespace, Name: "front", Labels: map[string]string{ingressconfig.FrontendLabel: "front"},
			Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 53, TargetPort: intstr.FromInt32(20000)}, {Port: 53, Protocol: "UDP", TargetPort: intstr.FromInt32(20001)}}},
		}
		const ports = "map[{53 false}:20000 {53 true}:20001]"
		put(r, frontend)
		r.cluster.Unserve(sdk.TypeNameOf[*discoveryv1.EndpointSlice]())
		r.start()
		r.wants("front", nil)
		if r.loaded.Load() {
			r.Error("it is ready without endpoints")
		}
		r.cluster.Unserve()
		time.Sleep(time.Minute)
		r.wants("front", ports)
		if !r.loaded.Load() {
			r.Error("it is not ready")
		}
		// The server is away, and comes back without the proxy's rights.
		r.cluster.Stop("s1")
		time.Sleep(time.Minute)
		r.cluster.Fail(func(string, any) error { return status.Error(codes.PermissionDenied, "no") })
		r.cluster.Start("s1")
		time.Sleep(time.Minute)
		r.wants("front", ports)
		r.cluster.Fail(nil)
		remove(r, frontend)
		time.Sleep(time.Minute)
		r.wants("front", "map[]")
	})
}

func TestAPortThatCannotBeOpenedIsTriedAgain(t *testing.T) {
	inRig(t, func(r *rig) {
		r.taken.Store(true)
		r.start()
		put(r, &corev1.Service{
			Namespace: ingressconfig.Namespace, Name: "front", Labels: map[string]string{ingressconfig.FrontendLabel: "front"},
			Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(20000)}}},
		})
		time.Sleep(time.Minute)
		r.wants("front", nil)
		r.taken.Store(false)
		time.Sleep(2 * time.Second)
		r.wants("front", "map[{80 false}:20000]")
		if families, err := r.registry.Gather(); err != nil || len(families) > 0 {
			r.Errorf("metrics %v, %v", families, err)
		}
	})
}

func TestDefaultCertificateFollowsItsSecret(t *testing.T) {
	inRig(t, func(r *rig) {
		secret := func(name, chain string) *corev1.Secret {
			return &corev1.Secret{Namespace: ingressconfig.Namespace, Name: name, Data: map[string][]byte{"tls.crt": []byte(chain), "tls.key": []byte("key")}}
		}
		put(r, secret(ingressconfig.DefaultCertificate, "first"))
		r.start()
		put(r, secret("other", "other"))
		r.wants(ingressconfig.DefaultCertificate, "&{first key}")
		put(r, secret(ingressconfig.DefaultCertificate, "second"))
		r.wants(ingressconfig.DefaultCertificate, "&{second key}")
		remove(r, secret(ingressconfig.DefaultCertificate, ""))
		r.wants(ingressconfig.DefaultCertificate, "<nil>")
	})
}
