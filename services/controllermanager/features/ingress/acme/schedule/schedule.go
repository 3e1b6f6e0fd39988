// Package schedule decides when to order a certificate. It is pure: jitter is derived from serial numbers and
// names, so every leader computes the same times.
package schedule

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
)

// maxResumes is how many consecutive interrupted attempts are resumed without backoff.
const maxResumes = 3

// No rate limit is recorded for longer than maxLimit, and no other delay is longer than maxDelay. A later time was
// written by a wrong clock, and would let the certificate expire.
const maxLimit, maxDelay = 8 * day, 2 * day

// Want is a requested certificate.
type Want struct {
	// Issuer is the issuer's name. Server identifies its current ACME server and account.
	Issuer, Server string
	// Hosts are sorted.
	Hosts []string
	// Version changes when a user reacts to a failure, which ends the backoff.
	Version string
}

// Current is the certificate in the Secret. The zero value means that there is none.
type Current struct {
	Issuer string
	Leaf   *x509.Certificate
}

// Step is an action to take.
type Step int

// The steps.
const (
	// Wait means that the certificate is valid and not due for renewal.
	Wait Step = iota
	// QueryRenewal asks the issuer when to renew the certificate.
	QueryRenewal
	// Order a certificate.
	Order
	// BackOff means that a certificate is needed, but may not be ordered yet.
	BackOff
)

// Plan is the next step.
type Plan struct {
	Step Step
	// Until is when Wait or BackOff ends.
	Until time.Time
	// Why a certificate is needed.
	Why string
}

// Decide returns what to do now. r must be the result of Record.For(w).
func Decide(now time.Time, w Want, h Current, r Record) Plan {
	credible := func(t time.Time, within time.Duration) time.Time {
		if t.Sub(now) > within {
			return time.Time{}
		}
		return t
	}
	r.Limited, r.Attempt.Next, r.Advice.Again = credible(r.Limited, maxLimit), credible(r.Attempt.Next, maxDelay), credible(r.Advice.Again, maxDelay)
	why := mismatch(w, h)
	if why == "" {
		renew := Renewal(h.Leaf, r)
		switch {
		case !now.Before(renew):
			why = "renewal is due"
		case r.Advice.Serial != serial(h.Leaf) || !now.Before(r.Advice.Again):
			return Plan{Step: QueryRenewal}
		default:
			return Plan{Step: Wait, Until: instant.Earliest(renew, r.Advice.Again)}
		}
	}
	a, until := r.Attempt, r.Limited
	// The issuer may be validating the challenges of an order that another leader started.
	if interrupted := a.Order != "" && a.Problem == "" && a.Number <= maxResumes; !interrupted {
		until = instant.Latest(until, a.Next)
	}
	if now.Before(until) {
		return Plan{Step: BackOff, Until: until, Why: why}
	}
	return Plan{Step: Order, Why: why}
}

// mismatch says why a certificate must be replaced. An extra host is tolerated until renewal.
func mismatch(w Want, h Current) string {
	switch {
	case h.Leaf == nil:
		return "no certificate exists yet"
	case h.Issuer != w.Issuer:
		return "the current certificate is from " + h.Issuer
	}
	for _, host := range w.Hosts {
		if !slices.Contains(h.Leaf.DNSNames, host) {
			return "the current certificate does not cover " + host
		}
	}
	return ""
}

// Renewal returns when to renew a certificate. That is the issuer's suggested time, with at least a tenth of
// the lifetime left. The default is after two thirds of the lifetime, minus jitter of up to a thirtieth.
func Renewal(leaf *x509.Certificate, r Record) time.Time {
	if r.Advice.Serial == serial(leaf) && !r.Advice.Renew.IsZero() {
		return instant.Earliest(r.Advice.Renew, leaf.NotAfter.Add(-life(leaf)/10))
	}
	return leaf.NotAfter.Add(-life(leaf)/3 - jitter(life(leaf)/30, serial(leaf)))
}

func life(leaf *x509.Certificate) time.Duration { return leaf.NotAfter.Sub(leaf.NotBefore) }

func serial(leaf *x509.Certificate) string { return leaf.SerialNumber.Text(16) }

// jitter returns a pseudorandom fraction of d that depends only on the seed.
func jitter(d time.Duration, seed string) time.Duration {
	sum := sha256.Sum256([]byte(seed))
	return d / (1 << 16) * time.Duration(binary.BigEndian.Uint16(sum[:]))
}
