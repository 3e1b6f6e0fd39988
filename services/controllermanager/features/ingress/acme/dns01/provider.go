package dns01

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/libdns/cloudflare"
	"github.com/libdns/duckdns"
	"github.com/libdns/libdns"
	"github.com/libdns/porkbun"

	"github.com/musterhq/muster/internal/text/clip"
)

const (
	// recordTTL is the lowest TTL that Cloudflare accepts.
	recordTTL = time.Minute
	// updateTimeout limits the creation or removal of one record.
	updateTimeout    = 30 * time.Second
	maxResponseBytes = 1 << 20
	// maxErrorBytes limits a provider's error, which may quote a whole response.
	maxErrorBytes = 300
)

// Record is the TXT record of one challenge. Name and Zone are absolute, without a trailing dot.
type Record struct{ Zone, Name, Value string }

// Error is a failure with a remedy. In the remedy, SECRET is a placeholder for the issuer's Secret.
type Error struct{ Problem, Remedy string }

func (e *Error) Error() string { return e.Problem }

// client is the part of libdns that challenges need.
type client interface {
	libdns.RecordAppender
	libdns.RecordDeleter
}

type provider struct {
	// required and optional are the provider's keys in the issuer's Secret.
	required, optional []string
	open               func(*Config) client
	// removesAll is set if removing a record also removes the other TXT records of its name.
	removesAll bool
	// singleValue is set if creating a record replaces the previous record, even that of another name.
	singleValue bool
}

var providers = map[string]provider{
	"rfc2136": {required: []string{"dns-server", "tsig-key-name", "tsig-secret"}, optional: []string{"tsig-algorithm"}, open: func(c *Config) client {
		return &rfc2136{server: c.server, keyName: c.tsigName, algorithm: c.tsigAlgorithm, secret: c.secret}
	}},
	"cloudflare": {required: []string{"api-token"}, open: func(c *Config) client {
		p := &cloudflareClient{APIToken: c.secret}
		p.HTTPClient = p
		return p
	}},
	"porkbun": {required: []string{"api-key", "api-secret-key"}, removesAll: true, open: func(c *Config) client {
		return &porkbun.Provider{APIKey: c.apiKey, APISecretKey: c.secret}
	}},
	"duckdns": {required: []string{"api-token"}, removesAll: true, singleValue: true, open: func(c *Config) client {
		return &duckdns.Provider{APIToken: c.secret}
	}},
}

// Exclusive reports whether orders would remove each other's records, and so must not run concurrently.
func (c *Config) Exclusive() bool { return providers[c.Provider].removesAll }

// SingleValue reports whether each challenge must be validated before the next record is created.
func (c *Config) SingleValue() bool { return providers[c.Provider].singleValue }

// Manages reports whether a record is in a zone that the issuer may update.
func (c *Config) Manages(r Record) bool { return zoneOf(r.Name, c.challengeZones) == r.Zone }

// Create adds a record. Some providers reject a record that exists.
func (c *Config) Create(ctx context.Context, r Record) error {
	return c.update(ctx, "create", r, providers[c.Provider].open(c).AppendRecords)
}

// Remove removes a record if it exists.
func (c *Config) Remove(ctx context.Context, r Record) error {
	return c.update(ctx, "remove", r, providers[c.Provider].open(c).DeleteRecords)
}

func (c *Config) update(ctx context.Context, verb string, r Record, call func(context.Context, string, []libdns.Record) ([]libdns.Record, error)) error {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { // Porkbun's client ignores the context, and must not block a leader change.
		_, err := call(ctx, r.Zone+".", []libdns.Record{libdns.TXT{Name: libdns.RelativeName(r.Name+".", r.Zone+"."), TTL: recordTTL, Text: r.Value}})
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err == nil {
		return nil
	}
	remedy := fmt.Sprintf("An administrator must check in SECRET that the credentials may update the DNS zone %s. If the provider has no zone of that name, set challenge-zones.", r.Zone)
	if known, ok := errors.AsType[*Error](err); ok {
		remedy = known.Remedy
	} else if errors.As(err, new(*url.Error)) || ctx.Err() != nil {
		remedy = "The cluster's servers must be able to reach the DNS provider."
	}
	// The cause is not wrapped, because it may contain credentials.
	return &Error{fmt.Sprintf("%s TXT record %s with %s: %s", verb, r.Name, c.Provider, c.redact(err.Error())), remedy}
}

// redact removes the credentials from a provider's error, and shortens it. Duck DNS has its token in the URL.
func (c *Config) redact(text string) string {
	for _, secret := range []string{c.secret, url.QueryEscape(c.secret), c.apiKey} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "REDACTED")
		}
	}
	text = strings.Join(strings.Fields(text), " ")
	return clip.Bytes(text, maxErrorBytes)
}

// cloudflareClient limits the size of responses, and reports a failed lookup during a removal. The library
// takes that failure to mean that the record does not exist.
type cloudflareClient struct {
	cloudflare.Provider
	failure error
}

// Do implements cloudflare.HTTPClient.
func (p *cloudflareClient) Do(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		p.failure = err
		return nil, err
	}
	if resp.StatusCode >= http.StatusBadRequest {
		p.failure = fmt.Errorf("the API returned status %d", resp.StatusCode)
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	return resp, nil
}

// DeleteRecords implements libdns.RecordDeleter.
func (p *cloudflareClient) DeleteRecords(ctx context.Context, zone string, records []libdns.Record) ([]libdns.Record, error) {
	deleted, err := p.Provider.DeleteRecords(ctx, zone, records)
	return deleted, cmp.Or(err, p.failure)
}
