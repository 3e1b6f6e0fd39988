package stream

import "golang.org/x/sys/unix"

const pollPeerClosed = unix.POLLHUP
