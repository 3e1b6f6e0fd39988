package ingressconfig

// StatusPort is the HTTP port on which a proxy serves /metrics and these health endpoints.
const (
	StatusPort = 10254
	// ReadyPath succeeds once routes, ports and endpoints are loaded. LivePath always succeeds.
	ReadyPath = "/readyz"
	LivePath  = "/livez"
	// HealthPath is ingress-nginx's name for ReadyPath. Load balancers can also probe it on the public ports.
	HealthPath = "/healthz"
)

// The ClusterRoles of the proxies. ShardsRole is bound in Namespace only.
const (
	ShardsRole    = "muster:ingress-routes"
	EndpointsRole = "muster:ingress-endpoints"
)

// VersionsAnnotation lists the agents' versions on the proxies' pods, separated by spaces, so that an agent upgrade
// replaces the pods. Their image is the agent's binary, and its name does not change.
const VersionsAnnotation = "muster.io/agent-versions"
