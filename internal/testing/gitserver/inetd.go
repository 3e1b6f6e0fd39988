package gitserver

import (
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
)

// serveCommand runs a command for each connection, as inetd does, and returns the address.
func (s *Server) serveCommand(name string, args ...string) string {
	l := s.listen()
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { s.runOn(conn, exec.Command(name, args...)) })
		}
	})
	s.t.Cleanup(func() {
		l.Close()
		s.Stop()
		running.Wait()
	})
	return l.Addr().String()
}

// runOn connects the command through pipes, so that an outage can close the connection.
func (s *Server) runOn(conn net.Conn, command *exec.Cmd) {
	var copying sync.WaitGroup
	defer copying.Wait()
	defer conn.Close()
	var stderr strings.Builder
	command.Env = environment()
	command.Stdout = conn
	command.Stderr = &stderr
	stdin, err := command.StdinPipe()
	if err != nil {
		s.t.Error(err)
		return
	}
	copying.Go(func() { forward(stdin, conn) })
	if err := command.Run(); err != nil && stderr.Len() > 0 {
		s.t.Logf("Git server: %v: %s", err, &stderr)
	}
}

func forward(to io.WriteCloser, from io.Reader) {
	_, _ = io.Copy(to, from)
	to.Close()
}
