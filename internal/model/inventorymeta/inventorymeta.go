// Package inventorymeta has the keys of `muster apply --prune` that the server reads.
package inventorymeta

const (
	// Annotation is on each tracked object, and names its inventory as NAMESPACE/NAME.
	Annotation = "muster.io/inventory"
	// FormatLabel marks the ConfigMap of an inventory.
	FormatLabel = "muster.io/inventory-format"
)
