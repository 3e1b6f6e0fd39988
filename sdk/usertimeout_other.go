//go:build !linux

package sdk

import (
	"net"
	"time"
)

// setUserTimeout does nothing on systems without TCP_USER_TIMEOUT. The probe still detects an unresponsive
// server.
func setUserTimeout(net.Conn, time.Duration) bool { return false }
