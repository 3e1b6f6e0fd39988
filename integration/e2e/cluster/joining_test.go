//go:build e2e

package cluster_test

import (
	"encoding/base64"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/poll"
)

// forged changes one field of a token.
func forged(t *testing.T, token, field string, value any) string {
	t.Helper()
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, "muster1."))
	if err != nil {
		t.Fatal(err)
	}
	fields := map[string]any{}
	if err := json.Unmarshal(raw, &fields); err != nil {
		t.Fatal(err)
	}
	fields[field] = value
	if raw, err = json.Marshal(fields); err != nil {
		t.Fatal(err)
	}
	return "muster1." + base64.RawURLEncoding.EncodeToString(raw)
}

func TestWrongTokensAreRefused(t *testing.T) {
	m := newMachine(t, cluster, 210)
	good := cluster.Token(t, "--role", "server")
	server := func(token string) []string {
		return []string{"server", "--name", "stranger", "--advertise-address", m.ip, "--data-dir", filepath.Join(m.dir, "s"), "--join", token}
	}
	agent := func(name, token string) []string {
		return []string{"agent", "--name", name, "--node-ip", m.ip, "--data-dir", filepath.Join(m.dir, "a"), "--join", token}
	}
	tests := []struct {
		name string
		args []string
		want []string
	}{
		{"garbled", server("muster"), []string{"not a join token", "muster token create"}},
		{"cut off", server(good[:len(good)-9]), []string{"not a join token: copy the whole line"}},
		{"empty", server(""), []string{"the token is empty"}},
		{"unknown", server(forged(t, good, "i", "nobody")), []string{"the join token is wrong", "muster token create"}},
		{"wrong secret", agent("stranger", forged(t, good, "s", "guessed")), []string{"the join token is wrong", "muster token create"}},
		{"wrong pin", server(forged(t, good, "p", "sha256:"+strings.Repeat("0", 64))), []string{"does not belong to the cluster that issued the token"}},
		{"the default for a server", server(cluster.Token(t)), []string{"does not allow the role server", "muster token create --role server"}},
		{"a scheduler's for a node", agent("stranger", cluster.Token(t, "--role", "scheduler")), []string{"does not allow the role node"}},
		{"a server's name is taken", []string{"server", "--name", "server1", "--advertise-address", m.ip, "--data-dir", filepath.Join(m.dir, "s"), "--join", good}, []string{`server "server1" is already a member`, "--name"}},
		{"a node's name is taken", agent("node1", good), []string{`node "node1" is in the cluster and alive`, "--name"}},
		{"a bad name", agent("Bad_Name", good), []string{`name "Bad_Name": a lowercase RFC 1123 subdomain`}},
	}
	// Whoever makes a token clears those away that are over, so this one comes last.
	short := cluster.Token(t, "--ttl", "1s")
	expired := time.Now().Add(2 * time.Second)
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) { m.refuses(t, c.args, c.want...) })
	}
	t.Run("expired", func(t *testing.T) {
		poll.True(t, "the token has expired", func() bool { return time.Now().After(expired) })
		m.refuses(t, server(short), "the join token expired at", "muster token create")
	})
	if left, _ := filepath.Glob(filepath.Join(m.dir, "*")); len(left) > 0 {
		t.Errorf("refused joins left %v", left)
	}
	if out := kubectl(t, "get", "nodes", "-o", "name"); strings.Contains(out, "stranger") {
		t.Errorf("a stranger is a node:\n%s", out)
	}
}
