package wireguard

// The Node annotations with which nodes change their key or their overlay. See also package nodelink.
const (
	// ProofAnnotation shows that the node has the private key of its public key. Nodes ignore a key without it.
	ProofAnnotation = "muster.io/wireguard-key-proof"
	// RotateAnnotation, with any value, requests a new key. An administrator sets it, and the agent removes it.
	RotateAnnotation = "muster.io/rotate-wireguard-key"
	// OverlayAnnotation is the unencrypted overlay that a node accepts. A node with a key has one only during a switch.
	OverlayAnnotation = "muster.io/overlay"
	// DemandedAnnotation is "true" during a switch if the node's own flag selects WireGuard.
	DemandedAnnotation = "muster.io/wireguard-demanded"
)
