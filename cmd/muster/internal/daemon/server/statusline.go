package server

import (
	"fmt"
	"strings"

	"github.com/musterhq/muster/services/apiserver"
)

// statusLine returns why this server restricts writes or keeps pods from starting, for `systemctl status`, or "".
func (s *controlPlane) statusLine(ready bool) string {
	if obstacle := s.apiserver.Obstacle(); obstacle != nil {
		return "This server does not serve yet: " + obstacle.Error()
	}
	var disk error
	if s.Alone() {
		disk = apiserver.CheckDiskSpace(s.config.DataDir)
	}
	return describeOutage(ready, s.peers(), disk)
}

// describeOutage is statusLine for a server with these peers. disk is why the only server's disk restricts writes.
func describeOutage(ready bool, peers []string, disk error) string {
	switch {
	case disk != nil:
		return fmt.Sprintf("The only server accepts only deletions and small changes: %v. All writes then resume automatically", disk)
	case ready || len(peers) == 0:
		return ""
	}
	return fmt.Sprintf("No pod can start, because this server cannot reach a quorum. Start the other servers (%s), or repair the network. "+
		"If a quorum is gone permanently, see `muster server recover --help`", strings.Join(peers, ", "))
}
