package account

import (
	"fmt"
	"runtime"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/gctuner"
)

// Use is a part of an account. Each part has its own limit.
type Use int

const (
	// Streams is the memory of requests that hold no seat, such as watches.
	Streams Use = iota
	// Buffers is the memory of request bodies and responses. The client determines how long it is held.
	Buffers
	// Work is the memory of decoding, patching, validating and converting objects. It also bounds CPU time.
	Work
)

const (
	// StreamBytes is the charge for a request that holds no seat: its goroutine, connection and small buffers.
	StreamBytes = 64 << 10
	// WorkPerByte converts the size of an encoded object to Work. It is the worst case of a client's encoding, which may
	// omit empty fields: two bytes of protobuf decode to a container of 400 bytes.
	WorkPerByte = 256
	// MaxWork is the largest charge of Work, which is that of a 256 KiB object. The limits on objects keep larger objects
	// from costing much more.
	MaxWork = 64 << 20

	// Seats bound the requests that need less than this.
	minBuffers, minWork = 64 << 10, 1 << 20
)

// Counts reports whether a request is large enough to be charged while it holds a seat.
func Counts(use Use, bytes int) bool {
	if use == Work {
		return bytes >= minWork
	}
	return bytes >= minBuffers
}

// Limits are the limits of each account, in bytes.
type Limits struct {
	Streams, Buffers, Work int
	// ServerWork limits the Work of all users together.
	ServerWork int
	// Wait is how long a request may wait.
	Wait time.Duration
}

// DefaultLimits returns the limits for this machine. A user can run two of the largest requests at once, and there
// is always space for one more of another user. The remainders let medium requests pass the largest.
func DefaultLimits() Limits {
	memory := int(gctuner.MachineMemory())
	largest := max(3, min(runtime.GOMAXPROCS(0)/2, memory>>30))
	return Limits{
		Streams: max(256<<20, memory/16), Buffers: 128 << 20, Work: 2*MaxWork + MaxWork/2,
		ServerWork: largest*MaxWork + MaxWork/2, Wait: 15 * time.Second,
	}
}

func (l Limits) of(k key) int {
	switch {
	case k.owner == "":
		return l.ServerWork
	case k.use == Streams:
		return l.Streams
	case k.use == Buffers:
		return l.Buffers
	}
	return l.Work
}

// clamp returns the charge for a number of bytes, which is never 0.
func (Limits) clamp(use Use, bytes int) int {
	if use == Work {
		bytes = min(bytes, MaxWork)
	}
	return max(bytes, 1)
}

// exceeded returns the error of a full balance, which clients retry after a second.
func (l Limits) exceeded(k key) error {
	var message string
	switch limit := l.of(k); {
	case k.owner == "":
		message = fmt.Sprintf("the server is processing large objects up to its limit of %d MiB: try again later", limit>>20)
	case k.use == Streams:
		message = fmt.Sprintf("%s reached the limit of %d watches and other long-running requests on this server: close some of them",
			k.owner, limit/StreamBytes)
	case k.use == Buffers:
		message = fmt.Sprintf("%s reached the limit of %d MiB for request bodies, selectors and unread responses on this server: "+
			"send fewer large requests at once, shorten the selectors of watches, and read the responses", k.owner, limit>>20)
	default:
		message = fmt.Sprintf("%s reached the limit of %d MiB for processing large objects on this server: send fewer large requests at once",
			k.owner, limit>>20)
	}
	return apierrors.NewTooManyRequests(message, 1)
}
