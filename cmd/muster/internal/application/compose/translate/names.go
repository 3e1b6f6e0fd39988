package translate

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"strings"
	"sync"
)

// maxName leaves space for a suffix within the 63 characters of a DNS label.
const maxName = 50

const hashLength = 10

// pattern compiles an expression on first use, so that the daemons in this binary do not.
func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

var notInLabel = pattern(`[^a-z0-9-]+`)

// Name returns the DNS label for the name of a project, service or volume. It is a project's default namespace, and the
// value of LabelProject.
func Name(name string) string {
	label := sanitize(name)
	if label == "" || len(label) > maxName {
		return hashedName(name, name)
	}
	return label
}

func sanitize(name string) string {
	return strings.Trim(notInLabel().ReplaceAllString(strings.ToLower(name), "-"), "-")
}

// hashedName returns a DNS label that resembles name, and differs for each identity.
func hashedName(name string, identity ...any) string {
	suffix := hash(identity...)
	label := sanitize(name)
	label = label[:min(len(label), maxName-len(suffix)-1)]
	return strings.TrimLeft(strings.TrimRight(label, "-")+"-"+suffix, "-")
}

func hash(values ...any) string {
	sum := sha256.New()
	_ = json.NewEncoder(sum).Encode(values) // The callers pass plain data.
	return hex.EncodeToString(sum.Sum(nil))[:hashLength]
}

// uniqueNames returns the Name of each of the distinct names. If several have the same Name, such as a_b and a-b, those
// that are not DNS labels get a hash.
func uniqueNames(names []string) map[string]string {
	count := map[string]int{}
	for _, name := range names {
		count[Name(name)]++
	}
	unique := map[string]string{}
	for _, name := range names {
		unique[name] = Name(name)
		if unique[name] != name && count[Name(name)] > 1 {
			unique[name] = hashedName(name, name)
		}
	}
	return unique
}

// derivedName returns the name of an additional object of a service. It is never the name of another service.
func (t *translator) derivedName(s *service, suffix string) string {
	name := s.object + "-" + suffix
	for _, other := range t.all {
		if other.object == name {
			return hashedName(name, s.Name, suffix)
		}
	}
	return name
}
