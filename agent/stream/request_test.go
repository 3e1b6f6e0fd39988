package stream_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/agentexec"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// An older API server passes on any command, and sets no grant.
func TestRequestNeedsAGrant(t *testing.T) {
	client, _ := node(t)
	command := agentexec.Request{User: "www", Command: []string{"id"}}.Encode()
	start := &agentv1.ExecStart{Namespace: "default", Pod: "web", Container: "main", Command: command, Stdout: true}
	if out, code, err := run(t, client, start, ""); err == nil && code == 0 {
		t.Errorf("without a grant, the agent ran the request: %q", out)
	}
	start.Grant = &agentv1.ExecGrant{OtherUsers: true, Denial: "no"}
	const want = "www {OtherUsers:true Root:false Denial:no}\n"
	if out, code, err := run(t, client, start, ""); !strings.Contains(out, want) || code != 0 || err != nil {
		t.Errorf("got %q, %d, %v, want %q", out, code, err, want)
	}
}
