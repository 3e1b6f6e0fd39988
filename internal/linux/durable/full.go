package durable

import (
	"errors"
	"syscall"
)

// IsDiskFull reports whether a write has failed because its file system or its quota is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
