package podexec_test

import (
	"os"
	"os/exec"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/agentexec"
)

func TestWrap(t *testing.T) {
	self := strconv.Itoa(os.Getuid())
	command := []string{"sh", "-c", `printf '%s|' "$PWD" "$HOME" "$@"; exit 7`, "sh", "a  b", "", "$x *"}
	for _, c := range []struct {
		options podexec.Options
		want    string
		status  int
	}{
		{podexec.Options{User: self, Directory: "/", Env: []string{"HOME=a '$b"}}, "/|a '$b|a  b||$x *|", 7},
		{podexec.Options{Directory: "-missing"}, "-missing", 126},
		{podexec.Options{User: "no-such-user"}, "no such user or group", 126},
		{podexec.Options{User: self + ":no-such-group"}, "no such user or group", 126},
	} {
		words := c.options.Wrap(command)
		process := exec.CommandContext(t.Context(), words[0], words[1:]...)
		if out, err := process.CombinedOutput(); !strings.Contains(string(out), c.want) || process.ProcessState.ExitCode() != c.status {
			t.Errorf("%+v: got %q, %v, want %q and status %d", c.options, out, err, c.want, c.status)
		}
	}
}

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
