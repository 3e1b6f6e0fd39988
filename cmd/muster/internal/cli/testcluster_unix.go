//go:build unix

package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/cmd/muster/internal/testcluster"
	"github.com/musterhq/muster/internal/process/logging"
	"github.com/musterhq/muster/internal/process/logging/liblog"
	"github.com/musterhq/muster/internal/text/shell"
)

func newTestCluster() *cobra.Command {
	c := &cobra.Command{
		Use:        "test-cluster",
		Short:      "Run a temporary control plane for tests, without root",
		SuggestFor: []string{"envtest", "test"},
		Long: `Run a temporary control plane for the tests of an operator, a chart or a script. A test
cluster needs no privileges, listens on free loopback ports and keeps its objects in
memory. It runs no containers; for those, use muster dev.`,
	}
	c.AddCommand(newTestClusterRun(), newTestClusterAssets(),
		newEnvtestProgram("etcd", testcluster.RunEtcd), newEnvtestProgram("kube-apiserver", testcluster.RunKubeAPIServer))
	return c
}

// withTestCluster adds the flags that select a test cluster's components, and makes the command call run.
func withTestCluster(c *cobra.Command, run func(context.Context, testcluster.Options, []string) error) *cobra.Command {
	var o testcluster.Options
	c.Flags().StringSliceVar(&o.Controllers, "controllers", nil,
		"`NAMES` of the controllers to run, such as garbagecollector,namespace; all runs every controller, and all,-job omits one (default: none)")
	c.Flags().BoolVar(&o.Scheduler, "scheduler", false, "run the scheduler, which assigns pods to nodes")
	c.Flags().IntVar(&o.Nodes, "nodes", 0, "`NUMBER` of simulated nodes, which report their pods as running and ready")
	c.Flags().BoolVar(&o.CompleteJobs, "complete-jobs", true, "make the pods of Jobs and Helm hooks succeed immediately on simulated nodes; false keeps them running")
	c.Flags().BoolVar(&o.LoadBalancers, "load-balancers", true, "give Services of type LoadBalancer a simulated address, if the cluster has simulated nodes")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if o.Nodes < 0 || o.Nodes > testcluster.MaxNodes {
			return cmdline.UsageError(fmt.Errorf("--nodes %d: use a number from 0 to %d", o.Nodes, testcluster.MaxNodes))
		}
		level := "error"
		if cmdline.IsSet(c, cmdline.VerboseFlag) {
			level = "debug"
		}
		if o.Logger, err = logging.New(c.ErrOrStderr(), "text", level); err != nil {
			return err
		}
		liblog.Redirect(o.Logger)
		parent := os.Getppid()
		if c.Flags().Changed("parent") {
			parent, _ = c.Flags().GetInt("parent")
		}
		// Files are also removed if the terminal closes, or if the reader of the log has been killed.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
		ctx := testcluster.WithParent(c.Context(), parent)
		if !signal.Ignored(syscall.SIGHUP) {
			var stop context.CancelFunc
			ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
			defer stop()
		}
		return run(ctx, o, args)
	}
	return c
}

func newTestClusterRun() *cobra.Command {
	c := &cobra.Command{
		Use:        "run [-- COMMAND [ARGUMENT...]]",
		Short:      "Start a test cluster, and optionally run a command against it",
		SuggestFor: []string{"start", "up", "create"},
		Long: `Start a test cluster, run a command with KUBECONFIG set, and exit with the command's
status. Suites that use controller-runtime's envtest need no change: each of their
environments gets another test cluster with the same flags. If a suite skips its setup
when KUBECONFIG is set, begin the command with env -u KUBECONFIG.

Without a command, print the path of the kubeconfig when the cluster is ready, and run
until you interrupt the cluster or its parent process exits.`,
		Example: `  # Run an operator's tests
  muster test-cluster run -- go test ./...

  # Also collect garbage, and finish the deletion of namespaces
  muster test-cluster run --controllers garbagecollector,namespace -- make test

  # Install a chart on simulated nodes
  muster test-cluster run --controllers all --scheduler --nodes 3 -- helm install web ./chart --wait`,
	}
	c.Flags().SetInterspersed(false)
	c.Flags().Int("parent", 0, "stop the cluster when the process with this `PID` exits; 0 waits for a signal (default: the parent process)")
	path := c.Flags().String("write-kubeconfig", "", "`FILE` that holds the administrator's kubeconfig while the cluster runs (default: a temporary file)")
	return withTestCluster(c, func(ctx context.Context, o testcluster.Options, args []string) error {
		return testcluster.Run(ctx, o, *path, func(ctx context.Context, kubeconfig, dir string) error {
			if len(args) > 0 {
				variables, err := testcluster.WriteAssets(filepath.Join(dir, "assets"), o)
				if err != nil {
					return err
				}
				return runWithVariables(ctx, c, args, append(variables, "KUBECONFIG="+kubeconfig))
			}
			if cmdline.IsTerminal(c.OutOrStdout()) {
				kubeconfig = "The test cluster is ready. Press Ctrl-C to delete it. In another terminal, run:\n\n  export KUBECONFIG=" + shell.Quote(kubeconfig)
			}
			_, _ = fmt.Fprintln(c.OutOrStdout(), kubeconfig)
			<-ctx.Done()
			return nil
		})
	})
}

// runWithVariables runs a command, and returns its exit status as a shell reports it.
func runWithVariables(ctx context.Context, c *cobra.Command, args, variables []string) error {
	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.Env, command.Stdin, command.Stdout, command.Stderr = append(os.Environ(), variables...), c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr()
	command.Cancel, command.WaitDelay = func() error { return command.Process.Signal(syscall.SIGTERM) }, 10*time.Second
	if cmdline.IsTerminal(command.Stdin) {
		// Ctrl-C and Ctrl-\ reach the command too. A debugger continues after them, and a suite cleans up.
		signal.Ignore(syscall.SIGINT)                                           // Removes the handler of Main.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGQUIT) // The command would inherit an ignored signal.
	}
	err := command.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if status := exit.Sys().(syscall.WaitStatus); status.Signaled() {
			return podexec.ExitStatus(128 + status.Signal())
		}
		return podexec.ExitStatus(exit.ExitCode())
	}
	return err
}

func newTestClusterAssets() *cobra.Command {
	c := &cobra.Command{
		Use:   "assets DIR",
		Short: "Write a directory for KUBEBUILDER_ASSETS, and print its path",
		Long: `Write scripts named kube-apiserver and etcd, with which controller-runtime's envtest starts
test clusters, and print their directory. Use the directory where you cannot wrap the
tests in muster test-cluster run, such as in an editor.

The script kube-apiserver honours each of Kubernetes' flags, ignores it if it only tunes
the server, or exits with the reason why the flag is not supported.`,
		Example: `  export KUBEBUILDER_ASSETS=$(muster test-cluster assets bin/muster-assets)`,
		Args:    cmdline.ExactArgs(1),
	}
	return withTestCluster(c, func(ctx context.Context, o testcluster.Options, args []string) error {
		dir, err := filepath.Abs(args[0])
		if err != nil {
			return err
		}
		return testcluster.Run(ctx, o, "", func(context.Context, string, string) error { // The start has checked the flags.
			if _, err = testcluster.WriteAssets(dir, o); err == nil {
				_, err = fmt.Fprintln(c.OutOrStdout(), dir)
			}
			return err
		})
	})
}

// newEnvtestProgram returns the command behind one of the assets.
func newEnvtestProgram(name string, run func(context.Context, testcluster.Options, []string) error) *cobra.Command {
	c := &cobra.Command{Use: name, Short: "Stand in for " + name + " in envtest", Hidden: true}
	c.Flags().Int("parent", 0, "`PID` of the tests")
	return withTestCluster(c, func(ctx context.Context, o testcluster.Options, args []string) error {
		err := run(ctx, o, args)
		// envtest discards the output, and reports only a timeout. On Linux, the cause can go to the output of the tests.
		if stderr, _ := os.Readlink("/proc/self/fd/2"); err != nil && ctx.Err() == nil && stderr == os.DevNull {
			if tests, failed := os.OpenFile(fmt.Sprintf("/proc/%d/fd/2", os.Getppid()), os.O_WRONLY|os.O_APPEND, 0); failed == nil {
				_, _ = fmt.Fprintln(tests, "muster:", err)
				_ = tests.Close()
			}
		}
		return err
	})
}
