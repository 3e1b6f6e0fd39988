package testcluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver"
)

// RunKubeAPIServer takes kube-apiserver's arguments, and runs a cluster until ctx ends. The caller must then exit.
func RunKubeAPIServer(ctx context.Context, o Options, args []string) error {
	c := &cluster{Options: o}
	if err := c.parseFlags(args); err != nil {
		return fmt.Errorf("a test cluster cannot replace this kube-apiserver: %w", err)
	}
	return c.serve(ctx, func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	})
}

func (c *cluster) parseFlags(args []string) error {
	s, flags := &c.server, pflag.NewFlagSet("kube-apiserver", pflag.ContinueOnError)
	host, port := flags.String("bind-address", loopback, ""), flags.String("secure-port", "6443", "")
	certDir, certFile, keyFile := flags.String("cert-dir", "", ""), flags.String("tls-cert-file", "", ""), flags.String("tls-private-key-file", "", "")
	signingKey, publicKeys := flags.String("service-account-signing-key-file", "", ""), flags.StringArray("service-account-key-file", nil, "")
	flags.StringVar(&s.TestCluster.Issuer, "service-account-issuer", "", "")
	flags.StringVar(&s.AuthenticationFile, "authentication-config", "", "")
	flags.StringVar(&s.Audit.PolicyFile, "audit-policy-file", "", "")
	flags.StringVar(&s.Audit.Path, "audit-log-path", "", "")
	flags.IntVar(&s.Audit.MaxAge, "audit-log-maxage", 0, "")
	flags.IntVar(&s.Audit.MaxBackups, "audit-log-maxbackup", 0, "")
	flags.IntVar(&s.Audit.MaxSize, "audit-log-maxsize", 0, "")
	flags.Func("client-ca-file", "", func(path string) error {
		text, err := os.ReadFile(path)
		if err == nil {
			c.clientCAs, err = pki.ParseBundle(text)
		}
		return err
	})
	flags.Func("service-cluster-ip-range", "", func(cidrs string) (err error) {
		s.Networking, err = networking(cidrs)
		return err
	})
	c.addListFlags(flags)
	if err := flags.Parse(args); err != nil {
		return err
	}
	if s.Audit.PolicyFile == "" || s.Audit.Path == "" { // kube-apiserver then records nothing.
		s.Audit = apiserver.AuditConfig{}
	}
	certificate, err := tls.LoadX509KeyPair(cmp.Or(*certFile, filepath.Join(*certDir, "apiserver.crt")), cmp.Or(*keyFile, filepath.Join(*certDir, "apiserver.key")))
	if err != nil {
		return err
	}
	s.TestCluster.Certificate = &certificate
	if *signingKey != "" {
		for _, path := range append([]string{*signingKey}, *publicKeys...) {
			key, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			s.ServiceAccountKeyPEM = slices.Concat(s.ServiceAccountKeyPEM, key, []byte("\n"))
		}
	}
	s.RESTListener, err = listenOnLoopback(net.JoinHostPort(*host, *port))
	return err
}

// addListFlags adds the flags of which Muster supports only some values, and those that do not affect the API's behaviour.
func (c *cluster) addListFlags(flags *pflag.FlagSet) {
	each := func(name string, check func(item string) error) {
		flags.Func(name, "", func(list string) (err error) {
			for item := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ' ' }) {
				err = cmp.Or(err, check(item))
			}
			return err
		})
	}
	oneOf := func(values ...string) func(string) error {
		return func(item string) error {
			if !slices.Contains(values, item) {
				return fmt.Errorf("the supported values are %s", strings.Join(values, ", "))
			}
			return nil
		}
	}
	optional, fixed := apiserver.AdmissionPlugins()
	each("enable-admission-plugins", oneOf(slices.Concat(optional, fixed)...))
	each("disable-admission-plugins", func(plugin string) error {
		c.server.TestCluster.DisabledPlugins = append(c.server.TestCluster.DisabledPlugins, plugin)
		return oneOf(optional...)(plugin)
	})
	each("authorization-mode", oneOf("RBAC", "Node"))
	each("audit-log-format", oneOf("json"))
	for _, name := range []string{"allow-privileged", "anonymous-auth", "enable-garbage-collector"} {
		flags.BoolFunc(name, "", oneOf("true"))
	}
	for _, name := range []string{"feature-gates", "runtime-config"} {
		each(name, func(item string) error { // A request for an API or a field that Muster lacks is rejected.
			_, value, _ := strings.Cut(item, "=")
			if enabled, err := strconv.ParseBool(value); err == nil && !enabled {
				return errors.New("APIs and features cannot be disabled")
			}
			return nil
		})
	}
	for _, name := range []string{
		"advertise-address", "endpoint-reconciler-type", "etcd-prefix", "etcd-servers", "logging-format", "max-mutating-requests-inflight",
		"max-requests-inflight", "shutdown-delay-duration", "shutdown-watch-termination-grace-period", "storage-media-type", "vmodule",
	} {
		flags.String(name, "", "")
	}
	for _, name := range []string{"profiling", "shutdown-send-retry-after", "watch-cache"} {
		flags.Bool(name, false, "")
	}
	flags.IntP("v", "v", 0, "")
}

// networking adds a pod CIDR to each Service CIDR. The pod CIDRs are reserved for benchmarks (RFC 2544, RFC 5180).
func networking(serviceCIDRs string) (clusternetwork.Plan, error) {
	var services, pods []string
	for cidr := range strings.SplitSeq(serviceCIDRs, ",") {
		if _, aligned, err := net.ParseCIDR(cidr); err == nil { // kube-apiserver accepts 10.0.0.1/24.
			cidr = aligned.String()
		}
		services = append(services, cidr)
		if strings.Contains(cidr, ":") {
			pods = append(pods, "2001:2::/56")
		} else {
			pods = append(pods, "198.18.0.0/16")
		}
	}
	return clusternetwork.Choice{ServiceCIDR: strings.Join(services, ","), PodCIDR: strings.Join(pods, ",")}.Plan()
}
