package doctor

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// below writes files into a directory that stands for a machine's root.
func below(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, content := range files {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestKernelAt(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write([]byte("# Linux\nCONFIG_VETH=y\n# CONFIG_BRIDGE is not set\n")); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	k := kernelAt(below(t, map[string]string{
		"proc/config.gz":                  packed.String(),
		"lib/modules/6.1/modules.dep":     "kernel/net/nf-tables.ko.xz: kernel/net/nfnetlink.ko.xz\n",
		"lib/modules/6.1/modules.builtin": "kernel/fs/overlay.ko\n",
		"sys/module/vxlan/refcnt":         "0",
	}), "6.1")
	got := k.missing([]feature{{"veth", "VETH"}, {"nf_tables", ""}, {"overlay", ""}, {"vxlan", ""}, {"bridge", "BRIDGE"}})
	if !slices.Equal(got, []string{"bridge"}) || !k.Installed {
		t.Errorf("missing %v of %+v", got, k)
	}
	if k := kernelAt(t.TempDir(), "6.1"); k.Options != nil || k.Installed {
		t.Errorf("nothing tells, but %+v", k)
	}
}

func TestListening(t *testing.T) {
	for line, want := range map[string]string{
		"   0: 0100007F:192B 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 1136 1":                                "127.0.0.1:6443",
		"   1: 00000000000000000000000000000000:280A 00000000000000000000000000000000:0000 0A 0:0 00:0 0 0 0 1136 1":            "[::]:10250",
		"   2: 0000000000000000FFFF00000100000A:1F0A 00000000000000000000000000000000:0000 07 0:0 00:0 0 0 0 1136 2":            "10.0.0.1:7946",
		"   3: 0100007F:192B 0100007F:9A9A 01 00000000:00000000 00:00000000 00000000 0 0 1136 1":                                "",
		"  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode                     ": "",
	} {
		address, inode, ok := listening(line)
		if ok != (want != "") || (ok && (address.String() != want || inode != "1136")) {
			t.Errorf("%q: %s %s %v", line, address, inode, ok)
		}
	}
}

// Each machine tries the ports that it uses, and no others.
func TestEndpoints(t *testing.T) {
	servers := []*clusterv1.Member{{Id: "s1", RaftAddress: "10.0.0.1:6444", ApiAddress: "10.0.0.1:6442", RestAddress: "10.0.0.1:6443"}, {Id: "new", RaftAddress: "10.0.0.9:6444"}}
	var nodes []*corev1.Node
	for _, ip := range []string{"10.0.0.1", "10.0.0.2"} {
		nodes = append(nodes, &corev1.Node{Name: ip, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
			{Type: corev1.NodeHostName, Address: "x"}, {Type: corev1.NodeInternalIP, Address: ip},
		}}})
	}
	tunnelled := nodes[1].DeepCopy()
	tunnelled.Name, tunnelled.Annotations = "home", map[string]string{nodelink.TunnelAnnotation: "true"}
	nodes = append(nodes, tunnelled)
	for name, test := range map[string]struct {
		here access
		want []string
	}{
		"a tunnelled node": {access{node: true, nodeName: "home"}, []string{"10.0.0.1:6442", "10.0.0.1:6443"}},
		"a client":         {access{}, []string{"10.0.0.1:6442", "10.0.0.1:6443"}},
		"a node":           {access{node: true}, []string{"10.0.0.1:6442", "10.0.0.1:6443", "10.0.0.1:7946", "10.0.0.1:7947", "10.0.0.2:7946", "10.0.0.9:7946"}},
		"a server": {access{server: true}, []string{"10.0.0.1:10250", "10.0.0.1:6442", "10.0.0.1:6443", "10.0.0.1:6444", "10.0.0.1:7946", "10.0.0.1:7947",
			"10.0.0.2:10250", "10.0.0.2:7946", "10.0.0.9:6444", "10.0.0.9:7946"}},
	} {
		shown := nodes
		if !test.here.server && !test.here.node {
			shown = nil // it asks for none
		}
		var got []string
		for _, d := range test.here.endpoints(servers, shown) {
			got = append(got, d.Address)
		}
		slices.Sort(got)
		if !slices.Equal(got, test.want) {
			t.Errorf("%s tries %v, want %v", name, got, test.want)
		}
	}
}

// A kubeconfig may name nothing but a balancer, whose port is that of Kubernetes: it leads
// to gRPC only who asks for it.
func TestAsksThroughABalancer(t *testing.T) {
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssuePair(pki.AdminIdentity(), nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for name, ask := range map[string]func(access, context.Context) error{
		"members":   func(a access, ctx context.Context) error { _, err := a.members(ctx); return err },
		"addresses": func(a access, ctx context.Context) error { _, err := a.fetchPlan(ctx); return err },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var offered atomic.Pointer[[]string]
		lis, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			offered.Store(&hello.SupportedProtos)
			cancel()
			return nil, errors.New("no server")
		}})
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		serving.Go(func() {
			for {
				conn, err := lis.Accept()
				if err != nil {
					return
				}
				_ = conn.(*tls.Conn).HandshakeContext(ctx)
				_ = conn.Close()
			}
		})
		_ = ask(access{GRPC: []string{lis.Addr().String()}, KeyPair: pair}, ctx) // there is no server
		_ = lis.Close()
		serving.Wait()
		cancel()
		if got := offered.Load(); got == nil || !slices.Contains(*got, sdk.ALPN) {
			t.Errorf("%s: offers %v", name, got)
		}
	}
}

func TestQueryDNS(t *testing.T) {
	const apiName = "kubernetes.default.svc.k8s.example."
	packets, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var knows atomic.Bool
	knows.Store(true)
	server := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		if knows.Load() {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: apiName, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(10, 96, 0, 1)}}
		}
		_ = w.WriteMsg(reply)
	})}
	done := make(chan error, 1)
	go func() { done <- server.ActivateAndServe() }()
	address := packets.LocalAddr().String()
	if _, err := queryDNS(t.Context(), address, apiName); err != nil {
		t.Error(err)
	}
	knows.Store(false)
	if _, err := queryDNS(t.Context(), address, apiName); err == nil {
		t.Error("it does not know the API, and nobody says so")
	}
	_ = packets.Close()
	<-done
}

// The file that the disk is measured by does not stay, and a directory that is not there
// yet is not made.
func TestReadSync(t *testing.T) {
	dir := t.TempDir()
	if got := nearestExisting(filepath.Join(dir, "not", "yet")); got != dir {
		t.Errorf("measures at %s, not %s", got, dir)
	}
	took, err := readSync(dir)(t.Context())
	left, _ := os.ReadDir(dir)
	if err != nil || took <= 0 || len(left) != 0 {
		t.Errorf("%s, %v, leaves %v", took, err, left)
	}
	if _, err := readSync(filepath.Join(dir, "none"))(t.Context()); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func TestNoContainerd(t *testing.T) {
	_, err := readContainerd(filepath.Join(t.TempDir(), "none.sock"), "")(t.Context())
	if fault := (*Fault)(nil); !errors.As(err, &fault) || fault.Remedy == "" {
		t.Errorf("got %v", err)
	}
}

func TestStoppedUpgrader(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir)
	// systemctl is sh, so its subcommands are the scripts in the directory.
	if err := errors.Join(os.Symlink("/bin/sh", "systemctl"), os.WriteFile("cat", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for state, want := range map[string]bool{"active": false, "inactive": true, "failed": true, "activating": true} {
		if err := os.WriteFile("is-active", []byte("echo "+state), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := readStoppedUpgrader() != nil; got != want {
			t.Errorf("an upgrader that is %s is reported: %t", state, got)
		}
	}
}
