// Package join implements joining a cluster: join tokens, the exchange of a token for a certificate, the
// membership file, and the renewal of certificates and keys.
package join

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/process/badflag"
)

// TokenPrefix begins every join token.
const TokenPrefix = "muster1."

// Token holds everything that a machine needs to join.
type Token struct {
	// Addresses are the servers' gRPC addresses, as host:port.
	Addresses []string `json:"a"`
	// External are the same servers' addresses for machines on other networks. It is empty if no server has an
	// external address.
	External []string `json:"x,omitempty"`
	// Pin identifies the cluster's CA.
	Pin string `json:"p"`
	// ID names the token, and Secret authenticates it.
	ID     string `json:"i"`
	Secret string `json:"s"`
}

// Candidates returns the addresses to try, each server's external address directly after its own.
func (t Token) Candidates() []string {
	var out []string
	for i, address := range t.Addresses {
		out = append(out, address)
		if i < len(t.External) && t.External[i] != address {
			out = append(out, t.External[i])
		}
	}
	return out
}

// addressesFor returns the addresses that suit a member that knows these servers: those of the kind that the
// member uses, or both kinds if it knows none of them.
func (t Token) addressesFor(known []string) []string {
	for i, external := range t.External[:min(len(t.External), len(t.Addresses))] {
		switch inside, outside := slices.Contains(known, t.Addresses[i]), slices.Contains(known, external); {
		case inside && !outside:
			return t.Addresses
		case outside && !inside:
			return t.External
		}
	}
	return t.Candidates()
}

// ErrBadToken means that a string is not a join token.
var ErrBadToken = errors.New("not a join token: copy the whole line that `muster token create` printed")

// String encodes the token as one word.
func (t Token) String() string {
	out, err := json.Marshal(t)
	if err != nil {
		panic("join: token cannot be encoded: " + err.Error())
	}
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(out)
}

// ParseToken decodes a token. It tolerates line breaks and a byte order mark.
func ParseToken(s string) (Token, error) {
	_, encoded, ok := strings.Cut(strings.Map(partOfToken, s), TokenPrefix)
	if !ok {
		return Token{}, badflag.Errorf("join", "%w (it starts with %q)", ErrBadToken, TokenPrefix)
	}
	var t Token
	raw, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(raw, &t) != nil || len(t.Addresses) == 0 || t.Pin == "" || t.ID == "" || t.Secret == "" {
		return Token{}, badflag.Errorf("join", "%w; the token is truncated or corrupt", ErrBadToken)
	}
	return t, nil
}

// partOfToken drops characters that no token contains, such as spaces and line breaks.
func partOfToken(r rune) rune {
	switch {
	case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', strings.ContainsRune("-_.", r):
		return r
	}
	return -1
}

// Proof is what JoinRequest.secret carries.
func (t Token) Proof() string { return t.ID + "." + t.Secret }
