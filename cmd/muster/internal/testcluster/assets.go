package testcluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/text/shell"
)

const scriptHeader = "#!/bin/sh\n# Written by muster test-cluster.\n"

// WriteAssets writes the programs that envtest runs to a directory. It returns the variables that select them, even if a
// Makefile sets KUBEBUILDER_ASSETS again.
func WriteAssets(dir string, o Options) (environment []string, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil { // The tests of each package run in its directory.
		return nil, err
	}
	// envtest first searches the help for flags of old versions, which is not worth starting the binary.
	run := `case $1 in -h | --help) echo 'See muster test-cluster assets --help.'; exit; esac` + "\nexec " + shell.Quote(self) + " test-cluster "
	options := fmt.Sprintf("--controllers=%s --scheduler=%t --nodes=%d --complete-jobs=%t --load-balancers=%t",
		shell.Quote(strings.Join(o.Controllers, ",")), o.Scheduler, o.Nodes, o.CompleteJobs, o.LoadBalancers)
	scripts := map[string]string{"etcd": run + "etcd", "kube-apiserver": run + "kube-apiserver " + options}
	for name := range scripts {
		if old, err := os.ReadFile(filepath.Join(dir, name)); err == nil && !strings.HasPrefix(string(old), scriptHeader) {
			return nil, fmt.Errorf("%s already has another %s: choose a new directory", dir, name)
		}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	for name, script := range scripts {
		if err := durable.ReplaceFileNoSync(filepath.Join(dir, name), []byte(scriptHeader+script+` --parent=$PPID -- "$@"`+"\n"), 0o755); err != nil {
			return nil, err
		}
	}
	if kubectl, err := exec.LookPath("kubectl"); err == nil {
		_ = os.Symlink(kubectl, filepath.Join(dir, "kubectl")) // Few suites need it, and an existing one serves as well.
	}
	return []string{"KUBEBUILDER_ASSETS=" + dir, "TEST_ASSET_ETCD=" + dir + "/etcd", "TEST_ASSET_KUBE_APISERVER=" + dir + "/kube-apiserver"}, nil
}

// RunEtcd takes etcd's arguments, and passes envtest's health check until ctx ends. The API server has its own store.
func RunEtcd(ctx context.Context, _ Options, args []string) error {
	flags := pflag.NewFlagSet("etcd", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	url := flags.String("listen-client-urls", "", "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	listener, err := listenOnLoopback(strings.TrimPrefix(*url, "http://"))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	mux := http.NewServeMux()
	mux.HandleFunc("/health", func(http.ResponseWriter, *http.Request) {})
	if err := http.Serve(listener, mux); ctx.Err() == nil {
		return err
	}
	return nil
}

func listenOnLoopback(hostPort string) (net.Listener, error) {
	address, err := net.ResolveTCPAddr("tcp", hostPort)
	if err != nil || !address.IP.IsLoopback() {
		return nil, fmt.Errorf("cannot listen on %q: a test cluster listens only on a loopback address, such as %s", hostPort, loopback)
	}
	return net.Listen("tcp", address.String())
}
