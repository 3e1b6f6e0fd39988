// Package login remembers in the kubeconfig how ssh reaches each machine.
package login

import (
	"errors"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
)

// Remember stores the destinations of machines by name, with the options of client.
func Remember(access kubeconfig.Access, client ssh.Client, destinations map[string]string) error {
	if access.Entry == nil || len(destinations) == 0 {
		return nil
	}
	return access.Entry.Update(func(record *kubeconfig.Record) {
		if record.Logins == nil {
			record.Logins = map[string]kubeconfig.Login{}
		}
		for name, destination := range destinations {
			maps.DeleteFunc(record.Logins, func(_ string, old kubeconfig.Login) bool { return old.Destination == destination })
			record.Logins[name] = kubeconfig.Login{Destination: destination, Arguments: withAbsolutePaths(client.Arguments)}
		}
	})
}

// withAbsolutePaths makes the arguments work in any directory.
func withAbsolutePaths(arguments []string) []string {
	out := slices.Clone(arguments)
	for i := 1; i < len(out); i++ {
		isFile := out[i-1] == "-F" || out[i-1] == "-i"
		if !isFile || out[i] == "none" || strings.HasPrefix(out[i], "~") {
			continue
		}
		if path, err := filepath.Abs(out[i]); err == nil {
			out[i] = path
		}
	}
	return out
}

// Forget removes the logins of machines.
func Forget(access kubeconfig.Access, names ...string) error {
	if access.Entry == nil || len(names) == 0 {
		return nil
	}
	return access.Entry.Update(func(record *kubeconfig.Record) {
		maps.DeleteFunc(record.Logins, func(name string, _ kubeconfig.Login) bool { return slices.Contains(names, name) })
	})
}

// Known returns the remembered logins by machine name. The caller must not change the map.
func Known(access kubeconfig.Access) map[string]kubeconfig.Login {
	if access.Entry == nil {
		return nil
	}
	return access.Entry.Logins
}

// NameOf returns the name of the machine that has a destination, or "".
func NameOf(access kubeconfig.Access, destination string) string {
	for name, known := range Known(access) {
		if known.Destination == destination {
			return name
		}
	}
	return ""
}

// ErrUnknown means that a machine has neither a remembered login nor an address.
var ErrUnknown = errors.New("the machine's SSH destination is unknown: give it as USER@HOST")

// Find returns the remembered login of a machine. Otherwise it combines the machine's address, which may be invalid,
// with the user and the options of another machine.
func Find(access kubeconfig.Access, name string, address netip.Addr) (kubeconfig.Login, error) {
	known := Known(access)
	if found, ok := known[name]; ok {
		return found, nil
	}
	if !address.IsValid() {
		return kubeconfig.Login{}, ErrUnknown
	}
	guess := kubeconfig.Login{Destination: address.WithZone("").String()}
	for _, other := range slices.Sorted(maps.Keys(known)) {
		guess.Arguments = known[other].Arguments
		destination := strings.TrimPrefix(known[other].Destination, "ssh://")
		if at := strings.LastIndex(destination, "@"); at > 0 {
			guess.Destination = destination[:at+1] + guess.Destination
			break
		}
	}
	return guess, nil
}

// Client returns client with the options of a login, unless the user has given options for this command.
func Client(client ssh.Client, login kubeconfig.Login) ssh.Client {
	if len(client.Arguments) == 0 {
		client.Arguments = login.Arguments
	}
	return client
}
