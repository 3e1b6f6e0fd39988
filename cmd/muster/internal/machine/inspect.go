package machine

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/text/shell"
)

//go:embed remote.sh
var remoteFunctions string

const (
	inspectTimeout = 2 * time.Minute
	// joinSetting names the token_file of remote.sh.
	joinSetting = "join-file=/run/muster-machine.token"
)

// facts are the results of a machine's inspection.
type facts struct {
	hostname, architecture string
	// pattern matches the name of the machine's package.
	pattern            string
	dataDir, serverDir string
	// addresses are those on its interfaces, the most suitable first.
	addresses []netip.Prefix
	// defaultSource is the source address of the IPv4 default route, if there is one.
	defaultSource netip.Addr
	// sshHost is the host that ssh connects to. translated is its address, if that is public and on no interface.
	sshHost    string
	translated netip.Addr
	// clockOffset is how far the machine's clock is ahead of the local clock.
	clockOffset time.Duration
	// member is nil unless the machine is in a cluster.
	member  *join.Membership
	running bool
	// serving is true if the API's port is open.
	serving bool
	// lostServer is true if a member with both roles has only its node's data, as during a recovery.
	lostServer bool
	// version is that of a member's package, or empty.
	version string
}

func (f facts) needsToken() bool { return f.member == nil || f.lostServer }

// inspect logs in to a machine and reads its facts.
func (r *run) inspect(ctx context.Context, m *machine) (err error) {
	r.say(m, "inspecting")
	m.session, err = r.SSH.Open(ctx, m.Destination)
	if err != nil {
		return err
	}
	connection, err := m.session.Query(ctx, `echo "$SSH_CONNECTION"`) // sudo removes the variable.
	if err != nil {
		return err
	}
	if err := r.becomeRoot(ctx, m); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if err := m.readInstallation(ctx, r.script); err != nil {
		return err
	}
	return m.readAddresses(ctx, r.SSH, strings.Fields(string(connection)))
}

// becomeRoot also loads remote.sh, and waits for the installation of an interrupted run.
func (r *run) becomeRoot(ctx context.Context, m *machine) error {
	if err := m.session.BecomeRoot(ctx, func() (string, error) { return r.Password(m.Destination) }); err != nil {
		return err
	}
	err := m.session.Do(ctx, remoteFunctions+"is_idle")
	if ssh.HasFailed(err) {
		r.say(m, "waiting for an earlier installation to finish")
		err = m.session.Do(ctx, "await_idle")
	}
	return err
}

// parseFacts reads lines of KEY=VALUE. The last value of a key applies.
func parseFacts(out []byte) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = value
	}
	return values
}

// readInstallation lets install.sh check the machine and the options, and reads the machine's membership.
func (m *machine) readInstallation(ctx context.Context, script []byte) error {
	options := shell.Join(m.options("--inspect", "--from", ".", "--set", joinSetting)...)
	out, err := m.session.Query(ctx, "printf %s "+shell.Quote(string(script))+" | sh -s -- "+options+" && print_facts")
	if err != nil {
		return err
	}
	values := parseFacts(out)
	seconds, err := strconv.ParseInt(values["time"], 10, 64)
	m.architecture = map[string]string{"amd64": "amd64", "x86_64": "amd64", "arm64": "arm64", "aarch64": "arm64"}[values["architecture"]]
	if err != nil || m.architecture == "" {
		return errors.New("the inspection returned no time or architecture: run `sh install.sh --inspect` on the machine to check")
	}
	m.clockOffset = time.Until(time.Unix(seconds, 0))
	m.hostname = strings.ToLower(values["hostname"])
	m.pattern = values["pattern"]
	m.dataDir = values["data_dir"]
	m.serverDir = values["server_dir"]
	if values["member"] == "" {
		return nil
	}
	m.version = values["version"]
	m.Role = map[string]Role{"muster": Both, "muster-server": Server, "muster-agent": Node}[values["service"]]
	m.running = m.session.Do(ctx, "systemctl --quiet is-active "+shell.Quote(values["service"])) == nil
	m.serving = m.running && m.session.Do(ctx, fmt.Sprint("can_connect 127.0.0.1 ", memberaddr.RESTPort)) == nil
	m.lostServer = m.Role == Both && values["member"] == "muster-agent"
	dir := m.serverDir
	if values["member"] == "muster-agent" {
		dir = values["node_dir"]
	}
	return m.queryJSON(ctx, "read the membership", "cat "+shell.Quote(dir+"/membership.json"), &m.member)
}

func (m *machine) queryJSON(ctx context.Context, operation, script string, into any) error {
	out, err := m.session.Query(ctx, script)
	if err == nil {
		err = json.Unmarshal(out, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", operation, err)
	}
	return nil
}

// readAddresses lists the machine's addresses. connection has the fields of SSH_CONNECTION.
func (m *machine) readAddresses(ctx context.Context, client ssh.Client, connection []string) error {
	var links []link
	if err := m.queryJSON(ctx, "list addresses with iproute2", "ip -json address show up", &links); err != nil {
		return err
	}
	var routes []route
	if err := m.queryJSON(ctx, "list routes", "ip -json route show default", &routes); err != nil {
		return err
	}
	var defaults []route // ip only looks the route up.
	if m.queryJSON(ctx, "find the default route", "ip -json route get 192.0.2.1", &defaults) == nil && len(defaults) > 0 {
		m.defaultSource = defaults[0].Source
	}
	var reached netip.Addr
	var reachedPort string
	if len(connection) == 4 {
		reached, _ = netip.ParseAddr(connection[2]) // An invalid address matches no interface.
		reachedPort = connection[3]
	}
	m.addresses = rankAddresses(links, routes, reached, m.Address)
	host, port := client.Resolve(ctx, m.Destination)
	m.sshHost = host
	// A router that changes the port forwards single ports, not the whole address.
	if port != reachedPort || isPublic(reached) {
		return nil
	}
	resolved, _ := net.DefaultResolver.LookupNetIP(ctx, "ip4", host) // Only a jump host may know the name.
	at := slices.IndexFunc(resolved, isPublic)
	if at >= 0 && !m.has(resolved[at].Unmap()) {
		m.translated = resolved[at].Unmap()
	}
	return nil
}
