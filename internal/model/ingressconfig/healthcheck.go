package ingressconfig

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	// CheckPrefix is the prefix of the Service annotations that configure a Check.
	CheckPrefix = "muster.io/health-check-"
	// GRPCHealth, as the path of a Check, selects the gRPC health checking protocol.
	GRPCHealth = "/grpc.health.v1.Health/Check"
)

// Check is an active health check: a GET that must return a status below 400.
type Check struct {
	Path string `json:"path"`
	// Host is the Host header. The default is the backend's TLS server name, or the endpoint's address.
	Host     string        `json:"host,omitempty"`
	Interval time.Duration `json:"interval"`
	// Timeout limits each check; 0 is 2 s.
	Timeout time.Duration `json:"timeout,omitempty"`
}

// checkConfig is a parsed Check and the ports that it applies to. No ports means all ports.
type checkConfig struct {
	Check
	ports []string
}

var (
	checkPath = regexp.MustCompile(`^/([\w.~!$&'()*+,;=:@/?-]|%[\da-fA-F]{2})*$`)
	checkHost = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*(:\d{1,5})?$`)
)

// checkSettings holds the parser and the expected format of each annotation, by its name after CheckPrefix.
var checkSettings = map[string]struct {
	expects string
	read    func(c *checkConfig, value string) bool
}{
	"path": {"a path such as /healthz, of at most 256 characters", func(c *checkConfig, v string) bool {
		c.Path = v
		return len(v) <= 256 && checkPath.MatchString(v)
	}},
	"host": {"a hostname", func(c *checkConfig, v string) bool {
		c.Host = v
		return len(v) <= 256 && checkHost.MatchString(v)
	}},
	"interval": {"a duration from 1s to 5m", func(c *checkConfig, v string) bool { return readTime(&c.Interval, v, time.Second, 5*time.Minute) }},
	"timeout": {"a duration from 100ms to 30s", func(c *checkConfig, v string) bool {
		return readTime(&c.Timeout, v, 100*time.Millisecond, 30*time.Second)
	}},
	"ports": {"comma-separated names or numbers of the Service's ports", func(c *checkConfig, v string) bool {
		c.ports = strings.Fields(strings.ReplaceAll(v, ",", " "))
		return len(c.ports) > 0 && len(v) <= 256
	}},
}

func readTime(to *time.Duration, text string, lo, hi time.Duration) bool {
	*to, _ = time.ParseDuration(text) // 0 if the text is invalid
	return lo <= *to && *to <= hi
}

// CheckOf returns the health check that a Service configures for a port, or nil. After an error the caller
// should serve the port without a check, because a health check does not restrict access.
func CheckOf(service *corev1.Service, port corev1.ServicePort) (*Check, error) {
	return ReadChecks(service).Of(port)
}

// Checks are the health checks of a Service's ports.
type Checks struct {
	config *checkConfig
	err    error
}

// ReadChecks parses a Service's annotations once, for a caller that needs the checks of many backends.
func ReadChecks(service *corev1.Service) Checks {
	c, err := readCheck(service)
	if err != nil {
		return Checks{err: fmt.Errorf("health checks are disabled for Service %s/%s: %w", service.Namespace, service.Name, err)}
	}
	return Checks{config: c}
}

// Of is CheckOf for one of the Service's ports. The caller must not modify the result.
func (all Checks) Of(port corev1.ServicePort) (*Check, error) {
	c := all.config
	if c == nil || (c.ports != nil && !slices.ContainsFunc(c.ports, func(name string) bool { return isPort(port, name) })) {
		return nil, all.err
	}
	return &c.Check, nil
}

func isPort(p corev1.ServicePort, name string) bool {
	return name == p.Name || name == strconv.Itoa(int(p.Port))
}

// checkKeys returns the sorted annotations that are evidently meant for a health check, including typos. Each host of an
// Ingress reads the annotations of its Services, so the other keys must cost little.
func checkKeys(annotations map[string]string) (keys []string) {
	const domain = "muster.io/"
	for key := range annotations {
		if len(key) < len(domain) || !strings.EqualFold(key[:len(domain)], domain) {
			continue
		}
		if name := strings.ToLower(key); strings.Contains(name, "health") || strings.Contains(name, "check") {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func readCheck(service *corev1.Service) (c *checkConfig, err error) {
	for _, key := range checkKeys(service.Annotations) {
		c = cmp.Or(c, &checkConfig{Interval: 5 * time.Second})
		setting, known := checkSettings[strings.TrimPrefix(key, CheckPrefix)]
		if !known {
			return nil, fmt.Errorf("%s is unknown: use %s followed by one of %s", key, CheckPrefix, strings.Join(slices.Sorted(maps.Keys(checkSettings)), ", "))
		}
		if value := strings.TrimSpace(service.Annotations[key]); !setting.read(c, value) {
			return nil, fmt.Errorf("%s is %.60q: use %s", key, value, setting.expects)
		}
	}
	if c == nil {
		return nil, nil
	}
	if c.Path == "" {
		return nil, fmt.Errorf("the annotation %spath is required", CheckPrefix)
	}
	for _, name := range c.ports {
		if !slices.ContainsFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return isPort(p, name) }) {
			return nil, fmt.Errorf("%sports lists %q, which is not a port of the Service", CheckPrefix, name)
		}
	}
	return c, nil
}
