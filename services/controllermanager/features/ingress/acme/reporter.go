package acme

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/publicname"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

const (
	// resyncInterval catches changes that trigger no reconcile, such as a host's owner.
	resyncInterval = 30 * time.Minute
	// maxNotices limits the events for one object.
	maxNotices = 10

	// gracePeriod is how long a new object may wait for an address and a proxy before it gets an event.
	gracePeriod = time.Minute

	reasonRefused = "CertificateRefused"
	reasonWaiting = "CertificateWaiting"
	reasonFailed  = "CertificateFailed"
	reasonCleanup = "DNSCleanupFailed"
)

// reporter is the controller that reports why objects have no certificate. Its key names are Kind/name.
type reporter struct {
	*observer
	findings *warnings.Source
}

// notice is a problem to report. A reason without text stands for an order that is still in progress.
type notice struct{ reason, text string }

// early returns how much longer the notice is expected for a new object, and needs no event.
func (n notice) early(object request.Object) time.Duration {
	if n.reason != reasonWaiting {
		return 0
	}
	return gracePeriod - time.Since(object.GetCreationTimestamp().Time)
}

// Name implements controller.Controller.
func (r *reporter) Name() string { return "acme" }

// Inputs implements controller.Controller.
func (r *reporter) Inputs() []controller.Input {
	ofCertificate := func(key controller.Request) (keys []controller.Request) {
		for _, a := range r.Requesters.of(key) {
			keys = append(keys, keyOf(a.Kind, a.Object))
		}
		return keys
	}
	return r.inputs(func(a *request.Requester) []controller.Request { return []controller.Request{keyOf(a.Kind, a.Object)} }, ofCertificate)
}

// Outputs implements controller.Controller.
func (r *reporter) Outputs() []string { return nil }

// Reconcile implements controller.Controller.
func (r *reporter) Reconcile(ctx context.Context, key controller.Request) (controller.Result, error) {
	a := r.Requesters.get(key)
	if a == nil {
		r.findings.Report(key, nil)
		return controller.Result{}, nil
	}
	var findings []warnings.Finding
	for _, text := range a.Rejections {
		findings = append(findings, newFinding(a.Object, reasonRefused, text))
	}
	var undecided []string
	requeue := resyncInterval
	for _, secret := range secretsOf(a) {
		c, err := r.observe(ctx, secret, r.cached)
		if err != nil {
			return controller.Result{}, err
		}
		if !c.recorded && (c.rejected == nil || errors.Is(c.rejected, errNamespaceLimit)) {
			requeue = min(requeue, recheckInterval) // Other certificates may reach the namespace's limit, or free it.
		}
		findings = append(findings, skippedHosts(c, a)...)
		n := r.obstacle(c, a)
		if problem := c.record.Cleanup.Problem; problem != "" && n == (notice{}) {
			n = notice{reasonCleanup, "a challenge record is still in DNS, and Muster retries its removal for a day: " + problem}
		}
		if n.reason == reasonWaiting || n == (notice{reason: reasonFailed}) {
			undecided = []string{reasonFailed} // A failure is not resolved just because the next attempt starts.
		}
		if wait := n.early(a.Object); wait > 0 {
			requeue = min(requeue, wait)
		} else if n.text != "" {
			findings = append(findings, newFinding(a.Object, n.reason, "Secret "+secret.Name+": "+n.text))
		}
	}
	r.findings.Report(key, findings[:min(len(findings), maxNotices)], undecided...)
	return controller.Result{RequeueAfter: requeue}, nil
}

// newFinding returns the warning or note for a reason. Its cause names no Secret, which is how cause.IsFailedOrder
// recognizes it.
func newFinding(object request.Object, reason, message string) warnings.Finding {
	f := warnings.Finding{Object: object, Reason: reason, Message: message}
	switch reason {
	case reasonRefused, reasonFailed:
		f.Cause = warning.CertificateFailed("")
	case reasonWaiting:
		f.Note = true
	}
	return f
}

// skippedHosts reports the hosts of an object that a certificate's issuer does not serve.
func skippedHosts(c *certificate, a *request.Requester) (findings []warnings.Finding) {
	for _, host := range slices.Sorted(maps.Keys(c.skipped)) {
		if a.Kind == "Ingress" && errors.Is(c.skipped[host], issuer.ErrPrivateName) && publicname.ExpectsDefault(a.Object, host) {
			continue // The controller that serves the Ingress says which certificate the host has.
		}
		if slices.ContainsFunc(a.Entries, func(e request.Entry) bool { return e.Secret == c.key.Name && slices.Contains(e.Hosts, host) }) {
			text := fmt.Sprintf("Secret %s: %q gets no certificate: %v", c.key.Name, host, c.skipped[host])
			findings = append(findings, newFinding(a.Object, reasonRefused, text))
		}
	}
	return findings
}

// cached reads each Secret from the cache that signals its changes, because another cache may lag.
func (r *reporter) cached(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	if record, ok := r.records.Get(namespace, name); ok {
		return record, nil
	}
	return r.Secrets.Get(ctx, namespace, name)
}

// obstacle returns why an object does not get a certificate, or the zero value.
func (r *reporter) obstacle(c *certificate, a *request.Requester) notice {
	switch {
	case c.requested == nil:
		return notice{}
	case c.requested.Rejections[a.Object] != "":
		return notice{reasonRefused, c.requested.Rejections[a.Object]}
	case errors.Is(c.rejected, errAllSkipped):
		return notice{}
	case c.rejected != nil:
		return notice{reasonRefused, c.rejected.Error()}
	case c.plan.Step == schedule.Wait || c.plan.Step == schedule.QueryRenewal:
		return notice{}
	}
	if _, err := r.solvers(c); errors.As(err, new(errPending)) {
		return notice{reasonWaiting, err.Error()}
	} else if err != nil {
		return notice{reasonRefused, err.Error()}
	}
	return failure(c, time.Now())
}

// failure describes the last failed attempt and the time of the next.
func failure(c *certificate, now time.Time) notice {
	text, limited := c.record.Attempt.Problem, now.Before(c.record.Limited)
	if limited {
		text = c.record.Limit
	}
	if text == "" {
		return notice{reason: reasonFailed}
	}
	if c.plan.Step == schedule.BackOff {
		text += " The next attempt is at " + instant.Format(c.plan.Until.UTC())
		if !limited {
			text += ", or when the annotation " + request.RetryKey + " changes"
		}
		text += "."
	}
	if c.current.Leaf != nil {
		text += fmt.Sprintf(" The current certificate expires at %s.", instant.Format(c.current.Leaf.NotAfter.UTC()))
	}
	return notice{reasonFailed, text}
}
