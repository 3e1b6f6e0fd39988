// Package controlplane runs one server of Muster, Kubernetes or Nomad, without nodes. The servers use fixed
// ports, and start only under scripts/isolate.
package controlplane

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/integration/bench/process"
	"github.com/musterhq/muster/integration/framework/harness"
)

const (
	timeout = 5 * time.Minute
	// defaultAccount exists as soon as the controllers run.
	defaultAccount = "/api/v1/namespaces/default/serviceaccounts/default"
)

// ControlPlane is the processes of one server. Call one of the Start methods, and then Stop, even after an error.
type ControlPlane struct {
	// Dir is an empty directory for the data.
	Dir string
	// LogPrefix and the name of a program form the path of its log.
	LogPrefix string
	// PodCIDR is divided among the nodes. Nomad ignores it.
	PodCIDR string

	// Kubeconfig is the path of the administrator's kubeconfig after the start. Nomad has none.
	Kubeconfig string
	// Processes are in the order of their start.
	Processes []*process.Process
}

// Stop kills all processes.
func (c *ControlPlane) Stop() {
	for _, p := range slices.Backward(c.Processes) {
		p.Kill()
	}
}

func (c *ControlPlane) run(program string, args ...string) error {
	if err := harness.RequireIsolation(); err != nil {
		return err
	}
	p := &process.Process{
		Args: append([]string{program}, args...), Dir: c.Dir, Log: c.LogPrefix + filepath.Base(program) + ".log",
		Env: []string{"MUSTER_PROFILER=" + profilerAddress},
	}
	c.Processes = append(c.Processes, p)
	return p.Start()
}

// until waits for check to succeed, and fails early if a process exits.
func (c *ControlPlane) until(ctx context.Context, check func() error) error {
	var exited error
	err := load.Until(ctx, timeout, func() error {
		for _, p := range c.Processes {
			exited = p.Exited()
			if exited != nil {
				return nil
			}
		}
		return check()
	})
	if err != nil {
		return fmt.Errorf("%w; see %s*.log", err, c.LogPrefix)
	}
	return exited
}

// Await waits until the Kubernetes API serves a path.
func (c *ControlPlane) Await(ctx context.Context, path string) error {
	return c.until(ctx, func() error {
		config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig)
		if err != nil {
			return err
		}
		client, err := rest.HTTPClientFor(config)
		if err == nil {
			_, err = request(ctx, client, http.MethodGet, config.Host+path, nil)
		}
		return err
	})
}

// request returns the body of a successful response.
func request(ctx context.Context, client *http.Client, method, url string, body io.Reader) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, response.Status, data)
	}
	return data, err
}
