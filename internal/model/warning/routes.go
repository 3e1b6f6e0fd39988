package warning

import "github.com/musterhq/muster/internal/model/finding"

// RouteRejected returns the finding of a warning which means that requests do not reach a backend. The fault may be empty.
func RouteRejected(fault finding.Fault) finding.Finding {
	return finding.Finding{Code: finding.RouteRejected, Severity: finding.Failing, Args: finding.Args{Fault: fault}}
}

// NotGranted is the reason of a warning whose finding is RouteNotGranted.
const NotGranted = "BackendNotShared"

// RouteNotGranted returns the finding of a route that may not use a backend of another namespace.
func RouteNotGranted(problem, command string) finding.Finding {
	f := RouteRejected(finding.NotGranted)
	f.Args.Detail = problem
	f.Args.Value = command
	return f
}

// RoutePending returns the finding of a route that waits for an address or a proxy.
func RoutePending() finding.Finding {
	return finding.Finding{Code: finding.RoutePending, Severity: finding.Failing}
}

// CertificateFailed returns the finding of a route without a valid certificate. The Secret's name may be empty.
func CertificateFailed(secret string) finding.Finding {
	f := finding.Finding{Code: finding.CertificateFailed, Severity: finding.Degraded}
	if secret != "" {
		f.Subject = finding.Subject{Kind: "Secret", Name: secret}
	}
	return f
}

// UnusableAddress returns the finding of a load balancer's address that clients may not reach.
func UnusableAddress(fault finding.Fault, address string) finding.Finding {
	return finding.Finding{Code: finding.LoadBalancerPending, Args: finding.Args{Fault: fault, Host: address}}
}
