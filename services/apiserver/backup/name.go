package backup

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// DefaultDirectory is the default backup destination, relative to the data directory.
const DefaultDirectory = "backups"

// Name is the file name of an automatic backup.
type Name struct {
	// Time at which the state was taken, to the second.
	Time time.Time
	// Cluster is the ShortID of the cluster.
	Cluster string
	Server  string
	// BeforeUpdate marks the restore point of one application. Its other volumes and its images may be older than its
	// state, so only a restore that names the file takes objects from it.
	BeforeUpdate bool
}

// updateSuffix cannot end the name of a server. Older versions read it as a part of that name.
const updateSuffix = "_update"

const nameTime = "20060102T150405Z"

var nameForm = regexp.MustCompile(`^muster-(\d{8}T\d{6}Z)-([0-9a-z]+)-([0-9A-Za-z._-]+)\.age$`)

// ShortID abbreviates a cluster ID for file names.
func ShortID(cluster string) string { return cluster[:min(len(cluster), 12)] }

// String returns a name that sorts by time.
func (n Name) String() string {
	writer := n.Server
	if n.BeforeUpdate {
		writer += updateSuffix
	}
	return fmt.Sprintf("muster-%s-%s-%s.age", n.Time.UTC().Format(nameTime), n.Cluster, writer)
}

// ParseName parses exactly the names that String produces.
func ParseName(text string) (Name, bool) {
	parts := nameForm.FindStringSubmatch(text)
	if parts == nil {
		return Name{}, false
	}
	taken, err := time.Parse(nameTime, parts[1])
	server, beforeUpdate := strings.CutSuffix(parts[3], updateSuffix)
	return Name{Time: taken, Cluster: parts[2], Server: server, BeforeUpdate: beforeUpdate}, err == nil
}

// IsClusterBackup reports whether a file is an automatic backup of the whole cluster.
func IsClusterBackup(file string) bool {
	name, ok := ParseName(file)
	return ok && !name.BeforeUpdate
}
