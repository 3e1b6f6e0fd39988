package ingressconfig

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"

	corev1 "k8s.io/api/core/v1"
)

const (
	// SecretType is the type of the Secrets that hold shards.
	SecretType corev1.SecretType = "muster.io/routes"
	// ACMESecretType is the type of the Secrets that hold ACME accounts and orders. They are outside Namespace.
	ACMESecretType corev1.SecretType = "muster.io/acme"
	// HeadersSecretType is the type of the Secrets that RequestHeadersKey can name.
	HeadersSecretType corev1.SecretType = "muster.io/headers"
	// AuthorLabel names the controller that manages a shard, and FrontendLabel the shard's frontend.
	AuthorLabel   = "muster.io/routes-by"
	FrontendLabel = "muster.io/front"

	key = "piece.json"
)

// Encode returns the data of the shard's Secret, and its size in bytes.
func (p *Shard) Encode() (data map[string][]byte, size int, err error) {
	data = map[string][]byte{}
	data[key], err = json.Marshal(p)
	if h := p.hints(); err == nil && !h.isEmpty() {
		data[hintsKey], err = json.Marshal(h)
	}
	return data, len(data[key]) + len(data[hintsKey]), err
}

// Secret returns the Secret that stores the shard. It fails if the shard is too large.
func (p *Shard) Secret(name, author string) (*corev1.Secret, error) {
	data, size, err := p.Encode()
	if err != nil {
		return nil, err
	}
	if size > corev1.MaxSecretSize {
		return nil, fmt.Errorf("the routes and certificates of one host take %d bytes, and the limit is %d", size, corev1.MaxSecretSize)
	}
	return &corev1.Secret{
		Namespace: Namespace, Name: name, Labels: map[string]string{AuthorLabel: author, FrontendLabel: p.Frontend.Name},
		Type: SecretType, Data: data,
	}, nil
}

// Read decodes the shard in a Secret. An unknown field is an error, because it could be an access restriction
// from a later version. New fields must therefore be omitted when unused, or an upgrade would take every
// virtual host down until its proxy is replaced.
func Read(s *corev1.Secret) (*Shard, error) {
	d := json.NewDecoder(bytes.NewReader(s.Data[key]))
	d.DisallowUnknownFields()
	p := &Shard{}
	if err := d.Decode(p); err != nil {
		return nil, fmt.Errorf("decode shard %s: %w", s.Name, err)
	}
	var h hints
	if json.Unmarshal(s.Data[hintsKey], &h) == nil {
		h.apply(p)
	}
	return p, nil
}

// Closed returns the replacement for a shard that cannot be served: whichever virtual hosts can be decoded,
// rejecting all requests. Without them the requests would fall through to a wildcard host, which may belong
// to another tenant.
func Closed(s *corev1.Secret) *Shard {
	p := &Shard{}
	_ = json.Unmarshal(s.Data[key], p) // A partial result is enough.
	for i := range p.VirtualHosts {
		vhost := &p.VirtualHosts[i]
		refusal := Route{Status: http.StatusServiceUnavailable}
		if len(vhost.Routes) > 0 {
			refusal.Source = vhost.Routes[0].Source
		}
		vhost.Routes, vhost.Stream = []Route{refusal}, nil
	}
	return p
}
