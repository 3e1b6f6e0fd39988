// Package acme obtains and renews certificates for Ingresses and Gateways from Let's Encrypt or another ACME
// server.
//
// Two controllers observe the same state. "acme-order" has a key for each certificate and talks to issuers.
// That is slow, so its few workers also limit the number of concurrent orders. "acme" has a key for each
// requesting object, and reports problems as events.
package acme

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

// Config holds the dependencies of the controllers.
type Config struct {
	Client     *sdk.Client
	Caches     *controller.Caches
	Recorder   *events.Recorder
	Reporter   *warnings.Reporter
	Secrets    *configstore.Secrets
	Requesters *Requesters
	// Owner returns the namespace whose Ingresses serve a host, possibly through a wildcard, or "".
	Owner func(host string) string
	// API calls the REST port of an API server as the controller manager.
	API http.RoundTripper
	// Metrics registers the certificate expiry metric. It may be nil.
	Metrics prometheus.Registerer
	Logger  *slog.Logger
}

// observer is the state that both controllers share.
type observer struct {
	Config
	frontends *configstore.Frontends
	prober    *prober
	records   *informer.Informer[*corev1.Secret]
}

// New creates the controllers. Call it before the caches run.
func New(cfg Config) []controller.Controller {
	o := &observer{Config: cfg, frontends: configstore.NewFrontends(cfg.Caches), prober: newProber(cfg.API, cfg.Caches)}
	o.records = controller.SelectedCache[*corev1.Secret](cfg.Caches, stateSecrets())
	o.records.AddIndex(byRequester, requestingNamespace)
	ends := newExpiries()
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(ends)
	}
	return []controller.Controller{
		&reporter{observer: o, findings: cfg.Reporter.Source(warnings.NoFinder)},
		&orderer{observer: o, store: configstore.NewStore(cfg.Client, cfg.Caches, "acme"), expiries: ends, counting: make(chan struct{}, 1)},
	}
}

// inputs returns a controller's inputs, given its keys for a requester and for a certificate.
func (o *observer) inputs(ofRequester func(*request.Requester) []controller.Request, ofCertificate func(controller.Request) []controller.Request) []controller.Input {
	return slices.Concat(
		o.Requesters.inputs(ofRequester),
		o.frontends.Inputs(func(frontend string) []controller.Request {
			return o.Requesters.where(func(a *request.Requester) bool { return a.Frontend == frontend }, ofRequester)
		}),
		[]controller.Input{
			o.Secrets.Input(func(namespace, name string) []controller.Request {
				if namespace == issuer.Namespace && strings.HasPrefix(name, issuer.Prefix) {
					return o.Requesters.where(anyRequester, ofRequester)
				}
				if key := (controller.Request{Namespace: namespace, Name: name}); len(o.Requesters.of(key)) > 0 {
					return ofCertificate(key)
				}
				return nil
			}),
			controller.ForSelected(stateSecrets(), func(s *corev1.Secret) []controller.Request {
				if key, ok := recorded(s); ok {
					return ofCertificate(key)
				}
				return nil
			}),
		})
}

// certificate is the observed state of one certificate.
type certificate struct {
	key controller.Request // of its Secret
	// requested is nil if no object requests the certificate. Only the record is then known.
	requested *request.Certificate
	record    schedule.Record
	recorded  bool
	// rejected is why nothing happens until a user changes something. Only current is then known.
	rejected error
	// skipped explains the requested hosts that the issuer does not serve. The other hosts get the certificate.
	skipped map[string]error
	// foreign is set if Muster does not manage the Secret.
	foreign bool
	issuer  *issuer.Issuer
	want    schedule.Want
	current schedule.Current
	plan    schedule.Plan
}

// errNamespaceLimit can clear without any change to the certificate. The limit counts records, which outlive
// their objects, so deleting and recreating objects does not get around it.
var errNamespaceLimit = errors.New("the namespace has reached its certificate limit")

// errAllSkipped needs no event, because each host has one.
var errAllSkipped = errors.New("the issuer serves none of the hosts")

// skipHosts removes the hosts that the issuer does not serve from the request.
func (c *certificate) skipHosts() error {
	c.skipped = map[string]error{}
	for host := range c.requested.Frontends {
		if err := c.issuer.CheckHost(c.key.Namespace, host); err != nil {
			c.skipped[host] = err
			delete(c.requested.Frontends, host)
		}
	}
	if len(c.requested.Frontends) == 0 {
		return errAllSkipped
	}
	return nil
}

// overLimit reports whether the namespace has too many other records. The certificate's own record may have
// appeared since it was looked up.
func (c *certificate) overLimit(records []*corev1.Secret) bool {
	others := 0
	for _, s := range records {
		if key, ok := recorded(s); ok && key.Namespace == c.key.Namespace && key != c.key {
			others++
		}
	}
	return others >= c.issuer.PerNamespace
}

// reader returns a Secret, or nil if it does not exist.
type reader func(ctx context.Context, namespace, name string) (*corev1.Secret, error)

func (o *observer) observe(ctx context.Context, key controller.Request, read reader) (*certificate, error) {
	record, err := read(ctx, issuer.Namespace, recordName(key))
	if err != nil {
		return nil, err
	}
	c := &certificate{key: key, requested: request.Merge(key.Name, o.Requesters.of(key)), record: readRecord(record), recorded: record != nil}
	if c.requested == nil {
		return c, nil
	}
	described, err := read(ctx, issuer.Namespace, issuer.Prefix+c.requested.Issuer)
	if err != nil {
		return nil, err
	}
	secret, err := read(ctx, key.Namespace, key.Name)
	if err != nil {
		return nil, err
	}
	c.current, c.rejected = current(secret)
	c.foreign = errors.Is(c.rejected, errForeign)
	if c.rejected != nil {
		return c, nil
	}
	c.issuer, c.rejected = issuer.For(key.Namespace, c.requested.Issuer, described)
	if c.rejected != nil {
		return c, nil
	}
	c.rejected = c.skipHosts()
	if c.rejected != nil {
		return c, nil
	}
	if !c.recorded && c.overLimit(o.records.ByIndex(byRequester, key.Namespace)) {
		c.rejected = fmt.Errorf("%w of %d: put several hosts into one Secret, or ask an administrator to raise certificates-per-namespace in Secret %s/%s",
			errNamespaceLimit, c.issuer.PerNamespace, issuer.Namespace, issuer.Prefix+c.issuer.Name)
		return c, nil
	}
	c.want = schedule.Want{
		Issuer: c.issuer.Name, Server: digest(c.issuer.Directory, c.issuer.KeyID), Hosts: c.requested.Hosts(),
		Version: digest(c.issuer.Version, c.requested.Retry),
	}
	c.record = c.record.For(c.want)
	c.plan = schedule.Decide(time.Now(), c.want, c.current, c.record)
	return c, nil
}
