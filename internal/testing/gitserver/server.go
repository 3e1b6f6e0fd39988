// Package gitserver serves repositories to tests with the real git http-backend, git daemon and OpenSSH.
package gitserver

import (
	"crypto/rand"
	"net"
	"os"
	"sync"
	"testing"
)

// Username is the user that the HTTPS server and the proxy accept.
const Username = "deployer"

// Server serves its repositories over every protocol until the test ends.
type Server struct {
	// Token is the password for HTTPS. Plain HTTP and git:// need none.
	Token string
	// CA is the PEM certificate that signs the certificate for HTTPS.
	CA []byte

	t         testing.TB
	host      string
	directory string

	httpAddress, httpsAddress, daemonAddress string
	// sshAddress starts OpenSSH on first use, because only that needs root.
	sshAddress func() string

	mu          sync.Mutex
	state       state
	connections []net.Conn
}

type state int

const (
	serving state = iota
	stopped
	silent
)

// New starts a server on free ports of host, which is an IP address of this machine.
func New(t testing.TB, host string) *Server {
	t.Helper()
	s := &Server{Token: "token-" + rand.Text(), t: t, host: host, directory: t.TempDir()}
	s.startHTTP()
	s.daemonAddress = s.serveCommand("git", "daemon", "--inetd", "--export-all", "--log-destination=none", "--base-path="+s.directory)
	s.sshAddress = sync.OnceValue(s.startSSH)
	return s
}

// Stop begins an outage, in which the server closes every connection. It keeps its ports, and commits still work.
func (s *Server) Stop() {
	s.enter(stopped)
}

// Silence begins an outage, in which the server accepts connections and never responds.
func (s *Server) Silence() {
	s.enter(silent)
}

// Start ends an outage.
func (s *Server) Start() {
	s.enter(serving)
}

func (s *Server) enter(next state) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == next {
		return
	}
	s.state = next
	for _, conn := range s.connections {
		conn.Close()
	}
	s.connections = nil
}

// admit reports whether a new connection is served.
func (s *Server) admit(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == stopped {
		conn.Close()
		return false
	}
	s.connections = append(s.connections, conn)
	return s.state == serving
}

// listener applies the server's outages.
type listener struct {
	net.Listener
	server *Server
}

func (s *Server) listen() net.Listener {
	tcp, err := net.Listen("tcp", net.JoinHostPort(s.host, "0"))
	s.must(err)
	return listener{tcp, s}
}

func (l listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		admitted := l.server.admit(conn)
		if admitted {
			return conn, nil
		}
	}
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// environment keeps the developer's Git configuration out of the tests.
func environment() []string {
	return []string{
		"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL=" + os.DevNull,
		"GIT_AUTHOR_NAME=Ada Author", "GIT_AUTHOR_EMAIL=ada@example.com",
		"GIT_COMMITTER_NAME=Ada Author", "GIT_COMMITTER_EMAIL=ada@example.com",
	}
}
