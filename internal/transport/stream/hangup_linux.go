package stream

import "golang.org/x/sys/unix"

// pollPeerClosed is the poll event for a peer that has closed its side of a connection.
const pollPeerClosed = unix.POLLRDHUP
