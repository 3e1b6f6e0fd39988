package podexec_test

import (
	"reflect"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/agentexec"
)

func TestOnlyOptionsNeedARequest(t *testing.T) {
	command := []string{"id"}
	if got := (podexec.Options{}).Request(command); !reflect.DeepEqual(got, command) {
		t.Errorf("without options: got %q", got)
	}
	options := podexec.Options{User: "u", Env: []string{"A=b"}, Directory: "/d", Detach: true}
	want := agentexec.Request{Command: command, User: "u", Env: []string{"A=b"}, Directory: "/d", Detach: true}
	if got, err := agentexec.Decode(options.Request(command)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
