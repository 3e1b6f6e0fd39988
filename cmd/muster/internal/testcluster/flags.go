package testcluster

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/musterhq/muster/services/apiserver"
)

// serverFlags holds the flags of kube-apiserver that a test cluster honours. Every other flag is ignored or rejected.
type serverFlags struct {
	server apiserver.Config
	oidc   oidcFlags

	host, port                 string
	certDir, certFile, keyFile string
	clientCAFile               string
	signingKeyFile             string
	publicKeyFiles             []string
	nodePorts                  utilnet.PortRange
	anonymous, extendTokens    bool
	version                    bool
}

func (f *serverFlags) parse(args []string) error {
	flags := f.flagSet()
	err := flags.Parse(args)
	if _, unknown := errors.AsType[*pflag.NotExistError](err); unknown {
		return fmt.Errorf("%w: kube-apiserver %s has no such flag either, so remove it", err, kubernetesVersion)
	}
	if err != nil {
		return err
	}
	if strings.Join(flags.Args(), "") != "" {
		return fmt.Errorf("unexpected arguments %q: write each flag as --name=value", flags.Args())
	}
	s := &f.server
	if s.AuthenticationFile != "" && f.oidc.issuer != "" {
		return errors.New("set either --authentication-config or --oidc-issuer-url")
	}
	if s.Audit.PolicyFile == "" || s.Audit.Path == "" { // kube-apiserver then records nothing.
		s.Audit = apiserver.AuditConfig{}
	}
	if f.nodePorts.Size > 0 {
		s.TestCluster.NodePorts.First = int32(f.nodePorts.Base)
		s.TestCluster.NodePorts.Last = int32(f.nodePorts.Base + f.nodePorts.Size - 1)
	}
	s.TestCluster.NoAnonymous = !f.anonymous
	s.ServiceAccounts.NoExtension = !f.extendTokens
	return s.TestCluster.Plugins.Validate()
}

// flagSet defines all flags of kube-apiserver.
func (f *serverFlags) flagSet() *pflag.FlagSet {
	flags := pflag.NewFlagSet("kube-apiserver", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
	})
	f.addServing(flags)
	f.addAuthentication(flags)
	f.addObjects(flags)
	f.oidc.add(flags)
	addIgnored(flags)
	addRejected(flags)
	return flags
}

func (f *serverFlags) addServing(flags *pflag.FlagSet) {
	flags.BoolVar(&f.version, "version", false, "")
	flags.StringVar(&f.host, "bind-address", loopback, "")
	flags.StringVar(&f.port, "secure-port", "6443", "")
	flags.StringVar(&f.certDir, "cert-dir", "", "")
	flags.StringVar(&f.certFile, "tls-cert-file", "", "")
	flags.StringVar(&f.keyFile, "tls-private-key-file", "", "")
	audit := &f.server.Audit
	flags.StringVar(&audit.PolicyFile, "audit-policy-file", "", "")
	flags.StringVar(&audit.Path, "audit-log-path", "", "")
	flags.IntVar(&audit.MaxAge, "audit-log-maxage", 0, "")
	flags.IntVar(&audit.MaxBackups, "audit-log-maxbackup", 0, "")
	flags.IntVar(&audit.MaxSize, "audit-log-maxsize", 0, "")
}

func (f *serverFlags) addAuthentication(flags *pflag.FlagSet) {
	flags.BoolVar(&f.anonymous, "anonymous-auth", true, "")
	flags.StringVar(&f.clientCAFile, "client-ca-file", "", "")
	flags.StringVar(&f.server.AuthenticationFile, "authentication-config", "", "")
	flags.StringVar(&f.server.TestCluster.TokenFile, "token-auth-file", "", "")
	accounts := &f.server.ServiceAccounts
	flags.StringSliceVar(&accounts.Audiences, "api-audiences", nil, "")
	flags.StringArrayVar(&accounts.Issuers, "service-account-issuer", nil, "")
	flags.StringVar(&accounts.KeysURI, "service-account-jwks-uri", "", "")
	flags.DurationVar(&accounts.MaxLifetime, "service-account-max-token-expiration", 0, "")
	flags.BoolVar(&f.extendTokens, "service-account-extend-token-expiration", true, "")
	flags.StringVar(&f.signingKeyFile, "service-account-signing-key-file", "", "")
	flags.StringArrayVar(&f.publicKeyFiles, "service-account-key-file", nil, "")
}

// addObjects adds the flags that affect the stored objects.
func (f *serverFlags) addObjects(flags *pflag.FlagSet) {
	test := &f.server.TestCluster
	for name, plugins := range map[string]*[]string{"enable-admission-plugins": &test.Plugins.Enabled, "disable-admission-plugins": &test.Plugins.Disabled} {
		addList(flags, name, func(plugin string) error {
			*plugins = append(*plugins, plugin)
			return nil
		})
	}
	f.server.DefaultTolerations.NotReady = flags.Int64("default-not-ready-toleration-seconds", 300, "")
	f.server.DefaultTolerations.Unreachable = flags.Int64("default-unreachable-toleration-seconds", 300, "")
	flags.DurationVar(&test.EventTTL, "event-ttl", 0, "")
	flags.Var(&f.nodePorts, "service-node-port-range", "")
	flags.Func("service-cluster-ip-range", "", func(cidrs string) (err error) {
		f.server.Networking, err = networking(cidrs)
		return err
	})
}

// addList adds a repeatable flag with comma-separated items.
func addList(flags *pflag.FlagSet, name string, each func(item string) error) {
	flags.Func(name, "", func(list string) error {
		for item := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ' ' }) {
			if err := each(item); err != nil {
				return err
			}
		}
		return nil
	})
}
