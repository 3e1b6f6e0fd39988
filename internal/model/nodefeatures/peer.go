package nodefeatures

import "slices"

// ForPeers returns those of a node's declared features that the agents of other nodes use.
func ForPeers(declared []string) []string {
	if slices.Contains(declared, level7) {
		return []string{level7}
	}
	return nil
}
