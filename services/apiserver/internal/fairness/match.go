package fairness

import (
	"slices"
	"strings"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

// Attributes describes a request for FlowSchema matching.
type Attributes interface {
	// Path returns the request's URL path, or "".
	Path() string
	// Request returns the authorization attributes, without the user. It is called only if a FlowSchema needs
	// them; most match on the user alone.
	Request() auth.Request
}

// rule is a compiled FlowSchema rule. A request must match one of its subjects, and one of its resources or
// paths.
type rule struct {
	subjects   []subject
	everything bool // matches every request
	resources  []flowcontrolv1.ResourcePolicyRule
	paths      []path
}

// subject is a user, a group or service accounts.
type subject struct {
	kind subjectKind
	name string
}

type subjectKind int

const (
	anybody         subjectKind = iota
	authenticated               // any authenticated user
	unauthenticated             // any other user
	user
	group
	accounts // all service accounts of a namespace; name is their prefix
)

// path matches verbs on a non-resource path, or on the paths below it.
type path struct {
	verbs        []string
	exact, below string
}

func newRule(of *flowcontrolv1.PolicyRulesWithSubjects) rule {
	out := rule{resources: of.ResourceRules}
	for i := range of.Subjects {
		out.subjects = append(out.subjects, newSubject(&of.Subjects[i]))
	}
	allPaths := false
	for _, r := range of.NonResourceRules {
		for _, url := range r.NonResourceURLs {
			p := path{verbs: r.Verbs, exact: url, below: strings.TrimSuffix(url, "*")}
			if url != "*" && !strings.HasSuffix(p.below, "/") {
				p.below += "/"
			}
			out.paths = append(out.paths, p)
			allPaths = allPaths || (url == "*" && all(r.Verbs))
		}
	}
	out.everything = allPaths && slices.ContainsFunc(of.ResourceRules, func(r flowcontrolv1.ResourcePolicyRule) bool {
		return all(r.Verbs) && all(r.APIGroups) && all(r.Resources) && all(r.Namespaces) && r.ClusterScope
	})
	return out
}

// newSubject treats the authenticated and unauthenticated groups specially, because certificates do not list
// system:authenticated.
func newSubject(s *flowcontrolv1.Subject) subject {
	switch s.Kind {
	case flowcontrolv1.SubjectKindUser:
		if s.User.Name != flowcontrolv1.NameAll {
			return subject{user, s.User.Name}
		}
	case flowcontrolv1.SubjectKindGroup:
		switch s.Group.Name {
		case flowcontrolv1.NameAll:
		case access.Authenticated:
			return subject{kind: authenticated}
		case access.Unauthenticated:
			return subject{kind: unauthenticated}
		default:
			return subject{group, s.Group.Name}
		}
	case flowcontrolv1.SubjectKindServiceAccount:
		if a := s.ServiceAccount; a.Name != flowcontrolv1.NameAll {
			return subject{user, serviceaccount.MakeUsername(a.Namespace, a.Name)}
		}
		return subject{accounts, serviceaccount.MakeUsername(s.ServiceAccount.Namespace, "")}
	}
	return subject{kind: anybody}
}

func (r *rule) matchesUser(u *access.User) bool {
	for i := range r.subjects {
		if r.subjects[i].is(u) {
			return true
		}
	}
	return false
}

func (s *subject) is(u *access.User) bool {
	switch s.kind {
	case anybody:
		return true
	case authenticated:
		return !anonymous(u)
	case unauthenticated:
		return anonymous(u)
	case group:
		return slices.Contains(u.Groups, s.name)
	case accounts:
		return strings.HasPrefix(u.Name, s.name)
	}
	return u.Name == s.name
}

func anonymous(u *access.User) bool { return u.Name == "" || u.Name == access.Anonymous }

// excludes reports whether the URL alone rules out a match.
func (r *rule) excludes(url string) bool {
	return len(r.resources) == 0 && !slices.ContainsFunc(r.paths, func(p path) bool { return p.covers(url) })
}

func (r *rule) matches(attrs *auth.Request) bool {
	if attrs.Path != "" {
		return slices.ContainsFunc(r.paths, func(p path) bool { return has(p.verbs, attrs.Verb) && p.covers(attrs.Path) })
	}
	resource := attrs.Resource.Resource
	if attrs.Subresource != "" {
		resource += "/" + attrs.Subresource
	}
	return slices.ContainsFunc(r.resources, func(named flowcontrolv1.ResourcePolicyRule) bool {
		return has(named.Verbs, attrs.Verb) && has(named.Resources, resource) && has(named.APIGroups, attrs.Resource.Group) &&
			((attrs.Namespace == "" && named.ClusterScope) || (attrs.Namespace != "" && has(named.Namespaces, attrs.Namespace)))
	})
}

func (p path) covers(url string) bool { return url == p.exact || strings.HasPrefix(url, p.below) }

// has reports whether a list contains the value or is the wildcard.
func has(list []string, value string) bool { return slices.Contains(list, value) || all(list) }

func all(list []string) bool { return len(list) == 1 && list[0] == "*" }
