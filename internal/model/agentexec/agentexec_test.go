package agentexec_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/agentexec"
)

func TestRequestSurvivesEncoding(t *testing.T) {
	want := agentexec.Request{Command: []string{"a", "", "{"}, User: "u:g", Env: []string{"A=b\n\"c"}, Directory: "d", Detach: true}
	if got, err := agentexec.Decode(want.Encode()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestInvalidRequestsAreRejected(t *testing.T) {
	for arguments, want := range map[string]string{
		``:                                "no request",
		`{}`:                              "no command",
		`{"privileged":true} id`:          "privileged",
		`{"env":["PATH"]} id`:             "NAME=VALUE",
		`{"files":{"operation":"chmod"}}`: "unknown file operation",
		`{"files":{"operation":"write","write":{"owner":"x"}}}`: "unknown owner",
		`{"files":{"operation":"read"},"user":"0"}`:             "cannot have a command",
	} {
		_, err := agentexec.Decode(strings.Fields(agentexec.Program + " " + arguments))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", arguments, err, want)
		}
	}
}
