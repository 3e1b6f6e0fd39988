package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/integration/framework/harness"
)

const (
	// Address is added to the loopback interface for Muster, because the endpoint of the Service
	// "kubernetes" cannot be a loopback address. Simulated nodes use the rest of its /24.
	Address = "198.51.100.1"
	// profilerAddress is where testdata/profiler.go listens.
	profilerAddress = "127.0.0.1:6060"
)

// StartMuster runs `muster server`, and waits until its controllers run.
func (c *ControlPlane) StartMuster(ctx context.Context, binary string) error {
	if err := harness.RequireIsolation(); err != nil {
		return err
	}
	if _, err := harness.Run(ctx, "", "ip", "address", "replace", Address+"/24", "dev", "lo"); err != nil {
		return err
	}
	data := filepath.Join(c.Dir, "data")
	c.Kubeconfig = filepath.Join(data, "kubeconfig")
	if err := c.run(binary, "server", "--name=server", "--data-dir="+data, "--advertise-address="+Address, "--pod-cidr="+c.PodCIDR); err != nil {
		return err
	}
	return c.Await(ctx, defaultAccount)
}

// Profile profiles Muster until stop is called, and writes PREFIX.cpu.pprof, PREFIX.heap.pprof and
// PREFIX.heap-before.pprof. Each heap profile forces a garbage collection.
func (c *ControlPlane) Profile(ctx context.Context, prefix string) (stop func() error, err error) {
	get := func(path string) ([]byte, error) {
		return request(ctx, http.DefaultClient, http.MethodGet, "http://"+profilerAddress+path, nil)
	}
	save := func(path, name string) error {
		data, err := get(path)
		if err != nil {
			return fmt.Errorf("profile Muster, which needs the binary of make bench PROFILE=DIR: %w", err)
		}
		return errors.Join(os.MkdirAll(filepath.Dir(prefix), 0o755), os.WriteFile(prefix+"."+name+".pprof", data, 0o644))
	}
	// A server that has just started may not listen yet.
	if err := load.Until(ctx, 10*time.Second, func() error { return save("/heap", "heap-before") }); err != nil {
		return nil, err
	}
	_, err = get("/start")
	return func() error { return errors.Join(save("/cpu", "cpu"), save("/heap", "heap")) }, err
}
