package acme

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

const (
	// orderTimeout and renewalInfoTimeout limit how long one certificate occupies a worker.
	orderTimeout       = 3 * time.Minute
	renewalInfoTimeout = 30 * time.Second
	// recheckInterval is how often to check whether port 80 or a host has become free.
	recheckInterval = time.Minute
	// maxRequeueAfter limits the delay after a suspend or a clock change, which timers do not notice.
	maxRequeueAfter = time.Hour
)

// orderer is the controller that orders certificates. Its keys are their Secrets.
type orderer struct {
	*observer
	store        *configstore.Store
	orderLimiter orderLimiter
	expiries     expiries
	// counting is held from counting a namespace's records until the new record is created.
	counting chan struct{}
}

// Name implements controller.Controller.
func (o *orderer) Name() string { return "acme-order" }

// Inputs implements controller.Controller.
func (o *orderer) Inputs() []controller.Input {
	self := func(key controller.Request) []controller.Request { return []controller.Request{key} }
	return slices.Concat(o.inputs(secretsOf, self), o.store.Inputs(),
		[]controller.Input{controller.News("turns", o.orderLimiter.subscribe), controller.News("expiries", o.expiries.subscribe)})
}

// Outputs implements controller.Controller.
func (o *orderer) Outputs() []string { return o.store.Outputs() }

// Reconcile implements controller.Controller. Its own writes trigger the next call.
func (o *orderer) Reconcile(ctx context.Context, key controller.Request) (controller.Result, error) {
	defer o.orderLimiter.next()
	if !o.Requesters.complete() {
		return controller.Result{RequeueAfter: time.Second}, nil
	}
	c, err := o.observe(ctx, key, o.latest)
	if err != nil {
		return controller.Result{}, err
	}
	o.expiries.update(c)
	if o.cleanupDue(c) {
		return controller.Result{}, o.cleanUp(ctx, c)
	}
	if c.plan.Step == schedule.QueryRenewal || c.plan.Step == schedule.Order {
		end := o.orderLimiter.takeCertificate(c.issuer, c.want.Hosts, key)
		if end == nil {
			return controller.Result{}, nil
		}
		defer end()
	}
	until, err := o.act(ctx, c)
	if errors.Is(err, errNamespaceLimit) {
		until, err = time.Now().Add(recheckInterval), nil
	}
	if ctx.Err() != nil {
		return controller.Result{}, ctx.Err() // The next leader needs the challenges.
	}
	if next := c.record.Cleanup.Next; !next.IsZero() && (until.IsZero() || next.Before(until)) {
		until = next
	}
	var result controller.Result
	if !until.IsZero() {
		result.RequeueAfter = min(max(time.Until(until), time.Millisecond), maxRequeueAfter)
	}
	return result, errors.Join(err, o.store.Set(ctx, key, nil))
}

// latest bypasses the caches, because a stale read would order a certificate twice.
func (o *orderer) latest(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	s, err := sdk.Get[*corev1.Secret](ctx, o.Client, namespace, name)
	if apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read secret %s/%s: %w", namespace, name, err)
	}
	return s, nil
}

// act takes the next step, or returns when the next step is due.
func (o *orderer) act(ctx context.Context, c *certificate) (until time.Time, err error) {
	switch {
	case c.requested == nil:
		return o.deleteRecord(ctx, c)
	case errors.Is(c.rejected, errNamespaceLimit):
		return time.Time{}, c.rejected
	case c.rejected != nil:
		return time.Time{}, nil
	case c.plan.Step == schedule.QueryRenewal:
		return time.Time{}, o.query(ctx, c)
	case c.plan.Step != schedule.Order:
		return c.plan.Until, nil
	}
	solvers, obstacle := o.solvers(c)
	if obstacle != nil {
		return time.Now().Add(recheckInterval), nil
	}
	// A terminating namespace may lose the Secret before the requesting object. A new certificate could not be
	// stored, and would count against the issuer's duplicate certificate limit.
	namespace, err := sdk.Get[*corev1.Namespace](ctx, o.Client, "", c.key.Namespace)
	if err != nil {
		return time.Time{}, fmt.Errorf("read namespace %s: %w", c.key.Namespace, err)
	} else if namespace.DeletionTimestamp != nil {
		return time.Time{}, nil
	}
	return time.Time{}, o.order(ctx, c, solvers)
}

// deleteRecord deletes the record of a certificate that is no longer requested. The certificate is kept.
func (o *orderer) deleteRecord(ctx context.Context, c *certificate) (until time.Time, err error) {
	until = c.record.Needed()
	if !c.recorded || time.Now().Before(until) {
		return until, nil
	}
	if len(c.record.Cleanup.Records) > 0 {
		return c.record.Cleanup.Next, nil
	}
	if err := sdk.Delete[*corev1.Secret](ctx, o.Client, issuer.Namespace, recordName(c.key), sdk.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return time.Time{}, fmt.Errorf("delete certificate record: %w", err)
	}
	return time.Time{}, nil
}

// persist stores a certificate's record in one transaction with other writes.
func (o *orderer) persist(ctx context.Context, c *certificate, r schedule.Record, with ...sdk.Operation) error {
	op, err := recordOp(c.key, r, c.recorded)
	if err == nil {
		_, err = o.Client.Transact(ctx, append(with, op)...)
	}
	if err != nil {
		return fmt.Errorf("write Secret: %w", err)
	}
	c.record, c.recorded = r, true
	return nil
}

// query fetches the issuer's suggested renewal time (ARI).
func (o *orderer) query(ctx context.Context, c *certificate) error {
	session := c.issuer.Open()
	defer session.Close()
	querying, cancel := context.WithTimeout(ctx, renewalInfoTimeout)
	defer cancel()
	// On failure the default renewal time applies, so the error needs no action.
	w, _ := session.Window(querying, c.current.Leaf)
	return o.persist(ctx, c, c.record.Advised(time.Now(), c.current.Leaf, w.Start, w.End, w.Again))
}

// begin records an attempt. The first attempt counts against the namespace's limit. The count bypasses the
// cache, which lacks the records of orders that have just started.
func (o *orderer) begin(ctx context.Context, c *certificate, r schedule.Record) error {
	if !c.recorded {
		o.counting <- struct{}{} // The holder also stops when ctx ends.
		defer func() { <-o.counting }()
		page, err := sdk.List[*corev1.Secret](ctx, o.Client, sdk.ListOptions{Namespace: stateSecrets().Namespace, FieldSelector: stateSecrets().FieldSelector})
		if err != nil {
			return fmt.Errorf("count the certificates of namespace %s: %w", c.key.Namespace, err)
		} else if c.overLimit(page.Items) {
			return errNamespaceLimit
		}
	}
	return o.persist(ctx, c, r)
}

// order makes one attempt. A failed attempt is stored in the record, and is not a controller error.
func (o *orderer) order(ctx context.Context, c *certificate, solvers map[string]string) error {
	r := c.record.Begun(time.Now(), c.want, c.current.Leaf)
	if err := o.begin(ctx, c, r); err != nil {
		return err
	}
	hosts := c.want.Hosts[0]
	if more := len(c.want.Hosts) - 1; more > 0 {
		hosts += fmt.Sprintf(" and %d more", more)
	}
	o.event(c, "OrderingCertificate", "ordering a certificate for %s from %s: %s", hosts, c.issuer.Name, c.plan.Why)
	a := &attempt{orderer: o, certificate: c, solvers: solvers, session: c.issuer.Open()}
	defer a.session.Close()
	began, timeout := time.Now(), orderTimeout
	if c.issuer.DNS != nil {
		timeout += c.issuer.DNS.MaxWait()
	}
	ordering, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	leaf, err := a.run(ordering)
	if ctx.Err() != nil {
		return ctx.Err() // The attempt was interrupted, and the next leader resumes it immediately.
	} else if err != nil {
		if c.issuer.DNS != nil { // The wait for propagation would otherwise use up the backoff.
			c.record.Attempt.Next = c.record.Attempt.Next.Add(time.Since(began))
		}
		return o.persist(ctx, c, c.record.Failed(c.issuer.Explain(err), a.session.Limited()))
	}
	o.event(c, "CertificateIssued", "%s issued a certificate for %s, valid until %s", c.issuer.Name, hosts, instant.Format(leaf.NotAfter.UTC()))
	return nil
}

func (o *orderer) event(c *certificate, reason, format string, args ...any) {
	for _, object := range c.requested.Objects {
		o.Recorder.EventAbout(object, corev1.EventTypeNormal, reason, "Secret %s: %s", c.key.Name, fmt.Sprintf(format, args...))
	}
}
