package apiserver

import "net"

// gatedListener closes new connections while closed returns true, so that clients try another server.
type gatedListener struct {
	net.Listener
	closed func() bool
}

// unlessSidelined turns clients away while this server's disk has failed and another server leads. The server's state
// falls behind, so its reads would time out, and it would report that the cluster has no leader.
func (s *Server) unlessSidelined(lis net.Listener) net.Listener {
	return gatedListener{lis, s.replica.Sidelined}
}

// Accept implements net.Listener.
func (l gatedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || !l.closed() {
			return conn, err
		}
		_ = conn.Close()
	}
}
