package manifest

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// Digest returns the SHA-256 of the objects, in hexadecimal. File names, YAML comments and the order of different
// objects do not affect it.
func Digest(manifests []Manifest) string {
	sorted := slices.Clone(manifests)
	// Of two manifests for one object the last wins, so their order counts. One may omit the namespace.
	slices.SortStableFunc(sorted, func(a, b Manifest) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	sum := sha256.New()
	for _, m := range sorted {
		sum.Write(m.JSON)
	}
	return hex.EncodeToString(sum.Sum(nil))
}
