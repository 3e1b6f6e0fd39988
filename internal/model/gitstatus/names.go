package gitstatus

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

const (
	// Label is on each of a source's own objects, and has the source's name. Deployed objects do not have it.
	Label = "muster.io/git-source"
	// AdminNamespace contains the sources that may change the whole cluster.
	AdminNamespace = "muster-git"
	// MaxNameLength limits a source's name, which is a DNS label.
	MaxNameLength = 40
)

// Name returns the name of a source's Deployment, ServiceAccount, RoleBinding, NetworkPolicy, Secret and settings ConfigMap.
func Name(source string) string { return "muster-git-" + source }

// StatusName returns the name of a source's status ConfigMap. The dot keeps it apart from the names of other sources.
func StatusName(source string) string { return Name(source) + ".status" }

// IsOwnName reports whether a name is reserved for a source's own objects.
func IsOwnName(source, name string) bool {
	return name == Name(source) || strings.HasPrefix(name, Name(source)+".")
}

// InventoryName returns the name of a target's inventory, which is a DNS label. It depends on the repository, so that
// a source that gets another URL prunes nothing.
func InventoryName(source, url, target string) string {
	sum := sha256.Sum256([]byte(url + "\x00" + target))
	return fmt.Sprintf("git-%s-%x", source, sum[:6])
}
