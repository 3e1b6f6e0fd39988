package serviceaccount

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
)

// The OpenID Connect Discovery paths, through which other services verify tokens.
const (
	ConfigurationPath = "/.well-known/openid-configuration"
	KeysPath          = "/openid/v1/jwks"
)

// configuration is the discovery document, without the fields for browser flows.
type configuration struct {
	Issuer        string   `json:"issuer"`
	KeysURI       string   `json:"jwks_uri"`
	ResponseTypes []string `json:"response_types_supported"`
	SubjectTypes  []string `json:"subject_types_supported"`
	Algorithms    []string `json:"id_token_signing_alg_values_supported"`
}

// Documents returns the handlers by path. address is the API's host:port. The caller must authorize access.
func (t *Tokens) Documents(address string) map[string]http.Handler {
	return map[string]http.Handler{
		ConfigurationPath: t.document("application/json", func() any { return t.configuration(address) }),
		KeysPath:          t.document("application/jwk-set+json", func() any { return t.Keys().public }),
	}
}

func (t *Tokens) configuration(address string) configuration {
	used := map[string]bool{}
	for _, key := range t.Keys().public.Keys {
		used[key.Algorithm] = true
	}
	options := t.options()
	return configuration{
		Issuer: options.Issuers[0], KeysURI: cmp.Or(options.KeysURI, "https://"+address+KeysPath),
		ResponseTypes: []string{"id_token"}, SubjectTypes: []string{"public"}, Algorithms: slices.Sorted(maps.Keys(used)),
	}
}

// document encodes its content for each request, because the keys may have been rotated.
func (t *Tokens) document(media string, content func() any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !t.options().Discoverable() {
			http.NotFound(w, r)
			return
		}
		body, err := json.Marshal(content())
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", media)
		w.Header().Set("Cache-Control", "public, max-age=3600")
		_, _ = w.Write(body) // The client may have disconnected.
	})
}
