package podexec

import (
	"reflect"
	"slices"

	"github.com/musterhq/muster/internal/model/agentexec"
)

// Options are the settings of `docker exec` that the Kubernetes API lacks.
type Options struct {
	// Env has entries of the form NAME=VALUE.
	Env []string
	// Directory is the working directory, and User is USER or USER:GROUP.
	Directory, User string
	// Detach leaves the command running in the background, and discards its output.
	Detach bool
}

const changeDirectory = `cd -- "$1" || exit 126; shift; exec "$@"`

// detach hides the command's status from PID 1, which inherits the subshell. PostgreSQL takes any child that fails for a
// crashed backend.
const detach = `command -v "$1" >/dev/null || { echo "muster: the container has no program \"$1\"" >&2; exit 127; }
("$@"; exit 0) </dev/null >/dev/null 2>&1 &`

// changeUser tries the programs that common images have.
const changeUser = `user=${1%%:*}; group=${1#"$user"}; group=${group#:}; shift
fail() { echo "muster: --user $user: $1" >&2; exit 126; }
uid=$user gid=0 login= HOME=/
[ -r /etc/passwd ] && while IFS=: read -r n _ u g _ h _; do
  if [ "$user" = "$n" ] || [ "$user" = "$u" ]; then uid=$u gid=$g login=$n HOME=$h; break; fi
done </etc/passwd
[ -n "$group" ] && gid=$group && [ -r /etc/group ] && while IFS=: read -r n _ g _; do
  [ "$group" = "$n" ] && gid=$g
done </etc/group
case $uid$gid in *[!0-9]*) fail "the container has no such user or group";; esac
export HOME
if [ "$(id -u)" = "$uid" ] && { [ -z "$group" ] || [ "$(id -g)" = "$gid" ]; }; then exec "$@"; fi
[ "$(id -u)" = 0 ] || fail "the container does not run as root, so it cannot change the user; use kubectl debug"
if [ -n "$login" ] && [ -z "$group" ]; then who=$login; else who=$uid:$gid; fi
for tool in gosu su-exec; do command -v $tool >/dev/null && exec $tool "$who" "$@"; done
chroot --userspec="$who" --skip-chdir / true 2>/dev/null && exec chroot --userspec="$who" --skip-chdir / "$@"
[ "$who" = "$login" ] && command -v su >/dev/null && exec su -m -s /bin/sh -c 'exec "$0" "$@"' -- "$login" "$@"
command -v nsenter >/dev/null && exec nsenter -F -S "$uid" -G "$gid" -- "$@"
fail "the image has none of gosu, su-exec, chroot, su and nsenter; use kubectl debug"`

// Request returns a command that lets the agent apply the options. It needs level.DockerContainers.
func (o Options) Request(command []string) []string {
	if reflect.ValueOf(o).IsZero() {
		return command
	}
	return agentexec.Request{Command: command, User: o.User, Env: o.Env, Directory: o.Directory, Detach: o.Detach}.Encode()
}

// Wrap is Request for an older cluster: programs in the container apply the options.
func (o Options) Wrap(command []string) []string {
	if o.Detach {
		command = slices.Concat([]string{"/bin/sh", "-c", detach, "muster"}, command)
	}
	if len(o.Env) > 0 {
		command = slices.Concat([]string{"env"}, o.Env, command)
	}
	if o.User != "" {
		command = slices.Concat([]string{"sh", "-c", changeUser, "muster", o.User}, command)
	}
	if o.Directory != "" {
		command = slices.Concat([]string{"sh", "-c", changeDirectory, "muster", o.Directory}, command)
	}
	return command
}
