package diagnosis

import (
	"fmt"
	"strings"
	"unicode"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/text/shell"
)

// command is a command line, with the permission that it needs.
type command struct {
	text string
	// verb is empty for a command that only administrators can run.
	verb string
	on   ref
}

// needs returns a command that needs a permission on this object, or on its kind if it has no name.
func (r ref) needs(verb, text string) command { return command{text, verb, r} }

func forAdmin(text string) command { return command{text: text} }

func (s *scan) may(c command) bool {
	if c.verb == "" {
		return s.source.Admin()
	}
	return s.source.May(c.verb, c.on.kind.resource, c.on.namespace, c.on.name)
}

// advice returns a problem's next step, and a command that the caller may run.
func (s *scan) advice(p *problem) (next, command string) {
	const ask = " You lack the permission for this step, so ask an administrator."
	next = p.next
	runnable := p.command.text == "" || s.may(p.command)
	repairs := s.source.Admin() || p.subject.name != "" && s.may(p.subject.needs("patch", ""))
	hasCommand := strings.Contains(next, "`")
	lacksPermission := !runnable || (hasCommand && !repairs)
	if lacksPermission && !p.namesAdmin {
		next += ask
	}
	if runnable {
		return next, p.command.text
	}
	if describe := p.subject.describe(); p.subject.name != "" && s.may(describe) {
		return next, describe.text
	}
	return next, ""
}

// commandLine formats a command with quoted arguments. It returns no command if an argument is too long, has control
// characters, or would be read as a flag.
func commandLine(format string, arguments ...string) string {
	unprintable := func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }
	quoted := make([]any, len(arguments))
	for i, a := range arguments {
		if a == "" || a[0] == '-' || len(a) > maxQuote || strings.ContainsFunc(a, unprintable) {
			return ""
		}
		quoted[i] = shell.Quote(a)
	}
	return fmt.Sprintf(format, quoted...)
}

// command returns a command about an object, such as "kubectl edit deployment/web -n shop".
func (r ref) command(prefix string) string {
	word := r.kind.resource
	if _, group, _ := strings.Cut(word, "."); !strings.Contains(group, ".") || r.kind == ingresses || r.kind == httpRoutes {
		word = strings.ToLower(r.kind.name)
	}
	if r.namespace == "" {
		return commandLine(prefix+" %s", word+"/"+r.name)
	}
	return commandLine(prefix+" %s -n %s", word+"/"+r.name, r.namespace)
}

func (r ref) describe() command { return r.needs("get", r.command("kubectl describe")) }

// list returns the command that lists the objects of a kind.
func (r ref) list() command {
	plural, _, _ := strings.Cut(r.kind.resource, ".")
	if r.namespace == "" {
		return r.needs("list", commandLine("kubectl get %s", plural))
	}
	return r.needs("list", commandLine("kubectl get %s -n %s", plural, r.namespace))
}

// edit returns the command that changes an object. Most fields of pods and Jobs are immutable.
func (r ref) edit() command {
	if r.kind == pods || r.kind == jobs {
		return r.describe()
	}
	return r.needs("patch", r.command("kubectl edit"))
}

// explain returns the command that diagnoses a pod, a Service or a route.
func (r ref) explain() command {
	return r.needs("get", commandLine("muster explain %s %s -n %s", strings.ToLower(r.kind.name), r.name, r.namespace))
}

// podLogs stands for the permission to read logs.
var podLogs = kind{pods.name, "pods/log"}

func logs(r ref) command {
	return podLogs.in(r.namespace).needs("get", r.command("muster logs --tail 50"))
}

func containerLogs(pod *corev1.Pod, container string) command {
	return podLogs.of(pod).needs("get", commandLine("muster logs %s -n %s -c %s --tail 50", pod.Name, pod.Namespace, container))
}
