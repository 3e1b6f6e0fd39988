package cause

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// GatewaySignature ends the message of the Accepted or Programmed condition that Muster writes on a Gateway or
// ListenerSet. Do not reword it: other versions look for it.
//
// Such a status names no controller, and managed fields cannot replace the signature. A client may clear them, and a
// controller that writes an unchanged condition does not become its manager.
const GatewaySignature = "by muster.io/gateway"

// HasGatewaySignature reports whether any version of Muster has written the conditions of a Gateway or ListenerSet.
func HasGatewaySignature(conditions []metav1.Condition) bool {
	return slices.ContainsFunc(conditions, func(c metav1.Condition) bool {
		signed := c.Type == "Accepted" || c.Type == "Programmed"
		return signed && strings.HasSuffix(c.Message, GatewaySignature)
	})
}
