//go:build long

package observability_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestLogsSurviveAKilledAgent(t *testing.T) {
	c, kubectl := harness.NewExampleCluster(t, 1, 1)
	muster := musterAs(c.Kubeconfig())
	kubectl.Do(t, harness.Step{Args: `run counter --image busybox -l app=counter -- sh -c 'trap exit TERM; i=0; while true; do i=$((i+1)); echo $i; sleep 0.1; done'`})
	kubectl.Do(t, harness.Step{Args: `run crasher --image busybox -- sh -c 'echo crashed; exit 1'`})

	path := filepath.Join(t.TempDir(), "followed")
	out, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	follow := muster.Command(t, "logs", "counter", "-f", "--since", "1h", "--prefix=false")
	follow.Stdout = out
	if err := follow.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = follow.Wait() }) // The end of the test kills it.
	var followed []string
	followMore := func() {
		before := len(followed)
		poll.NoError(t, func() error {
			content, err := os.ReadFile(path)
			followed = strings.Fields(string(content))
			if len(followed) < before+10 {
				return fmt.Errorf("followed only %d lines", len(followed))
			}
			return err
		})
	}
	followMore()
	muster.Do(t, harness.Step{Args: "logs crasher", Want: `crashed`, Poll: true})

	c.MustDev(t, "kill", "node1/agent")
	muster.Do(t, harness.Step{Args: "logs counter", Want: `Warning: logs from node node1 are missing`})
	kubectl.Do(t, harness.Step{Args: "delete pod crasher --force"})
	c.MustDev(t, "start", "node1/agent")
	followMore()
	followMore()
	for i, got := range followed[:len(followed)-1] { // The last line may be incomplete.
		if got != strconv.Itoa(i+1) {
			t.Fatalf("line %d is %q: %v", i+1, got, followed)
		}
	}

	poll.NoError(t, func() error {
		_, err := c.Exec(t.Context(), "node1", "sh", "-c", "! ls /var/log/pods | grep crasher")
		return err
	})
	muster.Do(t, harness.Step{Args: "logs -l run=crasher", Want: `\[crasher/crasher\] crashed`})
}
