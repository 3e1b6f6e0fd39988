package acme

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/dns01"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
)

func dnsRecord(t schedule.TXT) dns01.Record {
	return dns01.Record{Zone: t.Zone, Name: t.Name, Value: t.Value}
}

// publish creates the TXT records of DNS-01 challenges, and waits until they have propagated. The records are
// stored first, so that any leader can remove them.
func (a *attempt) publish(ctx context.Context, challenges []ingressconfig.Challenge) error {
	if len(challenges) == 0 {
		return nil
	}
	provider := a.issuer.DNS
	var records []dns01.Record
	var entries []schedule.TXT
	for _, c := range challenges {
		r, err := provider.Locate(ctx, c.Host, c.Answer)
		if err != nil {
			return err
		}
		records = append(records, r)
		entries = append(entries, schedule.TXT{Issuer: a.issuer.Name, Zone: r.Zone, Name: r.Name, Value: r.Value, Created: time.Now()})
	}
	earlier := a.record.Cleanup.Records
	if err := a.persist(ctx, a.certificate, a.record.Publishing(entries)); err != nil {
		return err
	}
	// An earlier attempt may have created a record, and some providers reject duplicates.
	for _, t := range entries {
		if slices.ContainsFunc(earlier, t.Same) {
			if err := provider.Remove(ctx, dnsRecord(t)); err != nil {
				return err
			}
		}
	}
	for _, r := range records {
		if err := provider.Create(ctx, r); err != nil {
			return err
		}
	}
	return provider.Await(ctx, records)
}

// cleanupDue reports whether to remove TXT records now. An interrupted order keeps its records, because the
// issuer may be validating them.
func (o *orderer) cleanupDue(c *certificate) bool {
	if len(c.record.Cleanup.Records) == 0 || time.Now().Before(c.record.Cleanup.Next) {
		return false
	}
	if a := c.record.Attempt; c.plan.Step != schedule.Order || a.Order == "" || a.Problem != "" {
		return true
	}
	_, obstacle := o.solvers(c)
	return obstacle != nil
}

// cleanUp removes the TXT records of one issuer, which the certificate may no longer use.
func (o *orderer) cleanUp(ctx context.Context, c *certificate) error {
	name := c.record.Cleanup.Records[0].Issuer
	secret, err := o.latest(ctx, issuer.Namespace, issuer.Prefix+name)
	if err != nil {
		return err
	}
	i, invalid := issuer.Load(name, secret)
	if invalid == nil {
		end := o.orderLimiter.takeOrder(i, c.key) // An unresponsive provider must not occupy every worker.
		if end == nil {
			return nil
		}
		defer end()
	}
	removing, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	r := c.record
	for _, t := range c.record.Cleanup.Records {
		if t.Issuer != name {
			continue
		}
		err, final := invalid, t.Expired(time.Now())
		if err == nil && (i.DNS == nil || !i.DNS.Manages(dnsRecord(t))) {
			err, final = errors.New("the issuer no longer updates the record's zone"), true
		} else if err == nil {
			if err = i.DNS.Remove(removing, dnsRecord(t)); err != nil {
				err = errors.New(i.Explain(err))
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil && !final {
			r = r.RemovalFailed(time.Now(), t, err.Error())
			break
		} else if err != nil {
			o.Logger.Warn("ACME challenge record was not removed from DNS; delete the TXT record at your DNS provider",
				"issuer", name, "secret", c.key.Namespace+"/"+c.key.Name, "record", t.Name, "value", t.Value, "error", err)
		}
		r = r.Removed([]schedule.TXT{t})
	}
	return o.persist(ctx, c, r)
}
