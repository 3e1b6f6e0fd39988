//go:build e2e

package dashboard_test

import (
	"net"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// browser runs Playwright against one cluster.
type browser struct {
	cluster *harness.Cluster
	// address is the IP address of server1, which serves the dashboard.
	address string
	// env is described in dashboard/e2e/fixtures.ts.
	env []string
}

// newBrowser starts a cluster with the example images and no applications.
func newBrowser(t testing.TB, servers, nodes int, flags ...string) *browser {
	t.Helper()
	c := harness.NewCluster(t, servers, nodes, flags...)
	harness.Must(t, c.LoadImages(t.Context()))
	out := harness.MustOutput(t, harness.Muster(), "dashboard", "--kubeconfig", c.Kubeconfig())
	link, err := url.Parse(strings.TrimSpace(out))
	if err != nil {
		t.Fatal(err)
	}
	// The link is for any server, but the tests must know which one they may kill.
	server1 := netip.MustParseAddr(link.Hostname()).As4()
	server1[3] = 11
	address := netip.AddrFrom4(server1).String()
	return &browser{cluster: c, address: address, env: []string{
		"PATH=" + filepath.Dir(harness.Muster()) + ":" + os.Getenv("PATH"),
		"DASHBOARD_URL=https://" + net.JoinHostPort(address, link.Port()),
		"KUBECONFIG=" + c.Kubeconfig(),
		"TENANT_KUBECONFIG=" + filepath.Join(c.Dir, "tenant.kubeconfig"),
		"CLUSTER_NAME=" + c.Name,
		"CLUSTER_DIR=" + c.Dir,
	}}
}

// deploy applies manifests of dashboard/e2e/scenario, and creates the user with one namespace.
func (b *browser) deploy(t testing.TB, manifests ...string) {
	t.Helper()
	b.run(t, "e2e/scenario/apply", append([]string{filepath.Join(b.cluster.Dir, "tenant.kubeconfig")}, manifests...)...)
}

// test runs `playwright test` with the arguments. It fails if they select no test.
func (b *browser) test(t testing.TB, args ...string) {
	t.Helper()
	output := filepath.Join(harness.Root(), "build", "test", "dashboard", t.Name())
	b.run(t, "node_modules/.bin/playwright", append([]string{"test", "--output", output}, args...)...)
}

// run runs a program of the directory dashboard.
func (b *browser) run(t testing.TB, program string, args ...string) {
	t.Helper()
	dir := filepath.Join(harness.Root(), "dashboard")
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, program), args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), b.env...), t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v", program, err)
	}
}

// TestShort runs the browser tests that have the tag @short.
func TestShort(t *testing.T) {
	b := newBrowser(t, 1, 2)
	b.deploy(t, "healthy", "broken")
	b.test(t, "--grep", "@short")
}
