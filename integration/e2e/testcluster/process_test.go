//go:build e2e

// Package testcluster_test tests `muster test-cluster`. integration/thirdparty/envtest runs other projects' suites on it.
package testcluster_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk/sdktest"
)

const (
	nobody = 65534
	// victim is set in the test process that is killed.
	victim = "MUSTER_TEST_VICTIM"
)

func TestMain(m *testing.M) {
	if os.Getenv(victim) != "" {
		os.Exit(m.Run())
	}
	os.Setenv("PATH", filepath.Dir(harness.Muster())+":"+os.Getenv("PATH"))
	harness.Main(m)
}

func shell(t *testing.T, dir, script string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sh", "-c", script)
	command.Dir, command.Env = dir, append(os.Environ(), "TMPDIR="+dir, "HOME="+t.TempDir())
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

func TestSixteenUnprivilegedClustersEndWithTheirTests(t *testing.T) {
	if os.Getenv(victim) != "" {
		startSixteen(t)
		return
	}
	dir := harness.ShortTempDir(t)
	shell(t, dir, fmt.Sprintf("chmod 777 . && cp '%s' . && cp /proc/%d/exe tests && ./muster test-cluster assets assets", harness.Muster(), os.Getpid()))
	tests := exec.Command(dir+"/tests", "-test.run", t.Name())
	tests.Env = []string{victim + "=1", "PATH=" + dir, "TMPDIR=" + dir, "HOME=" + dir, "KUBEBUILDER_ASSETS=" + dir + "/assets"}
	tests.Stderr, tests.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	_, err := tests.StdinPipe()
	harness.Must(t, err)
	out, err := tests.StdoutPipe()
	harness.Must(t, err)
	harness.Must(t, tests.Start())
	defer func() { _ = tests.Wait() }() // Until then, the parent is a zombie.
	defer func() { _ = tests.Process.Kill() }()
	lines := bufio.NewReader(out)
	if line, _ := lines.ReadString('\n'); line != "ready\n" {
		rest, _ := io.ReadAll(lines)
		t.Fatal(line, string(rest))
	}
	state := func() string {
		directories, _ := filepath.Glob(dir + "/muster-test-cluster-*")
		executables, _ := filepath.Glob("/proc/[0-9]*/exe")
		processes := slices.DeleteFunc(executables, func(link string) bool {
			target, _ := os.Readlink(link)
			return target != dir+"/muster"
		})
		return fmt.Sprintf("%d processes, %d directories", len(processes), len(directories))
	}
	if got, want := state(), "24 processes, 16 directories"; got != want { // envtest also starts an etcd.
		t.Fatalf("%s, want %s", got, want)
	}
	if public := shell(t, dir, "ss -Hltun not src 127.0.0.1"); public != "" {
		t.Errorf("sockets outside loopback:\n%s", public)
	}
	harness.Must(t, tests.Process.Kill())
	poll.True(t, "nothing is left", func() bool { return state() == "0 processes, 0 directories" })
}

func startSixteen(t *testing.T) {
	var starting sync.WaitGroup
	for range 8 {
		starting.Go(func() {
			if _, err := (&envtest.Environment{ControlPlaneStartTimeout: poll.Limit}).Start(); err != nil {
				t.Error(err)
			}
		})
	}
	for range 8 {
		sdktest.StartControlPlane(t, "--controllers=all", "--scheduler", "--nodes=1")
	}
	starting.Wait()
	if !t.Failed() {
		fmt.Println("ready")
		_, _ = io.Copy(io.Discard, os.Stdin)
	}
}

// interruptInTerminal runs a command in a terminal, and presses Ctrl-C when the file "ready" exists.
func interruptInTerminal(t *testing.T, dir, command string) string {
	return shell(t, dir, `(timeout 60 sh -c 'until [ -e ready ]; do sleep 0.1; done'; printf '\003') | script -qec "exec `+command+`" /dev/null; echo status $?`)
}

func TestCommandHandlesCtrlC(t *testing.T) {
	dir := t.TempDir()
	harness.WriteFile(t, dir+"/suite", `trap 'kubectl get services -o name; exit 3' INT; : >ready; while :; do sleep 0.1; done`)
	if got := interruptInTerminal(t, dir, "muster test-cluster run sh suite"); !strings.HasSuffix(got, "service/kubernetes\r\nstatus 3") {
		t.Errorf("the command did not finish its cleanup: %q", got)
	}
}

func TestExportLineIsQuoted(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "my tests")
	harness.Must(t, os.Mkdir(dir, 0o700))
	if got, want := interruptInTerminal(t, dir, "muster test-cluster run --write-kubeconfig ready"), "KUBECONFIG='"+dir+"/ready'"; !strings.Contains(got, want) {
		t.Errorf("printed %q, want %q", got, want)
	}
}

func TestCommandLine(t *testing.T) {
	for script, want := range map[string]string{
		`muster test-cluster run -- sh -c 'exit 7'; echo $? $(ls)`:                                            "^7$",
		`muster test-cluster run --write-kubeconfig k kubectl --kubeconfig k get services -A -o name; ls`:     "^service/kubernetes$",
		`muster test-cluster run -- sh -c 'kill -9 $PPID'; ls; muster test-cluster run true; echo then $(ls)`: `muster-test-cluster-\d+.tmp\nthen$`,
		`echo mine >k; muster test-cluster run --write-kubeconfig k true; cat k`:                              "choose another path\nmine$",
		`echo mine >etcd; muster test-cluster assets .; cat etcd; ls`:                                         "choose a new directory\nmine\netcd$",
		`muster test-cluster assets a --controllers gc; echo $? $(ls)`:                                        `unknown controller "gc".* garbagecollector.*\n1$`,
		`(exec $(muster test-cluster assets a)/kube-apiserver --tls-sni-cert-key=x 2>/dev/null); echo $?`:     "only one certificate is served.*\n1$",
		`$(muster test-cluster assets a)/kube-apiserver --disable-admission-plugins=ResourceQuota; echo $?`:   "ResourceQuota always applies.*\n1$",
		`$(muster test-cluster assets a)/etcd --listen-client-urls=http://0.0.0.0:2379; echo $?`:              "only on a loopback address.*\n1$",
		`$(muster test-cluster assets a)/kube-apiserver --feature-gates=WatchList=0; echo $?`:                 "cannot be disabled\n1$",
		`$(muster test-cluster assets a)/kube-apiserver --version`:                                            `^Kubernetes v1\.\d+\.`,
		`muster test-cluster run --controllers=-job true; echo $?`:                                            "use all,-job\n1$",
		`muster test-cluster run --parent $(sh -c 'echo $$'); echo $? $(ls)`:                                  `before it was ready: the parent process \d+ has exited\n1$`,
		`TMPDIR=. muster test-cluster run printenv TEST_ASSET_ETCD`:                                           "^/",
	} {
		if got := shell(t, t.TempDir(), script); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s\nprinted %q, want %q", script, got, want)
		}
	}
}
