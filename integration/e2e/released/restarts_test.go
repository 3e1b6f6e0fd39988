//go:build long

package released_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	record "github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/gitserver"
	"github.com/musterhq/muster/internal/testing/poll"
)

// applicationCluster has one server and one node, and notices each restart of an application's pod.
type applicationCluster struct {
	session
	git *gitserver.Server
	// pods is the result of listPods at the last check.
	pods map[string]string
}

func newApplicationCluster(t *testing.T, binary string) *applicationCluster {
	dev := harness.NewClusterOf(t, binary, 1, 1, harness.OwnNames())
	harness.Must(t, dev.LoadImages(t.Context()))
	dev.Admin(t) // This logs the pods and events after a failure.
	c := &applicationCluster{
		session: session{t, &cluster{dev}, dev.Shell(t)},
		git:     gitserver.New(t, fmt.Sprintf("10.89.%d.1", dev.State(t).Index)),
	}
	c.write(".env", "PASSWORD="+password+"\n")
	c.run(binary + " token user browser --group system:masters --ttl 1h --output browser")
	c.run("export TOKEN=$(kubectl --kubeconfig browser config view --raw -o 'jsonpath={.users[0].user.token}')")
	return c
}

// replaceBinaries changes the version of the server, the agent and the runners.
func (c *applicationCluster) replaceBinaries(binary string) {
	c.Helper()
	c.cluster.stopServer(c.T, "server1")
	c.cluster.startServer(c.T, "server1", binary)
	c.cluster.replaceAgent(c.T, binary)

	// A runner deletes its own pod after an upgrade, but only if that pod is ten minutes old.
	c.run("kubectl delete pods -A -l " + gitstatus.Label)
	version := strings.Fields(c.run(binary + " --version"))
	for source := range strings.FieldsSeq(c.run("kubectl get deployments -A -o jsonpath='{.items[*].metadata.namespace}' -l " + gitstatus.Label)) {
		c.await("kubectl logs -n "+source+" deployment/"+gitstatus.Name(source), version[len(version)-1])
		c.run(binary + " git sync " + source)
	}
}

// listPods returns the UID and the restart count of each service's pod, by NAMESPACE/SERVICE. It waits until no pod starts or terminates.
func (c *applicationCluster) listPods() (pods map[string]string) {
	c.Helper()
	const columns = `:.metadata.namespace,:.metadata.labels.app\.kubernetes\.io/name,:.metadata.uid,` +
		`:.status.containerStatuses[0].restartCount,:.status.phase,:.metadata.deletionTimestamp`
	poll.NoError(c, func() error {
		pods = map[string]string{}
		out := c.run("kubectl get pods -A --no-headers -l 'app.kubernetes.io/name in (web,db,api,store)' -o 'custom-columns=" + columns + "'")
		for line := range strings.Lines(out) {
			fields := strings.Fields(line)
			service := fields[0] + "/" + fields[1]
			if pods[service] != "" || fields[4] == "Pending" || fields[5] != "<none>" {
				return fmt.Errorf("the pods of %s are changing:\n%s", service, out)
			}
			pods[service] = fields[2] + " " + fields[3]
		}
		return nil
	})
	return pods
}

func (c *applicationCluster) rememberPods() { c.pods = c.listPods() }

// expectRestarts checks which services have got another pod or container, or have lost their pod, since the last check.
func (c *applicationCluster) expectRestarts(want ...string) {
	c.Helper()
	before := c.pods
	c.rememberPods()
	all := maps.Clone(before)
	maps.Copy(all, c.pods)
	var got []string
	for _, service := range slices.Sorted(maps.Keys(all)) {
		if before[service] != c.pods[service] {
			got = append(got, service)
		}
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		c.Errorf("%v have restarted, want %v", got, want)
	}
}

func (c *applicationCluster) expectOutput(command, want string) {
	c.Helper()
	if got := c.run(command); got != want {
		c.Errorf("%s printed %q, want %q", command, got, want)
	}
}

// expectHistory checks the newest revision, and that no notice follows the table.
func (c *applicationCluster) expectHistory(a application, newest int) {
	c.Helper()
	out := c.run("muster history " + a.arguments())
	table, notice, _ := strings.Cut(out, "\n\n")
	row := strings.Split(table, "\n")[1]
	isNewest := strings.HasPrefix(row, fmt.Sprint(newest, " ")) && strings.Contains(row, string(record.Succeeded))
	if !isNewest || notice != "" {
		c.Errorf("want revision %d of %s to have succeeded, without a notice:\n%s", newest, a.name, out)
	}
}

// expectNoProblems waits, because the problems of a starting pod take a moment to end. Drift would last.
func (c *applicationCluster) expectNoProblems() {
	c.Helper()
	poll.NoError(c, func() error {
		stdout, stderr, _ := c.shell.Streams(c.Context(), "muster status -A -o json") // The exit status is 1 if there are problems.
		if err := compareProblems(stdout, map[string]problem{}); err != nil {
			return fmt.Errorf("%w\n%s", err, stderr)
		}
		return nil
	})
}
