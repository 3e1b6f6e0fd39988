package dockercompat_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestParseSignal(t *testing.T) {
	for text, want := range map[string]string{
		"hup": "SIGHUP", "SigUsr1": "SIGUSR1", "9": "SIGKILL", "31": "SIGSYS", "37": "SIGRTMIN+3", "50": "SIGRTMAX-14", "64": "SIGRTMAX",
		"": "", "0": "", "32": "", "65": "", "NAP": "",
	} {
		if got, ok := dockercompat.ParseSignal(text); ok != (want != "") || (ok && got != want) {
			t.Errorf("ParseSignal(%q) = %q, %v, want %q", text, got, ok, want)
		}
	}
}

func TestValidationOfRequestsAndRestarts(t *testing.T) {
	const requests, options = dockercompat.ContainerRequests, dockercompat.ContainerOptions
	spec := &corev1.PodSpec{InitContainers: []corev1.Container{{Name: "init"}}, Containers: []corev1.Container{{Name: "a"}}}
	for _, c := range []struct{ key, value, want string }{
		{requests, `{"a":{"id":1,"action":"stop","timeoutSeconds":0}}`, "<nil>"},
		{requests, `stop`, "must be a JSON object"},
		{requests, `{"init":{"id":1,"action":"stop"}}`, "no regular container"},
		{requests, `{"a":{"action":"stop"}}`, "must be positive"},
		{requests, `{"a":{"id":1,"action":"pause"}}`, "Unsupported value"},
		{requests, `{"a":{"id":1,"action":"signal"}}`, "such as SIGHUP"},
		{requests, `{"a":{"id":1,"action":"stop","signal":"SIGHUP"}}`, "requires the action signal"},
		{requests, `{"a":{"id":1,"action":"start","timeoutSeconds":1}}`, "stop or restart"},
		{options, `{"a":{"restart":{"limit":1}}}`, "OnFailure"},
		{options, `{"init":{"restart":{}}}`, "init containers"},
		{options, `{"a":{"stopTimeoutSeconds":-1}}`, "from 0"},
		{options, `{"a":{"devices":[{"hostPath":"/dev/.."}]}}`, "other than /"},
	} {
		got := fmt.Sprint(dockercompat.ValidatePod(map[string]string{c.key: c.value}, spec, nil).ToAggregate())
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.value, got, c.want)
		}
	}
}
