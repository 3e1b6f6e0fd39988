package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/rpc"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/musterhq/muster/integration/bench/load"
)

// nomadConfig is a durable server without TLS and ACLs. Only clients run fingerprinters, so the server
// contacts no cloud metadata service.
const nomadConfig = `
bind_addr            = "127.0.0.1"
disable_update_check = true
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
server    { enabled = true, bootstrap_expect = 1, heartbeat_grace = "1h" }
client    { enabled = false }
consul    { auto_advertise = false, server_auto_join = false, client_auto_join = false }
limits    { http_max_conns_per_client = 0, rpc_max_conns_per_client = 0 }
`

// nomadJob has one task, although the benchmark's pod has two containers, because Nomad signs an identity for
// each task that it places. Without an update strategy, Nomad creates no deployment.
const nomadJob = `{"Job": {"ID": %q, "Type": "service", "TaskGroups": [{"Name": "app", "Count": %d,
  "Update": {"MaxParallel": 0}, "Meta": {"app": "bench"}, "Tasks": [
  {"Name": "web", "Driver": "docker", "Config": {"image": "registry.example.com/team/web:v1.2.3"}, "Resources": {"CPU": 1, "MemoryMB": 10}}]}]}}`

const nomadAPI, nomadRPC = "http://127.0.0.1:4646/v1", "127.0.0.1:4647"

// StartNomad runs a Nomad server, and waits until it is the leader.
func (c *ControlPlane) StartNomad(ctx context.Context) error {
	if err := os.WriteFile(filepath.Join(c.Dir, "nomad.hcl"), []byte(nomadConfig), 0o600); err != nil {
		return err
	}
	if err := c.run(Nomad.path("nomad"), "agent", "-config=nomad.hcl", "-data-dir="+filepath.Join(c.Dir, "data")); err != nil {
		return err
	}
	return c.until(ctx, func() error {
		// A stale read, because Nomad retries a consistent read with a backoff.
		leader, err := request(ctx, http.DefaultClient, http.MethodGet, nomadAPI+"/status/leader?stale", nil)
		if err == nil && !strings.Contains(string(leader), nomadRPC) {
			return errors.New("nomad has no leader")
		}
		return err
	})
}

// RegisterNomadNodes registers ready nodes that run nothing, through the RPC API of Nomad's clients.
func (c *ControlPlane) RegisterNomadNodes(ctx context.Context, nodes int) error {
	type object = map[string]any
	handle := &codec.MsgpackHandle{}
	return load.Each(ctx, 32, nodes, func(ctx context.Context, i int) error {
		conn, err := net.Dial("tcp", nomadRPC)
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := conn.Write([]byte{1}); err != nil { // Selects RPC instead of Raft.
			return err
		}
		client, secret := rpc.NewClientWithCodec(codec.GoRpc.ClientCodec(conn, handle)), uuid.NewUUID()
		// The server's keyring becomes ready shortly after the election.
		return c.until(ctx, func() error {
			return client.Call("Node.Register", object{"Region": "global", "Node": object{
				"ID": uuid.NewUUID(), "SecretID": secret, "Name": fmt.Sprintf("fleet-%04d", i), "Datacenter": "dc1", "Status": "ready",
				"Attributes": object{"kernel.name": "linux", "nomad.version": Nomad.Version},
				"Drivers":    object{"docker": object{"Detected": true, "Healthy": true}},
				"NodeResources": object{
					"Cpu": object{"CpuShares": 96000, "TotalCpuCores": 32}, "Memory": object{"MemoryMB": 256 << 10}, "Disk": object{"DiskMB": 1 << 20},
					"Networks": []object{{"Mode": "host", "Device": "eth0", "IP": "192.0.2.1", "CIDR": "192.0.2.1/32", "MBits": 1000}},
				},
			}}, &struct{}{})
		})
	})
}

// PlaceNomadJobs registers jobs of count allocations each, and waits until all allocations have a node.
func (c *ControlPlane) PlaceNomadJobs(ctx context.Context, prefix string, callers, jobs, count int) error {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers, DisableCompression: true}}
	defer client.CloseIdleConnections()
	name := func(i int) string { return fmt.Sprintf("%s-%05d", prefix, i) }
	err := load.Each(ctx, callers, jobs, func(ctx context.Context, i int) error {
		_, err := request(ctx, client, http.MethodPut, nomadAPI+"/jobs", strings.NewReader(fmt.Sprintf(nomadJob, name(i), count)))
		return err
	})
	if err != nil {
		return err
	}
	return c.until(ctx, func() error {
		// Listing all jobs would slow the server down, so wait for the last job first.
		if err := placed(ctx, client, name(jobs-1), count); err != nil {
			return err
		}
		return placed(ctx, client, prefix, jobs*count)
	})
}

func placed(ctx context.Context, client *http.Client, prefix string, want int) error {
	data, err := request(ctx, client, http.MethodGet, nomadAPI+"/jobs?prefix="+prefix, nil)
	if err != nil {
		return err
	}
	var jobs []struct {
		JobSummary struct {
			Summary map[string]struct{ Starting int }
		}
	}
	if err := json.Unmarshal(data, &jobs); err != nil {
		return err
	}
	for _, job := range jobs {
		want -= job.JobSummary.Summary["app"].Starting
	}
	if want != 0 {
		return fmt.Errorf("jobs %s*: %d allocations are not placed", prefix, want)
	}
	return nil
}
