package inventory

import (
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
)

// Select returns a machine for each argument, which is a machine's name, its SSH destination or its address. Any other
// argument is the SSH destination of a machine outside the list.
func Select(machines []Machine, arguments []string) (selected []Machine) {
	for _, argument := range arguments {
		at := slices.IndexFunc(machines, func(m Machine) bool { return m.Name == argument })
		if at < 0 {
			at = slices.IndexFunc(machines, func(m Machine) bool { return m.SSH == argument || m.Address.String() == argument })
		}
		if at >= 0 {
			selected = append(selected, machines[at])
			continue
		}
		selected = append(selected, Machine{Name: argument, SSH: argument, Login: kubeconfig.Login{Destination: argument}})
	}
	return selected
}

// Explain adds advice to a failed login at a destination that may be wrong.
func (m Machine) Explain(err error) error {
	switch {
	case !errors.Is(err, ssh.ErrClosed):
		return err
	case m.SSHGuessed:
		return fmt.Errorf("%w. The destination is a guess: if it is wrong, name the machine as USER@HOST", err)
	case m.State == "":
		return fmt.Errorf("%w. For the names of the cluster's machines, run `muster machine list`", err)
	}
	return err
}
