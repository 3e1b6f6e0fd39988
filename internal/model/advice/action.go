// Package advice says what has failed and what a user can do about it, in the same words for every client. An Action is
// data: the CLI prints its command, and the dashboard shows a button.
package advice

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/text/shell"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// maxArgument limits an argument of a command, and a name in a message.
const maxArgument = 400

// Kind is what an Action does. view.proto describes each kind.
type Kind = viewv1.ActionKind

// The kinds of actions.
const (
	Open              = viewv1.ActionKind_ACTION_KIND_OPEN
	Explain           = viewv1.ActionKind_ACTION_KIND_EXPLAIN
	Logs              = viewv1.ActionKind_ACTION_KIND_LOGS
	Edit              = viewv1.ActionKind_ACTION_KIND_EDIT
	RollBack          = viewv1.ActionKind_ACTION_KIND_ROLL_BACK
	Start             = viewv1.ActionKind_ACTION_KIND_START
	Stop              = viewv1.ActionKind_ACTION_KIND_STOP
	Restart           = viewv1.ActionKind_ACTION_KIND_RESTART
	Sync              = viewv1.ActionKind_ACTION_KIND_SYNC
	ForceSync         = viewv1.ActionKind_ACTION_KIND_FORCE_SYNC
	Resume            = viewv1.ActionKind_ACTION_KIND_RESUME
	Retry             = viewv1.ActionKind_ACTION_KIND_RETRY
	Abort             = viewv1.ActionKind_ACTION_KIND_ABORT
	Run               = viewv1.ActionKind_ACTION_KIND_RUN
	Delete            = viewv1.ActionKind_ACTION_KIND_DELETE
	Uncordon          = viewv1.ActionKind_ACTION_KIND_UNCORDON
	Restore           = viewv1.ActionKind_ACTION_KIND_RESTORE
	ListRestorePoints = viewv1.ActionKind_ACTION_KIND_LIST_RESTORE_POINTS
	Promote           = viewv1.ActionKind_ACTION_KIND_PROMOTE
	Retain            = viewv1.ActionKind_ACTION_KIND_RETAIN
	AddRegistryLogin  = viewv1.ActionKind_ACTION_KIND_ADD_REGISTRY_LOGIN
	SetUpBackups      = viewv1.ActionKind_ACTION_KIND_SET_UP_BACKUPS
	OpenBackups       = viewv1.ActionKind_ACTION_KIND_OPEN_BACKUPS
	SaveRecoveryKey   = viewv1.ActionKind_ACTION_KIND_SAVE_RECOVERY_KEY
	TestReceiver      = viewv1.ActionKind_ACTION_KIND_TEST_RECEIVER
)

// The resources of the targets that are not objects.
const (
	Compose   = "compose"
	Git       = "git"
	Manifests = "manifests"
)

// Target is an object or a project. Without a name, it stands for all objects of its resource.
type Target struct{ Resource, Kind, Namespace, Name string }

// ComposeProject returns the target for a Compose project.
func ComposeProject(namespace, name string) Target {
	return Target{Resource: Compose, Kind: "Compose project", Namespace: namespace, Name: name}
}

// GitSource returns the target for a Git source.
func GitSource(namespace, name string) Target {
	return Target{Resource: Git, Kind: "Git source", Namespace: namespace, Name: name}
}

// Action is a step that a client can perform.
type Action struct {
	Kind   Kind
	Target Target
	// Part is a container, a service, a registry or a receiver, as the kind says.
	Part string
	// Revision is the revision of a rollback, or 0 for the last one that has succeeded.
	Revision int

	// line is the command of an action without a kind.
	line string
}

// Bare returns an action that has only a command, such as work on a machine.
func Bare(command string) Action { return Action{line: command} }

// FromMessage is the reverse of Action.Message.
func FromMessage(m *viewv1.Action) Action {
	if m.GetKind() == viewv1.ActionKind_ACTION_KIND_UNSPECIFIED {
		return Bare(m.GetCommand())
	}
	t := m.GetTarget()
	target := Target{Resource: t.GetResource(), Kind: t.GetKind(), Namespace: t.GetNamespace(), Name: t.GetName()}
	return Action{Kind: m.GetKind(), Target: target, Part: m.GetPart(), Revision: int(m.GetRevision())}
}

// Message returns the action with its command.
func (a Action) Message() *viewv1.Action {
	short := func(text string) string { return clip.Ellipsis(text, maxArgument) }
	m := &viewv1.Action{Kind: a.Kind, Part: short(a.Part), Revision: uint32(a.Revision), Command: a.Command()}
	if t := a.Target; t != (Target{}) {
		m.Target = &viewv1.Reference{Resource: short(t.Resource), Kind: short(t.Kind), Namespace: t.Namespace, Name: short(t.Name)}
	}
	return m
}

// Command returns the command that performs the action, or "" if there is none.
func (a Action) Command() string {
	switch a.Target.Resource {
	case "":
		return a.onCluster()
	case Compose, Manifests:
		return a.onApplication()
	case Git:
		return a.onSource()
	}
	return a.onObject()
}

func (a Action) onCluster() string {
	switch a.Kind {
	case SetUpBackups:
		return "muster backup setup DESTINATION"
	case OpenBackups:
		return "muster backup status"
	case SaveRecoveryKey:
		return "muster backup key"
	case TestReceiver:
		return CommandLine("muster alerts test %s", a.Part)
	}
	return a.line
}

func (a Action) onApplication() string {
	t := a.Target
	if a.Kind == RollBack {
		return a.toRevision(CommandLine("muster undo %s -n %s", "application/"+t.Name, t.Namespace))
	}
	verb := map[Kind]string{Open: "ps", Logs: "logs --tail 50", Start: "start", Stop: "stop", Restart: "restart"}[a.Kind]
	switch {
	case verb == "" || t.Resource != Compose:
		return ""
	case a.Part == "":
		return CommandLine("muster compose -p %s -n %s "+verb, t.Name, t.Namespace)
	}
	return CommandLine("muster compose -p %s -n %s "+verb+" %s", t.Name, t.Namespace, a.Part)
}

func (a Action) onSource() string {
	verb := map[Kind]string{Open: "status", Sync: "sync", ForceSync: "sync --force", Resume: "resume"}[a.Kind]
	if verb == "" {
		return ""
	}
	return CommandLine("muster git "+verb+" %s -n %s", a.Target.Name, a.Target.Namespace)
}

func (a Action) onObject() string {
	t := a.Target
	switch {
	case a.Kind == Open && t.Name == "":
		plural, _, _ := strings.Cut(t.Resource, ".")
		return t.inNamespace("kubectl get %s", plural)
	case a.Kind == Logs && a.Part != "":
		return CommandLine("muster logs %s -n %s -c %s --tail 50", t.Name, t.Namespace, a.Part)
	case a.Kind == Explain && strings.HasSuffix(t.Resource, ".apps"):
		return t.Command("muster rollout status")
	case a.Kind == Promote && t.Namespace == "":
		return CommandLine("muster volume promote pv/%s", t.Name)
	}
	switch a.Kind {
	case Explain:
		return t.inNamespace("muster explain %s %s", strings.ToLower(t.Kind), t.Name)
	case RollBack:
		return a.toRevision(t.Command("kubectl rollout undo"))
	case Run:
		return CommandLine("kubectl create job %s --from %s -n %s", t.Name+"-manual", "cronjob/"+t.Name, t.Namespace)
	case Uncordon:
		return CommandLine("kubectl uncordon %s", t.Name)
	case Restore:
		return t.inNamespace("muster restore %s", "pvc/"+t.Name)
	case ListRestorePoints:
		return CommandLine("muster restore %s -n %s --list", "pvc/"+t.Name, t.Namespace)
	case Promote:
		return t.inNamespace("muster volume promote %s", t.Name)
	case Retain:
		return CommandLine(volumebinding.RetainCommand("%s"), t.Name)
	}
	prefix := map[Kind]string{
		Open:    "kubectl describe",
		Logs:    "muster logs --tail 50",
		Edit:    "kubectl edit",
		Start:   "kubectl scale --replicas=1",
		Restart: "kubectl rollout restart",
		Retry:   "muster rollout retry",
		Abort:   "muster rollout abort",
		Delete:  "kubectl delete",
	}[a.Kind]
	if prefix == "" {
		return ""
	}
	return t.Command(prefix)
}

func (a Action) toRevision(command string) string {
	if command == "" || a.Revision == 0 {
		return command
	}
	return command + " --to-revision " + strconv.Itoa(a.Revision)
}

// Command returns a command about an object, such as "kubectl edit deployment/web -n shop".
func (t Target) Command(prefix string) string {
	word := t.Resource
	_, group, _ := strings.Cut(word, ".")
	isRoute := word == "ingresses.networking.k8s.io" || word == "httproutes.gateway.networking.k8s.io"
	if isRoute || !strings.Contains(group, ".") {
		word = strings.ToLower(t.Kind)
	}
	return t.inNamespace(prefix+" %s", word+"/"+t.Name)
}

func (t Target) inNamespace(format string, arguments ...string) string {
	if t.Namespace == "" {
		return CommandLine(format, arguments...)
	}
	return CommandLine(format+" -n %s", append(arguments, t.Namespace)...)
}

// CommandLine formats a command with quoted arguments. It returns no command if an argument is too long, has control
// characters, or would be read as a flag.
func CommandLine(format string, arguments ...string) string {
	unprintable := func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }
	quoted := make([]any, len(arguments))
	for i, a := range arguments {
		if a == "" || a[0] == '-' || len(a) > maxArgument || strings.ContainsFunc(a, unprintable) {
			return ""
		}
		quoted[i] = shell.Quote(a)
	}
	return fmt.Sprintf(format, quoted...)
}
