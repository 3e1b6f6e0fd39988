//go:build long

package ssh_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// TestLogin inspects a machine under various settings of SSH and sudo. Issue numbers name reports about similar tools.
func TestLogin(t *testing.T) {
	l := newLAN(t)
	m := l.boot(t, "first")
	const files = " -C / etc/ssh etc/sudoers.d etc/passwd etc/shadow home"
	m.Must(t, machines.Unpack("tcsh")+"tar -cf saved.tar"+files)
	l.laptop.Must(t, "cp -a .ssh saved")
	for _, c := range []struct {
		name string
		// machine and laptop are scripts that prepare the case.
		machine, laptop, arguments string
		// failure is a part of the error, or empty if the command succeeds.
		failure string
	}{
		{name: "IdentityAgent uncloud#131", arguments: "first", laptop: `ssh-agent -a /root/agent
SSH_AUTH_SOCK=/root/agent ssh-add
rm .ssh/id_*
echo IdentityAgent /root/agent >>.ssh/config`},
		{name: "identity and configuration files", laptop: "mv .ssh/id_ed25519 'my key'; mv .ssh/config other", arguments: "first -i 'my key' -F other"},
		{name: "port kubernetes#17934", machine: "echo Port 2222 >>/etc/ssh/sshd_config", arguments: "ssh://pi@192.168.1.1:2222"},
		{name: "forced terminal packer#3375", laptop: `printf '%s\n' 'RequestTTY force' 'RemoteCommand tmux' >>.ssh/config`, arguments: "pi@first"},
		{name: "busy forward herdr#4350", laptop: `printf '%s\n' 'RemoteForward 22 localhost:1' 'ExitOnForwardFailure yes' >>.ssh/config`, arguments: "first"},
		{name: "ControlMaster uncloud#312", laptop: `printf '%s\n' 'ControlMaster auto' 'ControlPath ~/.ssh/master' 'ControlPersist 60' >>.ssh/config`, arguments: "first"},
		{name: "tcsh, like fish in k0sctl#1135", machine: "usermod --shell /usr/bin/tcsh pi", arguments: "pi@first"},
		{name: "unneeded password ansible#5372", arguments: "pi@first --sudo-password-file password"},
		{name: "password from Windows", laptop: `sed 's/$/\r/' password >crlf`, arguments: "admin@first --sudo-password-file - <crlf"},
		{name: "cached password", machine: "echo Defaults timestamp_type=global >>/etc/sudoers.d/users", arguments: "admin@first --sudo-password-file password"},
		{name: "no password", arguments: "admin@first", failure: "--sudo-password-file"},
		{name: "wrong password", arguments: "admin@first --sudo-password-file - <<<wrong", failure: "check the password"},
		{name: "requiretty ansible#12103", machine: "echo Defaults requiretty >>/etc/sudoers.d/users", arguments: "pi@first", failure: "must have a tty"},
		{name: "no key k3sup#319", laptop: "rm .ssh/id_*", arguments: "first --ssh-option BatchMode=yes", failure: "Permission denied"},
		{name: "no shell uncloud#312", machine: "usermod --shell /usr/sbin/nologin pi", arguments: "pi@first", failure: "not available"},
		{name: "unknown host key", laptop: "rm .ssh/known_hosts", arguments: "first", failure: "Host key verification failed"},
		{name: "changed host key", machine: "ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key <<<y", arguments: "first", failure: "HAS CHANGED"},
		{name: "listed twice", arguments: "first,name=a pi@first,name=b", failure: "192.168.1.1"},
		{name: "unknown key", arguments: "first,max-pod=5", failure: "max-pod"},
		{name: "invalid value", arguments: "first,max-pods=many", failure: "max-pods"},
		{name: "corrupt package", laptop: "cp -r release corrupt; truncate -s 1M corrupt/*.deb", arguments: "first --from corrupt", failure: "checksum"},
		{name: "corrupt kubeconfig", laptop: "echo '{' >broken", arguments: "first --kubeconfig broken", failure: "broken"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m.Must(t, "tar -xf saved.tar"+files+"\n"+c.machine+"\nrm -rf /run/sudo; systemctl reset-failed ssh; systemctl restart ssh")
			l.laptop.Must(t, "rm -r .ssh; cp -a saved .ssh\n"+c.laptop)
			if c.failure == "" {
				l.succeeds(t, "init --dry-run "+c.arguments, "192.168.1.1")
			} else {
				l.fails(t, "init "+c.arguments+" --dry-run", c.failure)
			}
			checkUnchanged(t, m)
		})
	}
}

// TestPrompts confirms a host key, and types the passwords for SSH (k3sup#415) and sudo (k3sup#100, uncloud#104).
func TestPrompts(t *testing.T) {
	l := newLAN(t)
	l.boot(t, "first").Must(t, enableUFW)
	const script = `rm .ssh/known_hosts .ssh/id_*
await() { until grep -qsF -e "$1" -e 'Script done' screen; do sleep 0.1; done; }
await_no_echo() { while stty -F /dev/pts/0 -a | grep -q ' echo '; do sleep 0.1; done; }
{
	await fingerprint; echo yes
	await Password:; cat password
	await 'sudo password'; await_no_echo; cat password
	await '[y/N]'; echo y
	await 'Script done'
} | script --flush --return --command 'muster machine init admin@first --from release' screen`
	if err := l.run(t, script); err != nil {
		t.Fatal(err)
	}
	l.checkReady(t, "first")
	l.checkNoTraces(t)
}
