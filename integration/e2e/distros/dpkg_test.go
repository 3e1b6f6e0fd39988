//go:build long

package distros_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// killDpkg wraps a program. The first maintainer script that runs it is killed, together with dpkg.
const killDpkg = `#!/bin/sh
[ -n "$DPKG_MAINTSCRIPT_NAME" ] || exec /usr/bin/${0##*/} "$@"
rm $0
pid=$PPID
until [ "$(cat /proc/$pid/comm)" = dpkg ]; do
	scripts="$scripts $pid"
	pid=$(($(ps -o ppid= $pid)))
done
kill -9 $pid $scripts`

// Muster's preinstall script runs readlink, and its postinstall script runs rmdir.
func TestKilledDpkg(t *testing.T) {
	install := installer(t, "deb", "1.0.0") + "--no-start"
	for program, state := range map[string]string{"readlink": "half-installed", "rmdir": "half-configured"} {
		t.Run(state, func(t *testing.T) {
			m := machines.New(t).BootFresh(t, "host", "10.0.0.1")
			m.Must(t, "install /dev/stdin /usr/sbin/"+program+" <<'END'\n"+killDpkg+"\nEND")
			m.Must(t, fails(install))
			m.Must(t, "dpkg --status muster", state)
			m.Must(t, install+"; muster version; dpkg --status muster", "install ok installed")
		})
	}
}

func TestBusyApt(t *testing.T) {
	m := machines.New(t).BootFresh(t, "host", "10.0.0.1")
	m.Must(t, "systemd-run --unit updates apt-get -o APT::Update::Pre-Invoke::='touch /run/locked; sleep infinity' update")
	m.Wait(t, "test -e /run/locked")
	m.Must(t, installer(t, "deb", "1.0.0")+"--no-start &>log &")
	m.Wait(t, "cat log", "for another run of apt")
	m.Must(t, "test ! -e /usr/bin/muster; systemctl stop updates")
	m.Wait(t, "cat log", "Muster is installed")
}
