package logstore

import "golang.org/x/sys/unix"

const keepSize = unix.FALLOC_FL_KEEP_SIZE

func fallocate(fd int, mode uint32, size int64) error { return unix.Fallocate(fd, mode, 0, size) }
