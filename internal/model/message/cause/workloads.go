package cause

import (
	"cmp"
	"strings"

	"github.com/musterhq/muster/internal/model/finding"
)

// OfRejection returns why the API server has rejected an object.
func OfRejection(err error) finding.Finding {
	if findings := finding.OfRejection(err); len(findings) > 0 {
		return findings[0]
	}
	return OfFailedCreate(err.Error())
}

// OfFailedCreate parses the API server's reason for rejecting a controller's pod.
func OfFailedCreate(message string) finding.Finding {
	if strings.Contains(message, "because it is being terminated") {
		return finding.Finding{Code: finding.PodsRejected, Args: finding.Args{Fault: finding.NamespaceTerminating}}
	}
	if _, why, ok := strings.Cut(message, " is forbidden: "); ok { // The prefix has a random pod name.
		message = why
	}
	if name := between(message, `serviceaccount "`, `" not found`); name != "" {
		return about(finding.MissingServiceAccount, "ServiceAccount", name)
	}
	rejected := func(fault finding.Fault, kind, name string) finding.Finding {
		f := about(finding.PodsRejected, kind, name)
		f.Args = finding.Args{Fault: fault, Detail: message}
		return f
	}
	if name := between(message, `failed calling webhook "`, `"`); name != "" {
		return rejected(finding.WebhookFailed, "Webhook", name)
	}
	if name := between(message, "exceeded quota: ", ","); name != "" {
		exceeded := about(finding.QuotaExceeded, "ResourceQuota", name)
		_, limit, _ := strings.Cut(message, "limited: ")
		exceeded.Args.Usage = &finding.Usage{
			Requested: between(message, "requested: ", ", used"),
			Used:      between(message, "used: ", ", limited"),
			Limit:     limit,
		}
		return exceeded
	}
	if name := between(message, "failed quota: ", ":"); name != "" {
		return rejected(finding.QuotaNeedsRequests, "ResourceQuota", name)
	}
	if strings.HasPrefix(message, "violates PodSecurity") {
		return rejected(finding.PodSecurity, "", "")
	}
	if name := between(message, "no PriorityClass with name ", " was found"); name != "" {
		return rejected(finding.MissingPriorityClass, "PriorityClass", name)
	}
	return rejected("", "", "")
}

// OfAutoscaler parses the message of a HorizontalPodAutoscaler's false condition.
func OfAutoscaler(message string) finding.Finding {
	_, why, _ := strings.Cut(message, ": ")
	args := finding.Args{Detail: cmp.Or(why, message)}
	if strings.Contains(message, "missing request for") {
		args.Fault = finding.MissingRequest
	}
	return finding.Finding{Code: finding.CannotScale, Args: args}
}
