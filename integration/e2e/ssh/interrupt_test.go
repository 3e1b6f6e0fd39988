//go:build long

package ssh_test

import (
	"fmt"
	"testing"
)

// fault interrupts the command, whose process and process group are $client.
type fault struct {
	name, script string
	// revokes is whether the command can still revoke its token. Otherwise the next run does.
	revokes bool
}

var (
	disconnect = fault{"disconnect", `until children=$(pgrep --parent $client); do kill -0 $client || exit; done; kill -KILL $children`, true}
	kill       = fault{"kill", "kill -KILL -- -$client", false}
	ctrlC      = fault{"ctrl-c", "kill -INT -- -$client", true}
	// offline is silent: neither side sees a connection close.
	offline = fault{"offline", drop("iifname eth0"), false}
)

// interrupt runs `muster machine`, and injects a fault at the first line of progress that matches a regular expression.
func (l *lab) interrupt(t *testing.T, arguments, progress string, f fault) {
	t.Helper()
	script := fmt.Sprintf(`exec 3< <(exec %s 2>&1)
client=$! progress='%s' injected=
while IFS= read -r line <&3; do
	echo "$line"
	[[ -z $injected && $line =~ $progress ]] || continue
	%s
	injected=yes
done
nft delete table ip test 2>/dev/null
! wait $client && [ -n "$injected" ]`, command(arguments+" --verbose"), progress, f.script)
	if err := l.run(t, script); err != nil {
		t.Fatalf("the command was not interrupted: %v", err)
	}
}

func TestInterruptions(t *testing.T) {
	for _, step := range []struct {
		name, role string
		// Each run gets one line of progress further than the previous run.
		progress []string
		faults   []fault
	}{
		{"prepare", "node", []string{": inspecting", ": uploading", "installing Muster", ": (creating the cluster|joining)"}, []fault{disconnect, kill}},
		{"start", "both", []string{"starting muster"}, []fault{disconnect, kill, ctrlC, offline}},
		{"verify", "node", []string{"checking this machine"}, []fault{disconnect, kill}},
	} {
		for _, f := range step.faults {
			t.Run(step.name+"/"+f.name, func(t *testing.T) {
				l := newLAN(t)
				l.boot(t, "first")
				l.boot(t, "second")
				for _, progress := range step.progress {
					l.interrupt(t, "init first", progress, f)
				}
				l.succeeds(t, "init first") // The interrupted script may still be running.

				add := "add admin@second --sudo-password-file password --role " + step.role
				for _, progress := range step.progress {
					l.interrupt(t, add, progress, f)
				}
				l.checkNoSecrets(t)
				if f.revokes {
					l.checkNoValidToken(t)
				}
				l.succeeds(t, add)
				l.checkReady(t, "first", "second")
				l.checkNoValidToken(t)
				l.checkNoTraces(t)
			})
		}
	}
}

// TestPowerCut stops a machine that has joined, before it has forgotten its token.
func TestPowerCut(t *testing.T) {
	l := newLAN(t)
	l.boot(t, "first")
	second := l.boot(t, "second")
	l.succeeds(t, "init first")
	// The final checks hang until the power is cut.
	second.Must(t, `printf '%s\n' '#!/bin/sh' '[ "$1" != health ] || sleep 600' 'exec /usr/bin/muster "$@"' >/usr/local/bin/muster
chmod +x /usr/local/bin/muster`)
	l.interrupt(t, "add second", "checking this machine", kill)
	// These two lines also show that the checks for secrets can fail.
	second.Must(t, findSecrets, "/run/muster-machine.token")
	l.laptop.Must(t, "muster token list | "+joinTokens)
	second.Must(t, "rm /usr/local/bin/muster")
	second.Crash(t)
	second.PowerOn(t)
	second.Wait(t, "systemctl is-active ssh; systemctl is-active muster-agent")
	l.succeeds(t, "add second")
	l.checkReady(t, "first", "second")
	l.checkNoValidToken(t)
	l.checkNoTraces(t)
}
