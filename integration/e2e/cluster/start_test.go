//go:build long

package cluster_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestStart makes a cluster of one machine by one command, with addresses of its own, and
// has a second machine join it as a server and a node, too. Pods run on both and reach each
// other's Services.
func TestStart(t *testing.T) {
	t.Parallel()
	group := fmt.Sprintf("/muster-start%d", os.Getpid())
	t.Cleanup(func() { removeCgroups(t, group) })
	run := func(name string, host byte, chosen string, more ...string) (*machine, *process, string) {
		m := newMachine(t, cluster, host)
		dir, config := filepath.Join(m.dir, "d"), filepath.Join(m.dir, "muster.yaml")
		settings := fmt.Sprintf("name: %s\nadvertise-address: %s\ndata-dir: %s\ncontainerd: %s\ncgroup-parent: %s/%s\n%s",
			name, m.ip, dir, containerd(t, m), group, name, chosen)
		harness.WriteFile(t, config, settings)
		systemd := listenAsSystemd(t, filepath.Join(m.dir, "notify"))
		p := m.start(t, append([]string{"env", "NOTIFY_SOCKET=" + systemd.LocalAddr().String(), harness.Muster(), "start", "--config", config}, more...)...)
		if err := isReady(systemd); err != nil {
			t.Fatalf("%v\n%s", err, p.log())
		}
		return m, p, filepath.Join(dir, "server", "kubeconfig")
	}
	m, first, kubeconfig := run("one", 224, "pod-cidr: 172.20.0.0/16\nnode-cidr-mask-size: 26\nservice-cidr: 172.21.0.0/24\ncluster-domain: k8s.example\n")
	c := &harness.Cluster{Name: "start", Dir: filepath.Dir(kubeconfig)}
	kubectl := func(stdin string, args ...string) string {
		t.Helper()
		out, err := c.Kubectl(t.Context(), harness.OwnKubectl(), stdin, args...)
		if err != nil {
			t.Fatalf("%v\n%s", err, first.log())
		}
		return out
	}
	harness.Must(t, c.LoadImages(t.Context()))
	kubectl("", "get", "node", "one") // since it is ready
	images := func(args ...string) string {
		t.Helper()
		out, err := m.run(t, append([]string{harness.Muster(), "image"}, append(args, "--kubeconfig", kubeconfig)...)...)
		if err != nil {
			t.Error(err)
		}
		return out
	}
	if list := images("ls"); !strings.Contains(list, "docker.io/jwilder/whoami:latest") || !strings.Contains(list, "docker.io/library/busybox:latest") {
		t.Errorf("image ls:\n%s", list)
	}
	runsPod := func(node string) {
		t.Helper()
		poll.NoError(t, func() error {
			_, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "wait", "--for=condition=Ready", "node/"+node)
			return err
		})
		kubectl(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"on-`+node+`","labels":{"on":"`+node+`"}},"spec":{"nodeName":"`+node+`","terminationGracePeriodSeconds":1,`+
			`"containers":[{"name":"c","image":"jwilder/whoami","ports":[{"containerPort":8000,"hostPort":8001}]}]}}`, "apply", "-f", "-")
		kubectl("", "wait", "--for=condition=Ready", "pod/on-"+node)
	}
	runsPod("one")
	healthy := regexp.MustCompile(`(?s)server\s+one\s+serving\s+ok.*node\s+one\s+server\s+ok.*node\s+ok.*containerd\s+ok.*proxy\s+ok.*dns\s+ok`)
	if out, err := m.run(t, harness.Muster(), "health", "--data-dir", filepath.Join(m.dir, "d")); err != nil || !healthy.MatchString(out) {
		t.Errorf("health: %v\n%s", err, out)
	}

	kubectl("", "expose", "pod", "on-one", "--name=web", "--port=8000", "--type=LoadBalancer")
	kubectl("", "wait", "--for=jsonpath={.status.loadBalancer.ingress[0].ip}="+m.ip, "service/web")

	_, second, _ := run("two", 223, "", "--join", c.Token(t, "--role", "server"))
	runsPod("two")
	// It was told the addresses when it joined. The first node answers for the load balancer
	// and for the pod's host port as well.
	kubectl(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"asker"},"spec":{"nodeName":"two","restartPolicy":"Never",`+
		`"containers":[{"name":"c","image":"busybox","command":["sh","-ec","for at in web.default.svc.k8s.example.:8000 `+m.ip+`:8000 `+m.ip+`:8001; do until wget -qO- http://$at; do sleep 0.1; done; done"]}]}}`, "apply", "-f", "-")
	kubectl("", "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/asker")
	keepsAddresses(t, m, kubeconfig, c.Token(t, "--role", "server"))
	images("remove", "busybox")
	if list := images("ls"); strings.Contains(list, "busybox") || !strings.Contains(list, "whoami") {
		t.Errorf("image ls without busybox:\n%s", list)
	}
	if out, err := m.run(t, harness.Muster(), "member", "--kubeconfig", kubeconfig); err != nil || !strings.Contains(out, "two") {
		t.Errorf("members: %v\n%s", err, out)
	}
	kubectl("", "delete", "pods", "--all")

	// Without its server, the second machine is a node still.
	if out, err := m.run(t, harness.Muster(), "member", "remove", "two", "--kubeconfig", kubeconfig); err != nil {
		t.Errorf("members remove: %v\n%s", err, out)
	}
	second.says(t, "this machine now runs only a node")
	runsPod("two")
	kubectl("", "delete", "pods", "--all")
}

// keepsAddresses has the addresses of the first machine's cluster refused when they are
// others, told to a machine that is to join, and carried over by a backup.
func keepsAddresses(t *testing.T, m *machine, kubeconfig, token string) {
	t.Helper()
	further := filepath.Join(m.dir, "further")
	m.refuses(t, []string{"server", "--data-dir", further, "--name", "three", "--advertise-address", m.ip, "--join", token, "--service-cidr", "10.96.0.0/12"},
		"--service-cidr 10.96.0.0/12: the cluster was created with 172.21.0.0/24")
	if _, err := os.Stat(further); err == nil {
		t.Error("the server that was refused has an identity")
	}
	// What else it finds about the machine is not of interest.
	if out, _ := m.run(t, harness.Muster(), "doctor", "--data-dir", further, "--kubeconfig", kubeconfig); !strings.Contains(out, "pod CIDR (172.20.0.0/16) or the Service CIDR (172.21.0.0/24)") {
		t.Errorf("doctor:\n%s", out)
	}
	m.refuses(t, []string{"server", "--data-dir", filepath.Dir(kubeconfig), "--name", "one", "--advertise-address", m.ip, "--pod-cidr", "172.30.0.0/16"},
		"--pod-cidr 172.30.0.0/16: the cluster was created with 172.20.0.0/16")
	backup, restored := filepath.Join(m.dir, "a.snap"), filepath.Join(m.dir, "restored")
	for _, args := range [][]string{
		{"backup", "save", backup, "--encrypt=false", "--kubeconfig", kubeconfig},
		{"backup", "restore-cluster", backup, "--data-dir", restored, "--name", "one", "--advertise-address", m.ip},
	} {
		if out, err := m.run(t, append([]string{harness.Muster()}, args...)...); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	m.refuses(t, []string{"server", "--data-dir", restored, "--name", "one", "--advertise-address", m.ip, "--cluster-domain", "cluster.local"},
		"--cluster-domain cluster.local: the cluster was created with k8s.example")
}

// listenAsSystemd receives what a service of Type=notify tells.
func listenAsSystemd(t *testing.T, path string) *net.UnixConn {
	t.Helper()
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// isReady waits until a service is.
func isReady(systemd *net.UnixConn) error {
	if err := systemd.SetReadDeadline(time.Now().Add(poll.Limit)); err != nil {
		return err
	}
	message := make([]byte, 100)
	n, err := systemd.Read(message)
	if err == nil && string(message[:n]) != "READY=1" {
		err = fmt.Errorf("systemd was told %q before the service was ready", message[:n])
	}
	return err
}

// removeCgroups removes what a node has made for its pods, in each hierarchy.
func removeCgroups(t *testing.T, group string) {
	t.Helper()
	var dirs []string
	for _, pattern := range []string{"/sys/fs/cgroup" + group, "/sys/fs/cgroup/*" + group} {
		found, _ := filepath.Glob(pattern)
		dirs = append(dirs, found...)
	}
	for _, dir := range dirs {
		var all []string
		_ = filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				all = append([]string{path}, all...)
			}
			return nil
		})
		for _, path := range all {
			if err := os.Remove(path); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestMachinesJoin lets in, by one token, a further server, which then serves
// alone what it was told, and a further node, which runs a pod.
func TestMachinesJoin(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 1, 1)
	harness.Must(t, c.LoadImages(t.Context()))
	serverMachine, nodeMachine := newMachine(t, c, 220), newMachine(t, c, 221)
	word := c.Token(t, "--role", "server")
	args := []string{"server", "--name", "further", "--advertise-address", serverMachine.ip, "--data-dir", filepath.Join(serverMachine.dir, "s")}
	further := serverMachine.start(t, append([]string{harness.Muster()}, append(args, "--join", word)...)...)
	further.says(t, "server is ready")
	out, err := harness.Run(t.Context(), "", harness.Muster(), "member", "--kubeconfig", c.Kubeconfig())
	if err != nil || !strings.Contains(out, serverMachine.ip+":6443") || !strings.Contains(out, "further is waiting for a third") {
		t.Errorf("members: %v\n%s", err, out)
	}
	if out, err := harness.Run(t.Context(), "", harness.OwnKubectl(), "--kubeconfig", c.Kubeconfig(), "--server", "https://"+serverMachine.ip+":6443", "get", "nodes"); err != nil || !strings.Contains(out, "node1") {
		t.Errorf("the further server does not serve: %v\n%s", err, out)
	}

	t.Run("without containerd", func(t *testing.T) {
		m := newMachine(t, c, 222)
		socket := filepath.Join(m.dir, "none.sock")
		m.start(t, harness.Muster(), "agent", "--name", "bare", "--node-ip", m.ip, "--data-dir", filepath.Join(m.dir, "a"), "--containerd", socket, "--join", word).
			says(t, "containerd is not responding at "+socket+": is it running?")
	})

	socket := containerd(t, nodeMachine)
	agent := nodeMachine.start(t, harness.Muster(), "agent", "--name", "further", "--node-ip", nodeMachine.ip,
		"--data-dir", filepath.Join(nodeMachine.dir, "a"), "--containerd", socket, "--join", word,
		"--cgroup-parent", "/muster-dev/"+c.Name+"/further")
	if err := poll.Until(t.Context(), func() error {
		_, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "wait", "--for=condition=Ready", "node/further")
		return err
	}); err != nil {
		t.Fatalf("%v\n%s", err, agent.log())
	}
	pod := `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"there"},"spec":{"nodeName":"further","terminationGracePeriodSeconds":1,"containers":[{"name":"c","image":"jwilder/whoami"}]}}`
	c.PipeToKubectl(t, pod, "apply", "-f", "-")
	if _, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "wait", "--for=condition=Ready", "pod/there"); err != nil {
		described, _ := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "describe", "pod", "there")
		t.Fatalf("%v\n%s\n%s", err, described, agent.log())
	}
	if _, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "delete", "pod", "there"); err != nil {
		t.Error(err)
	}

	// It takes the place of the first, which ends.
	out, err = harness.Run(t.Context(), "", harness.Muster(), "member", "replace", "server1", "further", "--kubeconfig", c.Kubeconfig())
	if err != nil || !strings.Contains(out, "server server1 removed\nNow the cluster has 1 voter") {
		t.Errorf("replace: %v\n%s", err, out)
	}
	endsSaying(t, c, "server1", "this server was removed from the cluster")
	out, err = harness.Run(t.Context(), "", harness.OwnKubectl(), "--kubeconfig", c.Kubeconfig(), "--server", "https://"+serverMachine.ip+":6443", "create", "configmap", "after")
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}

	// A token of another cluster was not meant for this directory.
	serverMachine.refuses(t, append(args, "--join", cluster.Token(t)), "a different cluster than the join token", "choose another --data-dir")
}

// containerd runs one for a machine and returns its socket.
func containerd(t *testing.T, m *machine) string {
	t.Helper()
	socket := filepath.Join(m.dir, "c.sock")
	config := filepath.Join(m.dir, "config.toml")
	harness.WriteFile(t, config, `version = 2
root = "`+filepath.Join(m.dir, "root")+`"
state = "`+filepath.Join(m.dir, "state")+`"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[grpc]
  address = "`+socket+`"
[plugins."io.containerd.internal.v1.opt"]
  path = "`+filepath.Join(m.dir, "opt")+`"
`)
	m.start(t, "containerd", "--config", config).says(t, "containerd successfully booted")
	return socket
}
