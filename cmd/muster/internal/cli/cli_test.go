package cli_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/server"
)

func run(args ...string) (code int, out, errOut string) {
	var stdout, stderr bytes.Buffer
	code = cli.Main(cli.Command(), args, &stdout, &stderr)
	return code, stdout.String(), stderr.String()
}

func TestUsageErrors(t *testing.T) {
	t.Setenv("KUBECONFIG", "/none")
	tests := []struct {
		args []string
		code int
		want string
	}{
		{[]string{"dev", "up", "--no-such-flag"}, 2, "See `muster dev up --help`"},
		{[]string{"dev", "kill"}, 2, "muster dev kill needs MEMBER\n"},
		{[]string{"dev", "exec", "node1"}, 2, `muster dev exec needs MEMBER -- COMMAND [ARGUMENT...], got ["node1"]`},
		{[]string{"token", "user"}, 2, "muster token user needs NAME"},
		{[]string{"image", "load"}, 2, "muster image load needs FILE.tar..."},
		{[]string{"image", "pack", "--image", "a:b"}, 2, "(--file or --base)"},
		{[]string{"dev", "kill", "server1", "--name", "none"}, 1, "start one with `muster dev up --name none`"},
		{[]string{"dev", "up", "--servers", "2"}, 1, "choose 1, 3, 5"},
		{[]string{"token", "create"}, 1, "--kubeconfig"},
		{[]string{"token", "create", "--role", "king"}, 2, "choose node, server, scheduler or controller-manager"},
		{[]string{"server", "--log-level", "chatty"}, 2, "choose debug, info"},
		{[]string{"server", "--data-dir", "/none/x", "--advertise-address", "here"}, 1, "--advertise-address"},
		{[]string{"server", "--load-balancer-pool", "192.168.1.9-192.168.1.1"}, 2, `ends before it begins; did you mean 192.168.1.1-192.168.1.9?`},
		{[]string{"server", "--disable", "load-balancer,servicelb"}, 2, `cannot disable unknown component "servicelb": valid components are load-balancer`},
		{[]string{"no-such-command"}, 2, "unknown command"},
		{[]string{"reset"}, 2, "muster uninstall"},
		{[]string{"join", "--token", "x"}, 2, "`muster start --join TOKEN`"},
		{[]string{"get", "nodes"}, 2, "use kubectl for that"},
		{[]string{"get", "pods", "-o", "wide"}, 2, "use kubectl for that"},
		{[]string{"server", "list"}, 2, "`muster member list` lists the servers"},
		{[]string{"restore"}, 2, "`muster restore --list` shows the applications"},
		{[]string{"backup", "restore", "monday.snap"}, 2, "use `muster backup restore-cluster`"},
		{[]string{"snapshot", "save"}, 2, "did you mean `muster backup`?"},
		{[]string{"member", "lsit"}, 2, "did you mean `muster member list`?"},
		{[]string{"member", "add"}, 2, "`muster start --join TOKEN`"},
		{[]string{"image", "remove"}, 2, "muster image remove needs IMAGE"},
		{[]string{"image", "rm", "app"}, 2, "did you mean `muster image remove`?"},
		{[]string{"image", "push", "app"}, 2, "did you mean `muster image load`?"},
		{[]string{"node", "status"}, 2, "; subcommands: list, revoke\n"},
		{[]string{"install"}, 2, "install.sh"},
		{[]string{"volume", "remove", "data"}, 2, "reclaim policy"},
		{[]string{"certificate", "rotate"}, 2, "`muster certificate renew`"},
		{[]string{"agent", "--token", "x"}, 2, "did you mean `--join`?"},
		{[]string{"start", "--node-ip", "10.0.0.1"}, 2, "did you mean `--advertise-address`?"},
		{[]string{"agent", "--advertise-address", "10.0.0.1"}, 2, "did you mean `--node-ip`?"},
		{[]string{"image", "lod"}, 2, "did you mean `muster image load`?"},
		{[]string{"help", "sever"}, 2, "did you mean `muster server`?"},
		{[]string{"help", "dev", "upp"}, 2, "did you mean `muster dev up`?"},
		{[]string{"member", "-o", "xml"}, 2, `--output "xml": choose table, json or yaml`},
		{[]string{"sever"}, 2, "did you mean `muster server`?"},
		{[]string{"dev", "upp"}, 2, "did you mean `muster dev up`?"},
		{[]string{"token", "polish"}, 2, `unknown command "polish" for "muster token"`},
		{[]string{"server", "--jion", "x"}, 2, "did you mean `--join`?"},
		{[]string{"start", "--cluster-cidr", "10.1.0.0/16"}, 2, "did you mean `--pod-cidr`?"},
		{[]string{"server", "--data-dir", t.TempDir(), "--advertise-address", "127.0.0.1", "--pod-cidr", "10.1.0.0/33"}, 1, "use a CIDR like 10.244.0.0/16"},
		{[]string{"agent", "--nodeip=1"}, 2, "unknown flag: --nodeip; did you mean `--node-ip`?"},
		{[]string{"agent", "--join", "x", "--proxy-mode", "bogus"}, 2, `--proxy-mode "bogus": choose auto, ipvs or nftables`},
		{[]string{"agent", "--join", "x", "--overlay", "foo"}, 2, `"--overlay" flag: must be wireguard, vxlan or routes`},
		{[]string{"agent", "--join", "x", "--cni-conf-dir", "net.d"}, 2, `--cni-conf-dir: "net.d" is not an absolute path`},
		{[]string{"agent", "--join", "x", "--cni-conf-dir", "/etc/cni/net.d", "--overlay", "routes"}, 2, "--overlay applies only to the built-in pod network"},
		{[]string{"server", "--join", ""}, 2, "the token is empty"},
		{[]string{"scheduler", "--join", "x", "--join-file", "y"}, 2, "cannot be combined"},
		{[]string{"scheduler", "--data-dir", "/none/x", "--join-file", "/none/y"}, 1, "create the file with `muster token create --out-dir DIR`"},
		{[]string{"token", "create", "--out-dir", "x"}, 2, "--out-dir requires --role"},
		{[]string{"dev", "stop", "node1", "--name", "x"}, 2, "stop one member with `muster dev kill MEMBER`"},
		{[]string{"sever", "--join", "x"}, 2, "did you mean `muster server`?"},
		{[]string{"dev", "kill", "server1", "--nme", "x"}, 2, "did you mean `--name`?"},
		{[]string{"dev", "--nme", "x"}, 2, "unknown flag: --nme"},
		{[]string{"dev", "up", "--pool=10.0.0.5"}, 2, `--pool is a boolean flag and accepts only true or false; got "10.0.0.5"`},
		{[]string{"dev", "delete"}, 2, "did you mean `muster dev down`?"},
		{[]string{"dev", "exec", "node1", "ls", "-l"}, 2, "if the flag belongs to the command, write -- before it"},
		{[]string{"dev", "exec", "--nme", "x", "node1", "--", "ls", "-l"}, 2, "did you mean `--name`?"},
		{[]string{"token", "user", "alice", "--ttl", "0"}, 2, "--ttl 0s: must be at least one second"},
		{[]string{"token", "user", "alice", "-o", "."}, 1, "--output: . already exists"},
		{[]string{"token", "create", "--ttl", "10ms"}, 2, "--ttl 10ms: must be at least one second"},
		{[]string{"dev", "start"}, 2, "muster dev start needs MEMBER\n"},
		{[]string{"kubeconfig"}, 2, "--output is required"},
		{[]string{"kubeconfig", "-o", "x", "--server", "10.0.0.1:6443"}, 2, "must have the form https://HOST:PORT"},
		{[]string{"health", "--data-dir", "/none/x"}, 1, "/none/x is not the data directory of a server"},
		{[]string{"help", "nosuch"}, 2, "See `muster --help`"},
		{[]string{"member", "remov", "s1"}, 2, "did you mean `muster member remove`?"},
		{[]string{"member", "transfer", "a", "b"}, 2, `muster member transfer takes at most one NAME, got ["a" "b"]`},
		{[]string{"completion", "fishh"}, 2, "did you mean `muster completion fish`?"},
		{[]string{"explain", "service"}, 2, "muster explain service needs NAME|ADDRESS[:PORT]"},
		{[]string{"version", "extra"}, 2, `muster version takes no arguments, got "extra"`},
		{[]string{"init"}, 2, "`muster machine init USER@HOST`"},
		{[]string{"server", "--config", "/none/x"}, 2, "--config: open /none/x"},
	}
	for _, test := range tests {
		code, _, errOut := run(test.args...)
		if code != test.code || !strings.Contains(errOut, test.want) {
			t.Errorf("%v: %d %s, want %d %q", test.args, code, errOut, test.code, test.want)
		}
	}
}

// pflag shows the backquoted text in a flag's help as the placeholder for its value.
func TestFlagPlaceholdersAreOneWord(t *testing.T) {
	var check func(*cobra.Command)
	check = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if name, _ := pflag.UnquoteUsage(f); strings.Contains(name, " ") {
				t.Errorf("%s --%s %s", c.CommandPath(), f.Name, name)
			}
		})
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(cli.Command())
}

func TestRootHelpShowsHowToStart(t *testing.T) {
	code, out, _ := run("--help")
	if code != 0 || !strings.Contains(out, "muster dev up") || !strings.Contains(out, "muster machine init USER@HOST") {
		t.Errorf("%d %s", code, out)
	}
	if code, out, _ := run("version"); code != 0 || !strings.HasPrefix(out, "muster v") {
		t.Errorf("version: %d %s", code, out)
	}
}

// A standalone component needs a token for its role, and a dedicated data directory.
func TestStandaloneComponents(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "server")
	at := []string{"--data-dir", dir, "--name", "s1", "--advertise-address", "127.0.0.1"}
	createIdentity(t, dir, "s1")
	for _, name := range []string{"scheduler", "controller-manager"} {
		_, _, errOut := run(append([]string{name}, at...)...)
		if want := dir + " belongs to a node or a server, s1: choose another --data-dir"; !strings.Contains(errOut, want) {
			t.Errorf("%s in a server's directory: %s, want %q", name, errOut, want)
		}
		_, _, errOut = run(name, "--data-dir", t.TempDir(), "--advertise-address", "127.0.0.1")
		if want := "specify a token with --join (`muster token create --role " + name + "` on a server prints one)"; !strings.Contains(errOut, want) {
			t.Errorf("%s without a token: %s, want %q", name, errOut, want)
		}
		if _, out, _ := run(name, "--help"); !strings.Contains(out, "muster token create --role "+name) {
			t.Errorf("help of %s:\n%s", name, out)
		}
	}
}

// waiter writes the token file once the command logs that it is waiting.
type waiter struct {
	bytes.Buffer
	file string
}

func (w *waiter) Write(said []byte) (int, error) {
	if bytes.Contains(said, []byte("waiting for the join token file")) {
		if err := os.WriteFile(w.file, []byte("garbled\n"), 0o600); err != nil {
			return 0, err
		}
	}
	return w.Buffer.Write(said)
}

func TestJoinWaitsForTokenFile(t *testing.T) {
	dir := t.TempDir()
	w := &waiter{file: filepath.Join(dir, "token")}
	code := cli.Main(cli.Command(), []string{"scheduler", "--data-dir", filepath.Join(dir, "data"), "--advertise-address", "127.0.0.1", "--join-file", w.file}, io.Discard, w)
	if code != 1 || !strings.Contains(w.String(), "not a join token") {
		t.Errorf("%d %s", code, w)
	}
}

// createIdentity writes the files of a new cluster's first server, without starting the server.
func createIdentity(t *testing.T, dir, name string) {
	t.Helper()
	identity := server.Identity{DataDir: dir, Name: name, AdvertiseAddress: "127.0.0.1", ClusterName: "muster"}
	err := identity.Init()
	if err != nil {
		t.Fatal(err)
	}
}

func TestServerProtectsItsIdentity(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "server")
	createIdentity(t, dir, "s1")
	for _, name := range []string{"membership.json", "kubeconfig", "pki/ca.key", "pki/server.key", "pki/scheduler.key", "pki/controller-manager.key", "pki/service-account.key"} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	before, err := os.ReadFile(filepath.Join(dir, "pki", "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	// A damaged data directory must not be overwritten.
	if err := os.Remove(filepath.Join(dir, "membership.json")); err != nil {
		t.Fatal(err)
	}
	code, _, errOut := run("server", "--data-dir", dir, "--name", "s1", "--advertise-address", "127.0.0.1")
	if code != 1 || !strings.Contains(errOut, "membership.json is missing: restore that file") {
		t.Errorf("without its membership: %d %s", code, errOut)
	}
	if after, _ := os.ReadFile(filepath.Join(dir, "pki", "ca.crt")); !bytes.Equal(before, after) {
		t.Error("the CA was replaced")
	}
}

func TestRunsServer(t *testing.T) {
	for line, want := range map[string]bool{
		"server":                        true,
		"server --data-dir /x --join y": true,
		"apiserver --log-level debug":   true,
		"server recover":                false,
		"agent --join x":                false,
		"dev enter -- /x/muster server": false,
		"scheduler --join x":            false,
		"sever":                         false,
		"":                              false,
	} {
		if got := cli.RunsServer(cli.Command(), strings.Fields(line)); got != want {
			t.Errorf("%q: %t, want %t", line, got, want)
		}
	}
}
