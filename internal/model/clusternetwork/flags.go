package clusternetwork

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/process/badflag"
)

// The flags that configure a cluster's network.
const (
	PodFlag     = "pod-cidr"
	MaskFlag    = "node-cidr-mask-size"
	ServiceFlag = "service-cidr"
	DomainFlag  = "cluster-domain"
)

// Choice holds the values of the network flags; empty means unset. A dual-stack cluster has two CIDRs per
// flag, as in "10.244.0.0/16,fd00:10:244::/56".
type Choice struct {
	PodCIDR, ServiceCIDR, Domain string
	NodeMaskSize                 int
}

// maxDomainLength leaves space in a 253-character name for the pod, Service and namespace labels, of 63
// characters each.
const maxDomainLength = 253 - 3*64 - len("svc.")

// Plan returns the configuration of a new cluster, with defaults for unset flags.
func (c Choice) Plan() (Plan, error) {
	p := Default()
	var errs [6]error
	pods, secondPods, both := strings.Cut(canonicalCIDRs(c.PodCIDR), ",")
	services, secondServices, bothOfServices := strings.Cut(canonicalCIDRs(c.ServiceCIDR), ",")
	first := c.first()
	p.NodeMaskSize = first.defaults.NodeMaskSize
	p.PodCIDR, errs[0] = first.parse(PodFlag, pods, first.defaults.PodCIDR)
	p.ServiceCIDR, errs[1] = first.parse(ServiceFlag, services, first.defaults.ServiceCIDR)
	if both || bothOfServices {
		p.Second, errs[5] = first.other().second(secondPods, secondServices)
	}
	if c.NodeMaskSize != 0 {
		p.NodeMaskSize = c.NodeMaskSize
	}
	if c.Domain != "" {
		p.Domain, errs[2] = c.Domain, checkDomain(c.Domain)
	}
	if errs[0] == nil {
		errs[3] = p.checkMask()
	}
	if errs[0] == nil && errs[3] == nil && errs[5] == nil {
		errs[5] = p.checkSecond()
	}
	if errs[0] == nil && errs[1] == nil {
		errs[4] = p.checkRanges()
	}
	return p, errors.Join(errs[:]...)
}

// IsIPv6 reports whether the primary family, which machines use to reach each other, will be IPv6.
func (c Choice) IsIPv6() bool { return c.first().name == ipv6.name }

// first returns the family of the first CIDR that was given.
func (c Choice) first() family {
	for _, ranges := range []string{c.PodCIDR, c.ServiceCIDR} {
		text, _, _ := strings.Cut(canonicalCIDRs(ranges), ",")
		if p, err := netip.ParsePrefix(text); err == nil {
			return familyOf(p)
		}
	}
	return ipv4
}

// canonicalCIDRs normalizes CIDRs to the format of Text. IPv6 addresses have many spellings, and the flags
// are compared at each start.
func canonicalCIDRs(ranges string) string {
	parts := strings.Split(ranges, ",")
	for i, part := range parts {
		parts[i] = strings.TrimSpace(part)
		if p, err := netip.ParsePrefix(parts[i]); err == nil {
			parts[i] = p.String()
		}
	}
	return strings.Join(parts, ",")
}

// second parses the CIDRs of this family as the secondary family.
func (f family) second(pods, services string) (Ranges, error) {
	r, first := f.defaults, f.other().defaults
	if pods == "" || services == "" {
		return r, badflag.Errorf(PodFlag, "a dual-stack cluster needs both IP families for pods and for Services: use --%s %s,%s and --%s %s,%s, for example",
			PodFlag, first.PodCIDR, r.PodCIDR, ServiceFlag, first.ServiceCIDR, r.ServiceCIDR)
	}
	var errs [2]error
	r.PodCIDR, errs[0] = f.parse(PodFlag, pods, r.PodCIDR)
	r.ServiceCIDR, errs[1] = f.parse(ServiceFlag, services, r.ServiceCIDR)
	return r, errors.Join(errs[:]...)
}

// checkSecond requires the secondary pod CIDR to fit as many nodes as the primary, because a node has the
// same index in both.
func (p Plan) checkSecond() error {
	if p.Second == (Ranges{}) {
		return nil
	}
	if maxBits := p.Second.NodeMaskSize - (p.NodeMaskSize - p.PodCIDR.Bits()); p.Second.PodCIDR.Bits() > maxBits {
		return badflag.Errorf(PodFlag, "--%s: %s fits fewer nodes than %s, at a /%d per node: use at least a /%d",
			PodFlag, p.Second.PodCIDR, p.PodCIDR, p.Second.NodeMaskSize, maxBits)
	}
	if longest := familyOf(p.Second.ServiceCIDR).maxServiceMask; p.Second.ServiceCIDR.Bits() > longest {
		return badflag.Errorf(ServiceFlag, "--%s %s is too small: use at least a /%d", ServiceFlag, p.Second.ServiceCIDR, longest)
	}
	if p.Second.PodCIDR.Overlaps(p.Second.ServiceCIDR) {
		return badflag.Errorf(PodFlag, "pod CIDR %s and Service CIDR %s overlap: choose different CIDRs with --%s and --%s", p.Second.PodCIDR, p.Second.ServiceCIDR, PodFlag, ServiceFlag)
	}
	return nil
}

func (p Plan) checkMask() error {
	f := familyOf(p.PodCIDR)
	if p.NodeMaskSize < 1 || p.NodeMaskSize > f.maxNodeMask {
		return badflag.Errorf(MaskFlag, "--%s %d: use a value up to %d, which allows %d pods per node; %d allows as many pods as a node can run",
			MaskFlag, p.NodeMaskSize, f.maxNodeMask, podsIn(p.PodCIDR, f.maxNodeMask), f.defaults.NodeMaskSize)
	}
	if p.PodCIDR.Bits() <= p.NodeMaskSize {
		return nil
	}
	if p.PodCIDR.Bits() > f.maxNodeMask {
		return badflag.Errorf(PodFlag, "--%s %s is too small: use at least a /%d, which is enough for one node", PodFlag, p.PodCIDR, f.maxNodeMask)
	}
	return badflag.Errorf(PodFlag, "--%s %s is too small for one node, which needs a /%d: use a larger CIDR, or smaller node CIDRs with --%s (%d to %d)",
		PodFlag, p.PodCIDR, p.NodeMaskSize, MaskFlag, p.PodCIDR.Bits(), f.maxNodeMask)
}

func (p Plan) checkRanges() error {
	if f := familyOf(p.ServiceCIDR); p.ServiceCIDR.Bits() > f.maxServiceMask {
		return badflag.Errorf(ServiceFlag, "--%s %s is too small: use at least a /%d, preferably a CIDR like %s", ServiceFlag, p.ServiceCIDR, f.maxServiceMask, f.defaults.ServiceCIDR)
	}
	if p.PodCIDR.Overlaps(p.ServiceCIDR) {
		return badflag.Errorf(PodFlag, "pod CIDR %s and Service CIDR %s overlap: choose different CIDRs with --%s and --%s", p.PodCIDR, p.ServiceCIDR, PodFlag, ServiceFlag)
	}
	return nil
}

func checkDomain(name string) error {
	if lower := strings.ToLower(strings.Trim(name, ".")); lower != name && len(validation.IsDNS1123Subdomain(lower)) == 0 {
		return badflag.Errorf(DomainFlag, "--%s %q: did you mean %s?", DomainFlag, name, lower)
	}
	if problems := validation.IsDNS1123Subdomain(name); len(problems) > 0 {
		return badflag.Errorf(DomainFlag, "--%s %q is not a valid domain: use lowercase letters, digits, dashes and dots, as in cluster.local", DomainFlag, name)
	}
	if len(name) > maxDomainLength {
		return badflag.Errorf(DomainFlag, "--%s %s has %d characters: the maximum is %d, or pod DNS names would be too long", DomainFlag, name, len(name), maxDomainLength)
	}
	return nil
}

// Check returns an error if the flags conflict with an existing cluster's configuration.
func (c Choice) Check(has Plan) error {
	has = has.OrDefault()
	var errs []error
	for _, f := range []struct{ name, asked, is string }{
		{PodFlag, canonicalCIDRs(c.PodCIDR), Text(has.PodCIDRs())},
		{MaskFlag, number(c.NodeMaskSize), number(has.NodeMaskSize)},
		{ServiceFlag, canonicalCIDRs(c.ServiceCIDR), Text(has.ServiceCIDRs())},
		{DomainFlag, c.Domain, has.Domain},
	} {
		// A flag may name only the primary CIDR, as it did before the cluster became dual-stack.
		first, _, _ := strings.Cut(f.is, ",")
		if f.asked != "" && f.asked != f.is && f.asked != first {
			errs = append(errs, badflag.Errorf(f.name, "--%s %s: the cluster was created with %s, which cannot be changed; omit the flag, or create a new cluster in another --data-dir", f.name, f.asked, f.is))
		}
	}
	return errors.Join(errs...)
}

// Extend returns the configuration of an existing cluster. The flags may add a secondary family; everything
// else must match.
func (c Choice) Extend(has Plan) (Plan, error) {
	has = has.OrDefault()
	pods, secondPods, _ := strings.Cut(canonicalCIDRs(c.PodCIDR), ",")
	services, secondServices, _ := strings.Cut(canonicalCIDRs(c.ServiceCIDR), ",")
	if has.Second != (Ranges{}) || (secondPods == "" && secondServices == "") {
		return has, c.Check(has)
	}
	if own := familyOf(has.PodCIDR); c.first().name != own.name {
		return has, badflag.Errorf(PodFlag, "the cluster's primary IP family is %s, so its CIDRs must come first: use --%s %s,CIDR and --%s %s,CIDR", own.name, PodFlag, has.PodCIDR, ServiceFlag, has.ServiceCIDR)
	}
	c.PodCIDR, c.ServiceCIDR = pods, services
	if err := c.Check(has); err != nil {
		return has, err
	}
	second, err := familyOf(has.PodCIDR).other().second(secondPods, secondServices)
	if err != nil {
		return has, err
	}
	next := has
	next.Second = second
	return next, next.checkSecond()
}

func number(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}
