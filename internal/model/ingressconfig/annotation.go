package ingressconfig

// The annotations with which Ingresses, Gateways and ListenerSets request certificates.
const (
	CertificateKey = "muster.io/certificate"
	RetryKey       = "muster.io/certificate-retry"
)

// ShareHostsKey on an Ingress lists the namespaces that may add paths to its hostnames, or is "*".
const ShareHostsKey = "muster.io/share-hosts-with"
