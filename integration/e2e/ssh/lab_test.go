//go:build long

package ssh_test

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/text/shell"
)

var keep = flag.Bool("keep", false, "keep the machines running at the end of each test; see machines.Keep")

const (
	laptopAddress = "192.168.1.100"
	// password has the characters that a shell would interpret.
	password = `open-sesame '$HOME" \n;`
	// commandLimit ends a `muster machine` that hangs.
	commandLimit = 10 * time.Minute
)

// lab is a laptop and the machines that it can log in to. The laptop's home has the directory release and the file password.
type lab struct {
	site   *machines.Site
	laptop *machines.Machine
	all    []*machines.Machine
}

// newLAN returns a lab in the network 192.168.1.0/24.
func newLAN(t *testing.T) *lab { return newLab(t, machines.New(t), "thin") }

// newLab boots the laptop. size is an argument of testdata/pack.
func newLab(t *testing.T, site *machines.Site, size string) *lab {
	t.Helper()
	l := &lab{site: site, laptop: site.BootBare(t, "laptop", laptopAddress)}
	l.all = append(l.all, l.laptop)
	l.laptop.Must(t, fmt.Sprintf(`systemctl stop containerd
ln -s %[1]s/bin/muster /usr/bin/muster
mkdir release .ssh
%[1]s/integration/e2e/ssh/testdata/pack release %[2]s
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
printf '%%s\n' %[3]s >password`, harness.Root(), size, shell.Quote(password)))
	return l
}

// boot boots a machine in the laptop's network. The first has the address 192.168.1.1.
func (l *lab) boot(t *testing.T, name string) *machines.Machine {
	t.Helper()
	return l.bootAt(t, l.site, name, fmt.Sprint("192.168.1.", len(l.all)))
}

// bootAt boots a machine whose name is an SSH alias on the laptop, and whose host key is known there.
// Its users are root, pi, who may use sudo, and admin, who needs the password for sudo.
func (l *lab) bootAt(t *testing.T, site *machines.Site, name, address string) *machines.Machine {
	t.Helper()
	m := site.BootFresh(t, name, address)
	l.all = append(l.all, m)
	t.Cleanup(func() { // The last machine's cleanup runs first.
		if *keep && m == l.all[len(l.all)-1] {
			machines.Keep(t, l.all...)
		}
	})
	m.Must(t, machines.Unpack("sshd")+machines.Unpack("sudo")+fmt.Sprintf(`chmod 755 /
id sshd || useradd --system sshd
for user in pi admin; do id $user || useradd --create-home --no-user-group --shell /bin/bash $user; done
printf '%%s\n' %s | chpasswd
printf '%%s\n' 'pi ALL=(ALL) NOPASSWD: ALL' 'admin ALL=(ALL) ALL' >/etc/sudoers.d/users
printf %%s %s >/etc/ssh/authorized_keys
rm -f /etc/ssh/ssh_host_*
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
printf '%%s\n' 'UsePAM yes' 'AuthorizedKeysFile /etc/ssh/authorized_keys' 'KexAlgorithms curve25519-sha256' >/etc/ssh/sshd_config
systemctl enable --now ssh`, shell.Quote("admin:"+password), shell.Quote(l.laptop.Must(t, "cat .ssh/id_ed25519.pub"))))
	hostKey := m.Must(t, "cat /etc/ssh/ssh_host_ed25519_key.pub")
	l.laptop.Must(t, "printf %s "+shell.Quote(address+" "+hostKey)+" >>.ssh/known_hosts")
	l.configure(t, name, "HostName "+address)
	return m
}

// configure adds options for an alias to the laptop's SSH configuration.
func (l *lab) configure(t *testing.T, alias string, options ...string) {
	t.Helper()
	l.laptop.Must(t, `printf '%s\n' 'Host `+alias+"' "+shell.Join(options...)+" >>.ssh/config")
}

// command returns a command line that has no terminal. A --from in the arguments takes precedence.
func command(arguments string) string {
	verb, rest, _ := strings.Cut(arguments, " ")
	return "setsid --wait muster machine " + verb + " --from release " + rest
}

// run runs a script on the laptop, and checks its output.
func (l *lab) run(t *testing.T, script string, want ...string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), commandLimit)
	defer cancel()
	stop := watchArguments(t)
	defer stop()
	begin := time.Now()
	out, err := l.laptop.Run(ctx, script)
	t.Logf("%s (%v)\n%s", script, time.Since(begin).Round(time.Second/10), out)
	if secret.MatchString(out) {
		t.Error("the output has a secret")
	}
	for _, text := range want {
		if !strings.Contains(out, text) {
			t.Errorf("the output lacks %q", text)
		}
	}
	return err
}

// succeeds runs `muster machine`, and ends the test if the command fails.
func (l *lab) succeeds(t *testing.T, arguments string, want ...string) {
	t.Helper()
	if err := l.run(t, command(arguments), want...); err != nil {
		t.Fatal(err)
	}
}

// fails runs `muster machine`, and ends the test if the command succeeds.
func (l *lab) fails(t *testing.T, arguments string, want ...string) {
	t.Helper()
	if err := l.run(t, command(arguments), want...); err == nil {
		t.Fatal("the command succeeded")
	}
}

// checkReady checks, without waiting, that the cluster has exactly these nodes, and that they are Ready.
func (l *lab) checkReady(t *testing.T, names ...string) {
	t.Helper()
	l.laptop.Must(t, `kubectl get nodes --no-headers | awk '{print $1, $2}' | diff - <(printf '%s Ready\n' `+shell.Join(names...)+" | sort)")
}

func checkUnchanged(t *testing.T, all ...*machines.Machine) {
	t.Helper()
	for _, m := range all {
		m.Must(t, "! find /etc /run /usr/bin /var/cache /var/lib -maxdepth 1 -name 'muster*' | grep .")
	}
}

// drop returns a script that drops the inbound packets that match an nftables expression.
func drop(match string) string {
	return "nft 'add table ip test; add chain ip test input { type filter hook input priority 0; }; add rule ip test input " + match + " drop'\n"
}
