package testcluster

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/musterhq/muster/internal/version"
)

const (
	kubernetesVersion = version.KubernetesMajor + "." + version.KubernetesMinor

	onlyRBAC  = "the only authorizers are RBAC and Node: grant the permissions with a ClusterRoleBinding"
	ownProxy  = "a test cluster creates this certificate, and publishes its CA in the ConfigMap extension-apiserver-authentication: remove the flag"
	onlyAudit = "audit events are always JSON of audit.k8s.io/v1: remove the flag"
)

// rejectedFlags select behaviour that Muster lacks. Each accepts the empty value, and the values that describe a test cluster.
var rejectedFlags = map[string]struct {
	reason   string
	accepted []string
}{
	"admission-control":             {reason: "the list of plugins cannot be replaced: use --enable-admission-plugins and --disable-admission-plugins"},
	"admission-control-config-file": {reason: "admission plugins have no configuration: remove the flag, and label namespaces for PodSecurity"},
	"audit-log-format":              {onlyAudit, []string{"json"}},
	"audit-log-version":             {onlyAudit, []string{"audit.k8s.io/v1"}},
	"audit-webhook-config-file":     {reason: "audit events are only written to a file: use --audit-log-path"},

	"authentication-token-webhook-config-file": {reason: "token webhooks are not supported: use --token-auth-file or --authentication-config"},
	"authorization-config":                     {reason: onlyRBAC},
	"authorization-mode":                       {onlyRBAC, []string{"RBAC", "Node"}},
	"authorization-policy-file":                {reason: onlyRBAC},
	"authorization-webhook-config-file":        {reason: onlyRBAC},
	"proxy-client-cert-file":                   {reason: ownProxy},
	"proxy-client-key-file":                    {reason: ownProxy},
	"requestheader-client-ca-file":             {reason: "authenticating proxies are not supported: use impersonation; extension API servers do not need the flag"},
	"service-account-signing-endpoint":         {reason: "external signers are not supported: use --service-account-signing-key-file"},

	"cors-allowed-origins":                 {reason: "responses have no CORS headers: remove the flag"},
	"egress-selector-config-file":          {reason: "egress selectors are not supported: remove the flag"},
	"emulated-version":                     {"only Kubernetes " + kubernetesVersion + " is served: remove the flag", []string{kubernetesVersion, "kube=" + kubernetesVersion}},
	"kubernetes-service-node-port":         {"the Service kubernetes has no node port: remove the flag", []string{"0"}},
	"strict-transport-security-directives": {reason: "responses have no HSTS header: remove the flag"},
	"tls-sni-cert-key":                     {reason: "only one certificate is served: put all names in --tls-cert-file"},
	"tracing-config-file":                  {reason: "traces are not exported: remove the flag"},
}

// fixedBools accept only one value.
var fixedBools = map[string]struct {
	value  bool
	reason string
}{
	"allow-privileged":            {true, "privileged containers are always valid: use PodSecurity labels to deny them"},
	"enable-bootstrap-token-auth": {false, "bootstrap tokens are not supported: use --token-auth-file"},
	"enable-garbage-collector":    {true, "propagation policies always apply: remove the flag, and delete objects with the policy Background"},
	"enable-logs-handler":         {false, "/logs is not served: remove the flag"},
	"service-account-lookup":      {true, "the tokens of deleted Secrets are always invalid: remove the flag"},
}

func addRejected(flags *pflag.FlagSet) {
	for name, flag := range rejectedFlags {
		addList(flags, name, func(item string) error {
			if !slices.Contains(flag.accepted, item) {
				return errors.New(flag.reason)
			}
			return nil
		})
	}
	for name, flag := range fixedBools {
		flags.BoolFunc(name, "", func(text string) error {
			value, err := strconv.ParseBool(text)
			if err == nil && value != flag.value {
				return errors.New(flag.reason)
			}
			return err
		})
	}
	addSwitches(flags, "feature-gates", func(gate string) bool {
		return slices.Contains(ignoredGates, strings.TrimPrefix(gate, "kube:"))
	})
	addSwitches(flags, "runtime-config", isUnservedAPI)
}

// addSwitches adds a list of NAME=BOOL. Anything may be enabled, because a request for what Muster lacks is rejected.
func addSwitches(flags *pflag.FlagSet, flag string, mayDisable func(name string) bool) {
	addList(flags, flag, func(item string) error {
		name, value, _ := strings.Cut(item, "=")
		if value == "" {
			return nil
		}
		enabled, err := strconv.ParseBool(value)
		if err == nil && !enabled && !mayDisable(name) {
			return fmt.Errorf("remove %s, which cannot be disabled", name)
		}
		return err
	})
}

// isUnservedAPI reports whether a key of --runtime-config selects only alpha or beta versions that Muster does not serve.
func isUnservedAPI(key string) bool {
	group, rest, _ := strings.Cut(key, "/")
	servesBeta := group == "api" || group == "scheduling.k8s.io"
	return strings.Contains(rest, "alpha") || (strings.Contains(rest, "beta") && !servesBeta)
}
