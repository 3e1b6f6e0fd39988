package instant

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/backuphook"
	"github.com/musterhq/muster/internal/transport/stream"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
)

// maxOutput is how many bytes of a failed command's output are reported.
const maxOutput = 300

// freezeCommand would stop the node's whole disk, including the copy and the agent that must run the post hook. Velero's
// manual recommends it, and a capture makes it unnecessary.
const freezeCommand = "fsfreeze"

// hooked is a running pod that has a hook.
type hooked struct {
	pod  *corev1.Pod
	node *corev1.Node
}

func hooksOf(r Request) (hooks []hooked) {
	for _, pod := range r.Pods {
		_, pre := backuphook.Of(pod, backuphook.Pre)
		_, post := backuphook.Of(pod, backuphook.Post)
		i := slices.IndexFunc(r.Nodes, func(n *corev1.Node) bool { return n.Name == pod.Spec.NodeName })
		running := pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil
		if (pre || post) && running && i >= 0 {
			hooks = append(hooks, hooked{pod, r.Nodes[i]})
		}
	}
	return hooks
}

// runPre stops at the first failure. It returns the pods whose post hooks must run, because a failed pre hook may have
// done half of its work.
func (c Coordinator) runPre(ctx context.Context, hooks []hooked) (reached []hooked, err error) {
	for i, h := range hooks {
		if err := c.run(ctx, h, backuphook.Pre); err != nil {
			return hooks[:i+1], err
		}
	}
	return hooks, nil
}

// runPost runs all hooks even if ctx has ended, because they may release locks.
func (c Coordinator) runPost(ctx context.Context, hooks []hooked) (err error) {
	for _, h := range hooks {
		err = errors.Join(err, c.run(context.WithoutCancel(ctx), h, backuphook.Post))
	}
	return err
}

func (c Coordinator) run(ctx context.Context, h hooked, phase backuphook.Phase) error {
	hook, ok := backuphook.Of(h.pod, phase)
	if !ok || path.Base(hook.Command[0]) == freezeCommand {
		return nil
	}
	var output tail
	err := c.exec(ctx, h, hook, &output)
	if err == nil {
		return nil
	}
	if last := output.String(); last != "" {
		err = fmt.Errorf("%w: %s", err, last)
	}
	err = backuphook.Failed(h.pod, phase, err)
	if hook.Continue {
		c.Logger.Warn("a backup hook failed; its on-error annotation lets the capture continue",
			"pod", h.pod.Namespace+"/"+h.pod.Name, "error", err)
		return nil
	}
	return err
}

func (c Coordinator) exec(ctx context.Context, h hooked, hook backuphook.Hook, output *tail) error {
	if strings.Contains(strings.Join(hook.Command, " "), freezeCommand) {
		return errors.New("fsfreeze would block the node's disk, and a capture does not need it: remove it from the command")
	}
	address, err := agentclient.Address(h.node)
	if err != nil {
		return err
	}
	// A deadline would reach the agent, whose error could then arrive before the cause is set.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(hook.Timeout, func() { cancel(fmt.Errorf("it did not finish within %v", hook.Timeout)) }).Stop()
	command, err := c.Agents.Exec(ctx, h.node.Name, address, &agentv1.ExecStart{
		Namespace: h.pod.Namespace, Pod: h.pod.Name, PodUid: string(h.pod.UID),
		Container: hook.Container, Command: hook.Command, Stdout: true, Stderr: true, Redact: true,
	})
	var code int
	if err == nil {
		code, err = command.Run(stream.Streams{Stdout: output, Stderr: output})
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return errors.New(status.Convert(err).Message())
	case code != 0:
		return fmt.Errorf("exit code %d", code)
	}
	return nil
}

// tail keeps the last maxOutput bytes that are written to it.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = slices.Delete(*t, 0, max(0, len(*t)-maxOutput))
	return len(p), nil
}

// String returns one printable line.
func (t *tail) String() string {
	words := strings.FieldsFunc(strings.ToValidUTF8(string(*t), ""), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return strings.Join(words, " ")
}
