package acme

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
)

// attempt is one attempt to obtain a certificate.
type attempt struct {
	*orderer
	*certificate
	solvers map[string]string
	session *issuer.Session
}

// run orders a certificate and stores it. The order and its key are recorded as soon as they exist, so an
// issued certificate can still be fetched after an interruption.
func (a *attempt) run(ctx context.Context) (*x509.Certificate, error) {
	login, err := account(ctx, a.Client, a.issuer, a.scope())
	if err != nil {
		return nil, err
	}
	if err := a.session.Login(ctx, login); errors.Is(err, issuer.ErrClosed) {
		return nil, fmt.Errorf("%w: to register a new account, an administrator must delete Secret %s/%s", err, issuer.Namespace, accountName(a.issuer, a.scope()))
	} else if err != nil {
		return nil, err
	}
	order, private, err := a.prepare(ctx)
	if err != nil {
		return nil, err
	}
	chain, err := a.session.Obtain(ctx, order)
	if err != nil {
		a.record = a.record.Stalled(time.Now())
		return nil, err
	}
	leaf, err := leafOf(chain, private, a.want.Hosts)
	if err != nil {
		a.record.Attempt.Order = "" // Fetching it again would not help.
		return nil, err
	}
	// A user may have written the Secret in the meantime.
	secret, err := a.latest(ctx, a.key.Namespace, a.key.Name)
	if err != nil {
		return nil, err
	}
	if _, err := current(secret); err != nil {
		return nil, err
	}
	return leaf, a.persist(ctx, a.certificate, a.record.Succeeded(time.Now(), leaf), fillOp(a.key, secret, a.issuer.Name, chain, private))
}

// scope separates accounts at one issuer. An issuer caches an account's authorizations for weeks, and then
// issues without a challenge, so authorizations obtained through a Gateway must stay in its namespace.
// Ingresses can share an account, because each of their hosts has an owner. An external account binding may
// allow only one account. A DNS-01 issuer never shares its account, because the users of another issuer would
// get certificates outside their zones.
func (a *attempt) scope() string {
	if a.issuer.DNS != nil {
		return "dns-01/" + a.issuer.Name
	}
	for _, solver := range a.solvers {
		if solver != ingressconfig.IngressFrontend && a.issuer.KeyID == "" {
			return a.key.Namespace
		}
	}
	return ""
}

// prepare returns the order and its key in PEM, resuming the last attempt's order if there is one.
func (a *attempt) prepare(ctx context.Context) (order issuer.Order, private []byte, err error) {
	order = issuer.Order{Hosts: a.want.Hosts, URL: a.record.Attempt.Order}
	private = []byte(a.record.Attempt.Key)
	if order.URL == "" {
		if private, err = pki.NewKey(); err != nil {
			return order, nil, err
		}
	}
	if order.Key, err = parseKey(private); err != nil {
		a.record.Attempt.Order = ""
		return order, nil, fmt.Errorf("read the record of the last attempt: %w", err)
	}
	wanted := func(host string) bool { return a.requested.Frontends[host] != nil }
	if a.current.Issuer == a.want.Issuer && slices.ContainsFunc(a.current.Leaf.DNSNames, wanted) {
		order.Replaces = a.current.Leaf
	}
	order.Placed = func(url string) error {
		return a.persist(ctx, a.certificate, a.record.Placed(time.Now(), url, string(private)))
	}
	order.Serve = func(challenges []ingressconfig.Challenge) error {
		if a.issuer.DNS != nil {
			return a.publish(ctx, challenges)
		}
		return a.serve(ctx, challenges)
	}
	return order, private, nil
}

// serve publishes the challenges on the solver frontends of their hosts.
func (a *attempt) serve(ctx context.Context, challenges []ingressconfig.Challenge) error {
	shards := map[string]*ingressconfig.Shard{}
	for _, c := range challenges {
		for _, frontend := range a.requested.Frontends[c.Host] {
			solver := a.solvers[frontend]
			if shards[solver] == nil {
				shards[solver] = &ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: solver}}
			}
			if p := shards[solver]; !slices.Contains(p.Challenges, c) {
				p.Challenges = append(p.Challenges, c)
			}
		}
	}
	// Set compares with a cache, so calling it again corrects what a stale cache missed.
	publish := func() error { return a.store.Set(ctx, a.key, shards) }
	for solver, p := range shards {
		if err := a.prober.await(ctx, solver, p.Challenges[0], publish); err != nil {
			return err
		}
	}
	return nil
}
