// Package kubemessage recognizes messages whose wording Kubernetes defines. Muster's responses and events match
// Kubernetes' exactly, so these messages have no typed cause.
package kubemessage

import "strings"

// IsTerminatingCRD reports whether a 405 response says that the resource's CRD is being deleted.
func IsTerminatingCRD(message string) bool {
	return strings.Contains(message, "terminating")
}

// IsWebhookFailure reports whether a 500 response says that the call of an admission or conversion webhook failed.
func IsWebhookFailure(message string) bool {
	return strings.Contains(message, "failed calling webhook") || strings.Contains(message, "conversion webhook for")
}

// IsImmutableField reports whether a validation error rejects a change of an immutable field.
func IsImmutableField(message string) bool {
	return strings.Contains(message, "field is immutable")
}

// IsUnknownPath reports whether a 404 response is about the request's path, and not about an object.
func IsUnknownPath(message string) bool {
	return message == "the server could not find the requested resource"
}

// IsPullFailure reports whether an event with the reason Failed is about an image pull.
func IsPullFailure(message string) bool {
	return strings.HasPrefix(message, "Failed to pull image ")
}

// ExceedsQuota reports whether the API server's message says that an object exceeds a ResourceQuota.
func ExceedsQuota(message string) bool {
	return strings.Contains(message, "exceeded quota")
}

// IsDenied reports whether the API server's message says that authorization, admission or validation has rejected an
// object. That includes an exceeded quota.
func IsDenied(message string) bool {
	return strings.Contains(message, "is forbidden") ||
		strings.Contains(message, "is invalid") ||
		strings.Contains(message, "denied the request")
}
