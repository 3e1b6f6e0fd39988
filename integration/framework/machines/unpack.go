package machines

import "github.com/musterhq/muster/integration/framework/harness"

// Unpack returns a line of a script that copies the packages of `scripts/debian/unpack NAME` to a machine.
func Unpack(name string) string {
	return "tar -C " + harness.Root() + "/build/hosts/" + name + " -c . | tar -C / -x --keep-directory-symlink; systemctl daemon-reload\n"
}
