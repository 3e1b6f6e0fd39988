package threeway

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

var (
	// marker matches a name in the data directory of PostgreSQL, MySQL, MariaDB, MongoDB, Redis, LevelDB, RocksDB, Badger,
	// Prometheus, Elasticsearch, Lucene or RabbitMQ.
	marker = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(PG_VERSION|ibdata1|mysql\.ibd|aria_log_control|WiredTiger|.*\.aof\.manifest|MANIFEST-\d+|` +
			`KEYREGISTRY|chunks_head|node\.lock|segments_[0-9a-z]{1,6}|schema\.DAT)$`)
	})
	// settings matches the files in a data directory that users edit.
	settings = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\.(conf|cnf|ini|ya?ml|toml|pem|crt|key)$`) })

	// journals are the suffixes of the files that belong to an SQLite database.
	journals = []string{"-journal", "-wal", sharedMemory}
)

const sharedMemory = "-shm"

type directories map[string]bool

func databaseDirectories(entries map[string]Entry) directories {
	found := directories{}
	for name := range entries {
		if marker().MatchString(path.Base(name)) {
			found[path.Dir(name)] = true
		}
	}
	return found
}

// of returns the outermost data directory that has a path as its data, or "".
func (d directories) of(name string) (root string) {
	if len(d) == 0 || settings().MatchString(name) {
		return ""
	}
	for _, dir := range Parents(name) {
		if d[dir] {
			root = dir
		}
	}
	return root
}

// mainFile returns a path without the suffix of a journal.
func mainFile(name string) string {
	for _, suffix := range journals {
		if main, found := strings.CutSuffix(name, suffix); found && main != "" && !strings.HasSuffix(main, "/") {
			return main
		}
	}
	return name
}

func (c Change) isSQLite() bool { return c.Base.Kind == SQLite || c.Local.Kind == SQLite }

// isBlankJournal reports whether a change can come from merely reading an SQLite database.
func (c Change) isBlankJournal(entries map[string]Entry) bool {
	isJournal := mainFile(c.Path) != c.Path && entries[mainFile(c.Path)].Kind == SQLite
	return isJournal && (!isEssential(c) || (c.Base.Size == 0 && c.Local.Size == 0))
}

// withJournals adds all files of each SQLite database that has a change, also those that only the volume may have.
func withJournals(changes []Change, base, local List) []Change {
	for _, c := range changes {
		main := change(base, local, mainFile(c.Path))
		if !main.isSQLite() || c.Base.Equal(c.Local) {
			continue
		}
		changes = append(changes, main)
		for _, suffix := range journals {
			changes = append(changes, change(base, local, main.Path+suffix))
		}
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.Path, b.Path) })
	return slices.CompactFunc(changes, func(a, b Change) bool { return a.Path == b.Path })
}
