package schedule

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// The backoff after a failure doubles from initialBackoff to maxBackoff. That gives five attempts in the
	// first hour, which is the failed validation limit of Let's Encrypt.
	initialBackoff = 2 * time.Minute
	maxBackoff     = 12 * time.Hour
	// urgentBackoff is what the backoff shrinks to as the current certificate nears expiry.
	urgentBackoff = 15 * time.Minute

	// At most burst certificates a day are ordered for the same hosts, so that repeated deletion of a Secret
	// does not use up the weekly rate limit in a minute.
	burst = 3
	day   = 24 * time.Hour

	// defaultRenewalInfoInterval is how often renewal information is queried, unless the issuer sets an interval.
	defaultRenewalInfoInterval = 6 * time.Hour
)

// Record is the state of one certificate that survives restarts and leader changes. Its methods return a
// modified copy.
type Record struct {
	// Names is a hash of the issuer and the hosts that the other fields apply to.
	Names string `json:"names"`
	// Limited is the time before which no order may be placed, whatever the user does. Limit is the reason.
	Limited time.Time   `json:"limited,omitzero"`
	Limit   string      `json:"limit,omitempty"`
	Issued  []time.Time `json:"issued,omitempty"`
	Attempt Attempt     `json:"attempt,omitzero"`
	Advice  Advice      `json:"advice,omitzero"`
	Cleanup Cleanup     `json:"cleanup,omitzero"`
}

// Attempt is the latest attempt that has not succeeded.
type Attempt struct {
	// Version is the Want's Version.
	Version string `json:"version"`
	Number  int    `json:"number"`
	// Next is the earliest start of the next attempt.
	Next time.Time `json:"next"`
	// Problem is why the attempt failed. It is empty if the attempt is running or was interrupted.
	Problem string `json:"problem,omitempty"`
	// Order is the order's URL, and Key the certificate's private key in PEM.
	Order string `json:"order,omitempty"`
	Key   string `json:"key,omitempty"`
	// Since is when the order was placed.
	Since time.Time `json:"since,omitzero"`
}

// Advice is the issuer's renewal information for the certificate with a serial number.
type Advice struct {
	Serial string    `json:"serial"`
	Renew  time.Time `json:"renew,omitzero"`
	Again  time.Time `json:"again"`
}

// For drops the state that does not apply to w.
func (r Record) For(w Want) Record {
	if names := fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q%q%q", w.Issuer, w.Server, w.Hosts))); r.Names != names {
		r = Record{Names: names, Advice: r.Advice, Cleanup: r.Cleanup}
	}
	if a := r.Attempt; a.Version != w.Version {
		r.Attempt = Attempt{Order: a.Order, Key: a.Key, Since: a.Since}
	}
	return r
}

// Begun counts an attempt as failed in advance, so that the backoff also applies if the attempt crashes the
// process. inUse may be nil.
func (r Record) Begun(now time.Time, w Want, inUse *x509.Certificate) Record {
	a := &r.Attempt
	a.Version, a.Number, a.Problem = w.Version, a.Number+1, ""
	backoff := wait.Exponential(initialBackoff, maxBackoff, a.Number-1)
	if inUse != nil && now.Before(inUse.NotAfter) {
		backoff = min(backoff, max(inUse.NotAfter.Sub(now)/4, urgentBackoff))
	}
	a.Next = now.Add(backoff + jitter(backoff/10, fmt.Sprint(r.Names, a.Number)))
	return r
}

// Placed records a new order and its key in PEM.
func (r Record) Placed(now time.Time, url, key string) Record {
	r.Attempt.Order, r.Attempt.Key, r.Attempt.Since = url, key, now
	return r
}

// Stalled records that the issuer has not completed the order. The order is abandoned after a day, or one
// that the issuer neither completes nor fails would be resumed forever.
func (r Record) Stalled(now time.Time) Record {
	if now.Sub(r.Attempt.Since) >= day {
		return r.Placed(time.Time{}, "", "")
	}
	return r
}

// Failed records a failure, and the end of the issuer's rate limit or the zero time.
func (r Record) Failed(problem string, limited time.Time) Record {
	r.Attempt.Problem = problem
	if limited.After(r.Limited) {
		r.Limited, r.Limit = limited, problem
	}
	return r
}

// Succeeded records a new certificate.
func (r Record) Succeeded(now time.Time, leaf *x509.Certificate) Record {
	// Certificates with a lifetime of hours are renewed more often than that.
	window := min(day, life(leaf)/2)
	r.Issued = append(slices.DeleteFunc(slices.Clone(r.Issued), func(t time.Time) bool { return now.Sub(t) >= window }), now)
	r.Attempt = Attempt{}
	if n := len(r.Issued); n >= burst {
		r.Limited = r.Issued[n-burst].Add(window)
		r.Limit = "several certificates for these hosts were ordered in quick succession. Check whether something keeps deleting the Secret."
	}
	return r
}

// Advised records the issuer's renewal window and when to query again. Zero times keep the earlier window.
func (r Record) Advised(now time.Time, leaf *x509.Certificate, start, end, again time.Time) Record {
	if r.Advice.Serial != serial(leaf) {
		r.Advice = Advice{Serial: serial(leaf)}
	}
	if end.After(start) {
		r.Advice.Renew = start.Add(jitter(end.Sub(start), serial(leaf)))
	}
	r.Advice.Again = now.Add(defaultRenewalInfoInterval)
	if !again.IsZero() {
		r.Advice.Again = now.Add(min(max(again.Sub(now), time.Minute), day)) // RFC 9773, section 4.3.2
	}
	return r
}

// Needed returns until when the record of an unrequested certificate must be kept, so that deleting and
// recreating an object does not reset the backoff.
func (r Record) Needed() time.Time {
	until := instant.Latest(r.Limited, r.Attempt.Next)
	for _, t := range r.Issued {
		until = instant.Latest(until, t.Add(day))
	}
	return until
}
