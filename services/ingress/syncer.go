package ingress

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// retryInterval is how soon a denied watch or a failed port is retried. Permissions may be restored, and a
// proxy that exited instead would take its virtual hosts down.
const retryInterval = time.Second

// DataPlane is implemented by *proxy.Proxy. No method is called concurrently with itself.
type DataPlane interface {
	SetShard(name string, p *ingressconfig.Shard) error
	SetPorts(frontend string, ports map[proxy.Port]uint16) error
	SetEndpoints(namespace, service string, byPortName map[string][]netip.AddrPort, traits map[netip.AddrPort]upstream.Traits)
	SetDefaultCertificate(c *ingressconfig.Certificate) error
}

// Syncer watches the cluster and configures a DataPlane.
type Syncer struct {
	plane    DataPlane
	log      *slog.Logger
	shards   *informer.Informer[*corev1.Secret]
	services *informer.Informer[*corev1.Service]
	slices   *informer.Informer[*discoveryv1.EndpointSlice]
	// certificate watches only the default certificate.
	certificate *informer.Informer[*corev1.Secret]
	unserved    *prometheus.GaugeVec

	opening sync.Mutex
	// unopened holds the ports of each frontend for which some port could not be opened.
	unopened map[string]map[proxy.Port]uint16
}

// NewSyncer creates a Syncer. Run starts it.
func NewSyncer(client *sdk.Client, plane DataPlane, registry prometheus.Registerer, log *slog.Logger) *Syncer {
	f := &Syncer{
		plane: plane, log: log, unopened: map[string]map[proxy.Port]uint16{},
		shards:      informer.New[*corev1.Secret](client, informer.Options{Namespace: ingressconfig.Namespace, FieldSelector: "type=" + string(ingressconfig.SecretType), Logger: log}),
		services:    informer.New[*corev1.Service](client, informer.Options{Namespace: ingressconfig.Namespace, LabelSelector: ingressconfig.FrontendLabel, Logger: log}),
		slices:      informer.New[*discoveryv1.EndpointSlice](client, informer.Options{LabelSelector: discoveryv1.LabelServiceName, Logger: log}),
		certificate: informer.New[*corev1.Secret](client, informer.Options{Namespace: ingressconfig.Namespace, FieldSelector: "metadata.name=" + ingressconfig.DefaultCertificate, Logger: log}),
		unserved: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "muster_ingress_unserved", Help: "1 for each configuration Secret or Service that this proxy cannot apply; the proxy's log has the cause.",
		}, []string{"kind", "name"}),
	}
	registry.MustRegister(f.unserved)
	// A shard is applied before it is cached, so that only the data plane keeps it in memory.
	f.shards.Trim(func(s *corev1.Secret) {
		f.setShard(s)
		*s = corev1.Secret{ObjectMeta: identity(&s.ObjectMeta)}
	})
	f.shards.OnChange(func(old, now *corev1.Secret) {
		if now == nil {
			f.report("Secret", old.Name, plane.SetShard(old.Name, nil))
		}
	})
	f.certificate.OnChange(f.setDefaultCertificate)
	f.slices.Trim(trim)
	f.slices.AddIndex(byService, func(s *discoveryv1.EndpointSlice) []string { return []string{serviceOf(s).String()} })
	f.slices.OnChange(f.setEndpoints)
	return f
}

// Run watches the cluster until ctx ends. It opens the ports only after routes and endpoints are loaded, and
// then calls loaded.
func (f *Syncer) Run(ctx context.Context, loaded func()) {
	var watching sync.WaitGroup
	defer watching.Wait()
	for _, run := range []func(context.Context) error{f.shards.Run, f.services.Run, f.slices.Run, f.certificate.Run} {
		watching.Go(func() { f.runWithRetry(ctx, run) })
	}
	if f.shards.WaitSynced(ctx) != nil || f.slices.WaitSynced(ctx) != nil || f.services.WaitSynced(ctx) != nil || f.certificate.WaitSynced(ctx) != nil {
		return
	}
	f.services.OnChange(f.setPorts)
	f.log.Info("serving", "shards", f.shards.Len(), "frontends", f.services.Len())
	loaded()
	for wait.Sleep(ctx, retryInterval) {
		f.reopen()
	}
}

func (f *Syncer) runWithRetry(ctx context.Context, run func(context.Context) error) {
	backoff := wait.Backoff{Initial: retryInterval, Max: 30 * retryInterval}
	for {
		if err := run(ctx); err != nil {
			f.log.Error("ingress configuration watch failed, retrying", "error", err)
		}
		if !wait.Sleep(ctx, backoff.Next()) {
			return
		}
	}
}

// setShard does not keep the previous version of a shard that it cannot read, because that version could
// allow a client who is now denied.
func (f *Syncer) setShard(s *corev1.Secret) {
	shard, err := ingressconfig.Read(s)
	if err == nil {
		err = f.trySetShard(s.Name, shard)
	}
	if shard == nil || errors.As(err, new(*panics.Error)) {
		err = errors.Join(err, f.trySetShard(s.Name, ingressconfig.Closed(s)))
	}
	f.report("Secret", s.Name, err)
}

// trySetShard recovers from a panic. All proxies load the same shards at every start, so one tenant's shard
// could otherwise crash them all permanently.
func (f *Syncer) trySetShard(name string, shard *ingressconfig.Shard) (err error) {
	defer panics.Recover(f.log, "loading a configuration shard", &err)
	return f.plane.SetShard(name, shard)
}

func (f *Syncer) setDefaultCertificate(_, now *corev1.Secret) {
	var c *ingressconfig.Certificate
	if now != nil {
		c = &ingressconfig.Certificate{Chain: string(now.Data[corev1.TLSCertKey]), Key: string(now.Data[corev1.TLSPrivateKeyKey])}
	}
	f.report("Secret", ingressconfig.DefaultCertificate, f.plane.SetDefaultCertificate(c))
}

func (f *Syncer) setPorts(old, now *corev1.Service) {
	f.opening.Lock()
	defer f.opening.Unlock()
	if now == nil {
		delete(f.unopened, old.Name)
		f.report("Service", old.Name, f.plane.SetPorts(old.Name, nil))
		return
	}
	ports := map[proxy.Port]uint16{}
	for _, p := range now.Spec.Ports {
		if p.TargetPort.IntVal != 0 {
			ports[proxy.Port{Number: uint16(p.Port), UDP: p.Protocol == corev1.ProtocolUDP}] = uint16(p.TargetPort.IntVal)
		}
	}
	err := f.plane.SetPorts(now.Name, ports)
	delete(f.unopened, now.Name)
	if err != nil {
		f.unopened[now.Name] = ports
	}
	f.report("Service", now.Name, err)
}

// reopen retries the ports that could not be opened, for example for lack of file descriptors.
func (f *Syncer) reopen() {
	f.opening.Lock()
	defer f.opening.Unlock()
	for frontend, ports := range f.unopened {
		if f.plane.SetPorts(frontend, ports) == nil {
			delete(f.unopened, frontend)
			f.report("Service", frontend, nil)
			f.log.Info("all frontend ports are now open", "frontend", frontend)
		}
	}
}

func (f *Syncer) setEndpoints(old, now *discoveryv1.EndpointSlice) {
	if old != nil && now != nil && serviceOf(old) == serviceOf(now) {
		old = nil
	}
	for _, s := range []*discoveryv1.EndpointSlice{old, now} {
		if s != nil {
			service := serviceOf(s)
			byPortName, traits := endpointsOf(f.slices.ByIndex(byService, service.String()))
			f.plane.SetEndpoints(service.Namespace, service.Name, byPortName, traits)
		}
	}
}

func (f *Syncer) report(kind, name string, err error) {
	if err == nil {
		f.unserved.DeleteLabelValues(kind, name)
		return
	}
	f.unserved.WithLabelValues(kind, name).Set(1)
	f.log.Error("proxy configuration could not be fully applied", "kind", kind, "name", name, "error", err)
}
