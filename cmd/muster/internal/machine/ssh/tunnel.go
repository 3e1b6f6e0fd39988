package ssh

import (
	"cmp"
	"context"
	"net"
	"os/exec"
	"slices"
	"strings"
)

// Tunnel forwards local ports to equivalent addresses that a machine can reach.
type Tunnel struct {
	*Session
	local map[string]string
	first string
}

// Tunnel logs in to a destination, and forwards a port to each address.
func (c Client) Tunnel(ctx context.Context, destination string, addresses []string) (*Tunnel, error) {
	t := &Tunnel{local: map[string]string{}}
	// The ports in the user's configuration may belong to another session. A ControlMaster would keep the new ports open.
	options := []string{"-o", "ClearAllForwardings=no", "-o", "ExitOnForwardFailure=no", "-o", "ControlPath=none"}
	for _, address := range addresses {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		local := listener.Addr().String()
		_ = listener.Close()
		t.local[address] = local
		t.first = cmp.Or(t.first, local)
		options = append(options, "-L", local+":"+address)
	}
	session, err := c.open(ctx, destination, options...)
	if err != nil {
		return nil, err
	}
	t.Session = session
	return t, nil
}

// Dial connects to an address of the tunnel. For any other address, it connects to the first.
func (t *Tunnel) Dial(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", cmp.Or(t.local[address], t.first))
}

// TunnelCommand returns the command with which the user opens a lasting tunnel.
func (c Client) TunnelCommand(destination, forward string) string {
	return c.commandLine("-f", "-N", "-L", forward, destination)
}

// Resolve returns the host and port that the user's configuration gives a destination, or empty strings.
func (c Client) Resolve(ctx context.Context, destination string) (host, port string) {
	arguments := slices.Concat(c.Arguments, []string{"-G", "--", destination})
	out, _ := exec.CommandContext(ctx, "ssh", arguments...).Output() // The login reports a wrong configuration.
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		values[key] = value
	}
	return values["hostname"], values["port"]
}
