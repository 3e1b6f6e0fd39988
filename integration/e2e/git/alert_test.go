//go:build long

package git_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestFailuresBecomeAlerts(t *testing.T) {
	s := sharedSource(t, "alerted")
	var received harness.Buffer
	webhook := s.server.Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct {
			Alerts []struct {
				Status              string
				Labels, Annotations map[string]string
			}
		}
		_ = json.NewDecoder(r.Body).Decode(&message)
		for _, alert := range message.Alerts {
			_, _ = fmt.Fprintln(&received, alert.Labels["alertname"], alert.Status, alert.Annotations)
		}
	}))
	await := func(text string) {
		t.Helper()
		poll.NoError(t, func() error {
			if !strings.Contains(received.String(), text) {
				return fmt.Errorf("no %q in the alerts:\n%s", text, received.String())
			}
			return nil
		})
	}
	s.repository.Commit("first", files{"all.yaml": configMap("settings", "1")})
	s.add()
	s.muster("alerts", "add", s.name, webhook, "--namespaces", s.namespace)
	defer s.muster("alerts", "remove", s.name, "--yes")

	broken := s.repository.Commit("break", files{"all.yaml": "kind: ["})
	s.syncFails("all.yaml")
	// Together, the delays before an alert fires and before it is sent are longer than one wait.
	poll.True(t, "the alert fires", func() bool {
		time.Sleep(time.Second) // Each check starts a process.
		return regexp.MustCompile(`GitDeployFailed.*firing|firing.*GitDeployFailed`).MatchString(s.muster("alerts", "list", "-n", s.namespace))
	})
	await("GitDeployFailed firing")
	expectText(t, received.String(), gitstatus.ShortCommit(broken), "all.yaml")
	s.deploy(files{"all.yaml": configMap("settings", "2")})
	await("GitDeployFailed resolved")
}
