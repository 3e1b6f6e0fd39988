// Package annotations parses the ingress-nginx annotations of an Ingress. One table defines the support
// level, parser and advice of each annotation. Events, `muster ingress check` and the table in the manual are
// all derived from it.
package annotations

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/text/clip"
)

const (
	// Prefix is the prefix of ingress-nginx's annotations.
	Prefix = "nginx.ingress.kubernetes.io/"
	// ShareHosts lists the namespaces whose Ingresses may add paths to the hosts of this one; * is all.
	ShareHosts = ingressconfig.ShareHostsKey
)

// Support is the support level of an annotation.
type Support string

// The support levels, as the manual prints them.
const (
	Supported   Support = "supported"
	Differs     Support = "supported with differences"
	Unsupported Support = "not supported"
)

// Annotation is a row of the table.
type Annotation struct {
	// Name is without Prefix.
	Name    string
	Support Support
	// Guards is set if the annotation may restrict access. If it cannot be applied, the Ingress fails closed.
	Guards bool
	// Needs names the annotation without which it has no effect.
	Needs string
	// Advice describes the accepted values, the differences from ingress-nginx, or a replacement.
	Advice string
	// parse parses a value. For an unsupported annotation, it accepts the values that disable the feature.
	parse parser
}

// parser puts a value into the settings.
type parser func(s *Settings, value string) error

// Finding is a warning or a note for the author of an Ingress.
type Finding struct {
	// Reason is the event reason.
	Reason, Message string
	// Cause is zero for a warning that no reader should act on.
	Cause finding.Finding
	// Note is set if the feature works, but differently than in ingress-nginx.
	Note bool
	// Missing is set if the cause is a missing object.
	Missing bool
}

// Objects looks up objects in the Ingress's namespace. Each method returns nil for a missing object.
type Objects interface {
	Secret(name string) *corev1.Secret
	ConfigMap(name string) *corev1.ConfigMap
}

// errMissing is wrapped by the error for a missing object.
var errMissing = errors.New("does not exist")

var byName = sync.OnceValue(func() map[string]Annotation {
	out := map[string]Annotation{}
	for _, a := range Table() {
		out[a.Name] = a
	}
	return out
})

// Parse parses the annotations of an Ingress. If nginx is set, ingress-nginx's defaults apply. Otherwise the
// default is no limits.
func Parse(ing *networkingv1.Ingress, objects Objects, nginx bool) *Settings {
	s := newSettings(ing, objects, nginx)
	for _, key := range slices.Sorted(maps.Keys(ing.Annotations)) {
		name, ours := strings.CutPrefix(key, Prefix)
		a, known := byName()[name]
		switch {
		case key == ShareHosts:
			s.SharedWith = list(ing.Annotations[key])
		case key == ingressconfig.CompressionKey:
			s.read(supported(key, "", compression), strings.TrimSpace(ing.Annotations[key]))
		case filters[key] != nil:
			s.read(supported(key, "", filters[key]).guards(), strings.TrimSpace(ing.Annotations[key]))
		case ours && known:
			s.read(a, strings.TrimSpace(ing.Annotations[key]))
		case s.misspelled(key):
		case ours:
			s.unknown(key, "is unknown: check its spelling, or remove it")
		case metakey.InDomain(key):
			s.own(key)
		case key == allowHTTP, key == kongProtocols: // ForcesTLS reads these.
		case ofOthers().MatchString(key), ofProxies().MatchString(key) && guards(key, ing.Annotations[key]):
			s.foreign(key)
		case ofProxies().MatchString(key), strings.HasPrefix(key, "kubernetes.io/"):
			s.wrongPrefix(key)
		}
	}
	s.finish()
	s.checkSize()
	return s
}

func (s *Settings) read(a Annotation, value string) {
	err := errors.ErrUnsupported
	if a.parse != nil {
		err = a.parse(s, value)
	}
	_, needed := s.given[Prefix+a.Needs]
	switch {
	case err != nil && a.Support == Unsupported:
		s.warn("RefusedAnnotation", a.Guards && !errors.Is(err, errHarmless), fmt.Errorf("%s is not supported: %s", a.Name, a.Advice))
	case err != nil:
		s.warn("InvalidAnnotation", a.Guards, fmt.Errorf("%s: %w", a.Name, err))
	case a.Needs != "" && !needed:
		s.Findings = append(s.Findings, Finding{Reason: "InvalidAnnotation", Message: fmt.Sprintf("%s has no effect without %s", a.Name, a.Needs)})
	case a.Support == Differs:
		s.Findings = append(s.Findings, Finding{Reason: "ServedOtherwise", Message: a.Name + ": " + a.Advice, Note: true})
	}
}

// musterKeys returns the annotations in Muster's domain that have a meaning on an Ingress.
var musterKeys = sync.OnceValue(func() []string {
	known := []string{ingressconfig.CertificateKey, ingressconfig.RetryKey, ShareHosts, ingressconfig.CompressionKey}
	return slices.Concat(known, ingressconfig.FilterKeys(), ingressconfig.AccessKeys())
})

func isMusterKey(key string) bool { return slices.Contains(musterKeys(), key) }

// own reports an annotation in Muster's domain that has no meaning on an Ingress.
func (s *Settings) own(key string) {
	if isMusterKey(key) {
		return
	}
	_, name, _ := strings.Cut(key, "/")
	advice := "an Ingress supports " + strings.Join(musterKeys(), ", ")
	if a, ok := byName()[name]; ok && a.Support != Unsupported {
		advice = "use " + Prefix + name
	} else if strings.HasPrefix(key, ingressconfig.CheckPrefix) || key == ingressconfig.ShareBackendsKey {
		advice = "set it on the backend's Service"
	}
	s.unknown(key, "is unknown: "+advice)
}

// wrongPrefix reports an annotation that would be supported with ingress-nginx's prefix.
func (s *Settings) wrongPrefix(key string) {
	_, name, _ := strings.Cut(key, "/")
	if a, ok := byName()[name]; ok && a.Support != Unsupported && !s.has(name) {
		s.warn("UnknownAnnotation", false, fmt.Errorf("%s has no effect: use %s%s", key, Prefix, name))
	}
}

// maxMessage limits the length of a finding, which may quote an annotation, in bytes.
const maxMessage = 600

// warn records a finding. With closes, the Ingress's routes fail closed.
func (s *Settings) warn(reason string, closes bool, err error) {
	message := err.Error()
	if len(message) > maxMessage {
		message = clip.Bytes(message, maxMessage) + "…"
	}
	var cause finding.Finding
	if closes {
		s.Closed = true
		cause = warning.RouteRejected(finding.AnnotationFailsClosed)
		message += ". Until you correct or remove the annotation, this Ingress returns 503"
	}
	s.Findings = append(s.Findings, Finding{Reason: reason, Message: message, Cause: cause, Missing: errors.Is(err, errMissing)})
}
