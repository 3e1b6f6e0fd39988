package replica

import (
	"errors"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/transport"
)

var (
	// ErrForeignData means that a directory holds the data of another cluster or member.
	ErrForeignData = datadir.ErrForeignData
	// ErrDamaged means that the log or a snapshot is corrupt.
	ErrDamaged = datadir.ErrDamaged
	// ErrKey means that the data is encrypted with a key that is not available.
	ErrKey = keyring.ErrKey
	// ErrInUse means that another process has locked the data directory.
	ErrInUse = datadir.ErrInUse
	// ErrNoLeader means that the context ended before a leader responded. A proposal may still be applied.
	ErrNoLeader = errors.New("no leader answered (the cluster may have lost quorum; run `muster member list`)")
	// ErrUnknown means that the transaction may or may not have been applied, because too many others were
	// applied since the first attempt.
	ErrUnknown = errors.New("outcome is unknown")
	// ErrDiskFull means that too few members have disk space for a write. The write will not be applied.
	ErrDiskFull = datadir.ErrDiskFull
	// ErrInvalid means that a transaction is malformed or too large.
	ErrInvalid = errors.New("transaction is invalid")
	// ErrStopped means that the member has stopped.
	ErrStopped = datadir.ErrStopped
	// ErrRemoved means that the member was removed from the cluster.
	ErrRemoved = errors.New("this server was removed from the cluster: to join again, move the server's directory (by default /var/lib/muster/server) away and start with a new token (`muster token create --role server`)")
	// ErrSuperseded means that the cluster was recovered without this member, which must no longer take part.
	ErrSuperseded = transport.ErrSuperseded

	errNotLeader = errors.New("this member is not the leader")
)
