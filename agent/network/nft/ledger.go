package nft

import (
	"sync"

	"github.com/google/nftables"

	"github.com/musterhq/muster/agent/network/watch"
)

// Ledger detects changes by other programs, so that a large table is verified or rewritten only then. The
// tables of a network namespace share a Ledger. The zero value is ready to use.
type Ledger struct {
	// Watcher knows which table has changed. Without it, the ruleset's generation shows only that some table
	// may have.
	Watcher *watch.Watcher

	mu sync.Mutex
	// last is the ruleset's generation after our latest transaction.
	last uint32
	// foreign counts the detected changes by other programs.
	foreign int
}

// version returns what has happened to a table, apart from the transactions of commit.
func (l *Ledger) version(t *nftables.Table) (watch.Version, error) {
	if l.Watcher != nil {
		return l.Watcher.Version(uint8(t.Family), t.Name), nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	generation, err := watch.Generation()
	if err == nil && generation != l.last {
		l.last = generation
		l.foreign++
	}
	return watch.Version{Losses: l.foreign}, err
}

// commit makes a transaction, which must not be empty.
func (l *Ledger) commit(conn *nftables.Conn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.Watcher.Quietly(conn.Flush)
	if err == nil {
		l.last++ // If another program's transaction came in between, version finds a higher generation.
	}
	return err
}
