package combined

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
)

func TestReadyAfterServerAndNode(t *testing.T) {
	calls := 0
	server, node := afterBoth(func() { calls++ })
	node()
	node() // registered again, at another address
	if calls != 0 {
		t.Error("ready without its server")
	}
	server()
	if calls != 1 {
		t.Errorf("told %d times", calls)
	}
}

// A cluster must not be formed under a name by which its own node is not let in.
func TestNamesOfNodes(t *testing.T) {
	for name, better := range map[string]string{"node-1": "", "a.example": "", "My_PC": "--name my-pc", "_": "--name node1"} {
		if err := checkName(name); (err == nil) != (better == "") || (err != nil && !strings.HasSuffix(err.Error(), better)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Nobody can give a token to the node of muster start: it gets one from its server, also after
// a long rest, and where it lost its power while it got a restored cluster's identity.
func TestNodeNeedsAToken(t *testing.T) {
	cluster, err := provision.NewCluster("c")
	if err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(node string) error{
		"": func(string) error { return nil },
		"expired": func(node string) error {
			pair, err := join.LoadPair(node, provision.NodePair)
			if err != nil {
				return err
			}
			cert, key, err := cluster.CA.Issue(pair.Identity(), nil, -time.Second)
			if err != nil {
				return err
			}
			return pair.Replace(cert, key)
		},
		"damaged": func(node string) error { return os.Truncate(filepath.Join(join.PKIDir(node), "node.key"), 0) },
		"interrupted": func(node string) error {
			m, err := join.LoadMembership(node)
			if err != nil {
				return err
			}
			m.Moving = true
			return m.Save(node)
		},
	} {
		var c Config
		dir := t.TempDir()
		c.Server.DataDir, c.Node.DataDir = filepath.Join(dir, "server"), filepath.Join(dir, "agent")
		server := provision.Server{DataDir: c.Server.DataDir, Name: "one", Addresses: []string{"192.0.2.1"}, Servers: []string{"192.0.2.1"}}
		if err := cluster.WriteServer(server); err != nil {
			t.Fatal(err)
		}
		if err := cluster.WriteNode(c.Node.DataDir, "one", server.Servers); err != nil {
			t.Fatal(err)
		}
		if err := spoil(c.Node.DataDir); err != nil {
			t.Fatal(err)
		}
		if c.enrolled() != (name == "") {
			t.Errorf("%q: enrolled is %v", name, c.enrolled())
		}
	}
}

// After a restore on a new machine, the backup has the Node but the machine has no key for it.
func TestNodeGetsTheNameOfItsServer(t *testing.T) {
	cluster, err := provision.NewCluster("c")
	if err != nil {
		t.Fatal(err)
	}
	var c Config
	c.Server.DataDir, c.Node.DataDir = t.TempDir(), t.TempDir()
	if err := cluster.WriteServer(provision.Server{DataDir: c.Server.DataDir, Name: "one"}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"one": "one", "renamed": ""} {
		c.Node.Name = name
		if strings.Join(c.ownNode(), ",") != want {
			t.Errorf("the token of node %s is for %q", name, c.ownNode())
		}
	}
}

func TestServiceStartsAlthoughItsServerKeepsFailing(t *testing.T) {
	cluster, err := provision.NewCluster("c")
	if err != nil {
		t.Fatal(err)
	}
	c, ready := Config{Logger: slog.New(slog.DiscardHandler)}, false
	c.Server.DataDir, c.Node.DataDir, c.Server.Ready = t.TempDir(), t.TempDir(), func() { ready = true }
	servers := []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}
	if err := cluster.WriteServer(provision.Server{DataDir: c.Server.DataDir, Name: "one", Servers: servers}); err != nil {
		t.Fatal(err)
	}
	if err := cluster.WriteNode(c.Node.DataDir, "one", servers); err != nil {
		t.Fatal(err)
	}
	for _, repeated := range []bool{false, true} {
		if restarts := c.restartServer(io.EOF, repeated, time.Second); restarts != repeated || ready != repeated {
			t.Errorf("repeated %t: restarts %t, ready %t", repeated, restarts, ready)
		}
		if !c.restartServer(syscall.EROFS, repeated, time.Second) {
			t.Errorf("repeated %t: a read-only disk stops the node", repeated)
		}
	}
}

func TestNodeOfAClusterCreatesNoSecondCluster(t *testing.T) {
	cluster, err := provision.NewCluster("c")
	if err != nil {
		t.Fatal(err)
	}
	var c Config
	c.Node.DataDir = t.TempDir()
	if err := c.checkNewServer(); err != nil {
		t.Errorf("on a new machine: %v", err)
	}
	if err := cluster.WriteNode(c.Node.DataDir, "one", []string{"192.0.2.1"}); err != nil {
		t.Fatal(err)
	}
	if c.checkNewServer() == nil {
		t.Error("a server without a token may start")
	}
	c.Server.Join = "token"
	if err := c.checkNewServer(); err != nil {
		t.Errorf("with a token: %v", err)
	}
}
