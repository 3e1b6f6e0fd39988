// Package harness runs clusters of real processes for tests and benchmarks, with the same commands that
// users run.
package harness

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Cluster is a `muster dev` cluster.
type Cluster struct {
	// Name of the cluster, as dev up --name takes it.
	Name string
	// Dir holds its data, logs and kubeconfig.
	Dir string
}

// Root is the repository's root directory.
func Root() string { return root }

// root is found before anything changes the working directory. Binaries do not say where
// their source is: they are built with -trimpath.
var root = above("go.work")

// above is the directory that has the file, this one or the next above it that does.
func above(file string) string {
	dir, err := os.Getwd()
	if err != nil {
		panic(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			return dir // Nothing is found there, and the error names the path.
		}
		dir = filepath.Dir(dir)
	}
}

// Muster is the path of the binary under test, made by `make build`.
func Muster() string { return filepath.Join(Root(), "bin", "muster") }

// Up starts a cluster and loads the example images. dir must not exist yet.
func Up(ctx context.Context, name, dir string, servers, nodes int) (*Cluster, error) {
	return UpBy(ctx, Muster(), name, dir, servers, nodes, OwnNames())
}

// OwnNames is the flag of dev up that keeps the DNS questions of a cluster on its nodes.
// The released version lacks it.
func OwnNames() string {
	return "--resolv-conf=" + filepath.Join(Root(), "integration", "framework", "harness", "resolv.conf")
}

// UpBy is Up by another binary, which the cluster then runs.
func UpBy(ctx context.Context, muster, name, dir string, servers, nodes int, flags ...string) (*Cluster, error) {
	c := &Cluster{Name: name, Dir: dir}
	if err := RequireIsolation(); err != nil {
		return c, err
	}
	args := []string{"dev", "up", "--name", name, "--data-dir", dir, "--servers", fmt.Sprint(servers), "--nodes", fmt.Sprint(nodes)}
	_, err := Run(ctx, "", muster, append(args, flags...)...)
	return c, err
}

// LoadImages puts the example images into the cluster's registry.
func (c *Cluster) LoadImages(ctx context.Context) error {
	archives, err := filepath.Glob(filepath.Join(Root(), "build", "images", "*.tar"))
	if err != nil || len(archives) == 0 {
		return fmt.Errorf("no image archives in build/images (make images): %w", err)
	}
	_, err = Run(ctx, "", Muster(), append([]string{"image", "load", "--kubeconfig", c.Kubeconfig()}, archives...)...)
	return err
}

// Kubeconfig is the admin's.
func (c *Cluster) Kubeconfig() string { return filepath.Join(c.Dir, "kubeconfig") }

// Dev runs `muster dev VERB ...` on the cluster.
func (c *Cluster) Dev(ctx context.Context, verb string, args ...string) (string, error) {
	all := append([]string{"dev", verb, "--name", c.Name, "--data-dir", c.Dir}, args...)
	return Run(ctx, "", Muster(), all...)
}

// Exec runs a command on a member.
func (c *Cluster) Exec(ctx context.Context, member string, command ...string) (string, error) {
	return c.Dev(ctx, "exec", append([]string{member, "--"}, command...)...)
}

// Kubectl runs a kubectl against the cluster.
func (c *Cluster) Kubectl(ctx context.Context, binary, stdin string, args ...string) (string, error) {
	return Run(ctx, stdin, binary, append([]string{"--kubeconfig", c.Kubeconfig()}, withTimeout(args)...)...)
}

// Down ends the cluster.
func (c *Cluster) Down(ctx context.Context) error {
	_, err := c.Dev(ctx, "down")
	return err
}

// OwnKubectl is the kubectl that `make build` makes.
func OwnKubectl() string { return filepath.Join(Root(), "bin", "kubectl") }

// DebianKubectl is the one of Debian's package kubernetes-client, as
// scripts/debian/file unpacks it.
func DebianKubectl() string { return filepath.Join(Root(), "build", "debian", "usr", "bin", "kubectl") }

// Run runs a command to its end and returns what it printed, both streams
// together. A failure's error quotes it.
func Run(ctx context.Context, stdin, name string, args ...string) (string, error) {
	return run(exec.CommandContext(ctx, name, args...), stdin)
}

func run(cmd *exec.Cmd, stdin string) (string, error) {
	var out bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &out
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w\n%s", filepath.Base(cmd.Path), strings.Join(cmd.Args[1:], " "), err, out.String())
	}
	return out.String(), nil
}

// Output runs a command and returns what it writes to its standard output, as a
// script would take it.
func Output(ctx context.Context, name string, args ...string) (string, error) {
	return output(exec.CommandContext(ctx, name, args...))
}

func output(cmd *exec.Cmd) (string, error) {
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.Output()
	if err != nil {
		return string(out), fmt.Errorf("%s %s: %w\n%s", filepath.Base(cmd.Path), strings.Join(cmd.Args[1:], " "), err, complaints.String())
	}
	return string(out), nil
}
