//go:build e2e

package sequences_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/poll"
)

const podName, claimName = "db-0", "data-db-0"

// sequence is one administrator with one namespace.
type sequence struct {
	*cluster
	model

	namespace string
	class     class
	random    *rand.Rand
	now       objects
	written   int
	// deleted is the object that the user deleted last, and deletedData is true if the PVC had data then.
	deleted     string
	deletedData bool

	log []string
	err error
}

// objects are a sequence's objects. Those that do not exist are nil.
type objects struct {
	namespace *corev1.Namespace
	replicas  int32
	pod       *corev1.Pod
	claim     *corev1.PersistentVolumeClaim
	pv        *corev1.PersistentVolume
	released  []*corev1.PersistentVolume
}

func (o objects) handle() string {
	if o.pv == nil {
		return ""
	}
	return o.pv.Spec.CSI.VolumeHandle
}

func (o objects) running() bool {
	return o.pod != nil && slices.ContainsFunc(o.pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func (o objects) terminating() bool { return o.claim != nil && o.claim.DeletionTimestamp != nil }

func (o objects) awaitsTrash() bool {
	if o.pv == nil {
		return false
	}
	source, _ := localvolume.SourceOf(o.pv)
	return source.Trash != ""
}

// current returns the PVC's volume, or nil if the PVC has none that a pod has used.
func (s *sequence) current() *volume { return s.volumes[s.now.handle()] }

func (s *sequence) lost() bool { return s.current() != nil && s.current().lostOn != "" }

func (s *sequence) logf(format string, args ...any) {
	s.log = append(s.log, strings.ReplaceAll(strings.TrimSpace(fmt.Sprintf(format, args...)), "\n", "\n    "))
}

// run runs a command in the sequence's namespace, logs it, and returns its standard output.
func (s *sequence) run(binary, stdin string, args ...string) (string, error) {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(s.t.Context(), binary, append([]string{"-n", s.namespace}, args...)...)
	cmd.Env = append(cmd.Environ(), "KUBECONFIG="+s.Kubeconfig())
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	err := cmd.Run()
	s.logf("%s %s: %v\n%.4000s%s", filepath.Base(binary), strings.Join(args, " "), cmd.ProcessState, stdout.String(), stderr.String())
	return stdout.String(), err
}

func (s *sequence) kubectl(args ...string) error {
	_, err := s.run(harness.OwnKubectl(), "", args...)
	return err
}

func optional[T any](object *T, err error) (*T, error) {
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return object, err
}

func (s *sequence) observe() (o objects, err error) {
	ctx, get := s.t.Context(), metav1.GetOptions{}
	var errs [5]error
	o.namespace, errs[0] = optional(s.core.Namespaces().Get(ctx, s.namespace, get))
	scale, err := optional(s.apps.StatefulSets(s.namespace).GetScale(ctx, "db", get))
	errs[1] = err
	o.pod, errs[2] = optional(s.core.Pods(s.namespace).Get(ctx, podName, get))
	o.claim, errs[3] = optional(s.core.PersistentVolumeClaims(s.namespace).Get(ctx, claimName, get))
	all, err := s.core.PersistentVolumes().List(ctx, metav1.ListOptions{})
	errs[4] = err
	if err := errors.Join(errs[:]...); err != nil {
		return o, err
	}
	if scale != nil {
		o.replicas = scale.Spec.Replicas
	}
	// The names are random, and must not decide which volume a step chooses.
	slices.SortFunc(all.Items, func(a, b corev1.PersistentVolume) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	for _, pv := range all.Items {
		switch ref := pv.Spec.ClaimRef; {
		case ref == nil || ref.Namespace != s.namespace:
		case o.claim != nil && ref.UID == o.claim.UID:
			o.pv = &pv
		case ref.UID != "":
			o.released = append(o.released, &pv)
		}
	}
	return o, nil
}

// settle waits until nothing more happens without the user.
func (s *sequence) settle() error {
	return poll.Until(s.t.Context(), func() error {
		o, err := s.observe()
		if err != nil {
			return err
		}
		s.now = o
		if s.lost() && s.current().lostOn != volumebinding.LocalHost(o.pv) {
			s.current().lostOn = ""
		}
		blocked := s.lost() || (o.claim != nil && o.claim.Spec.VolumeName != "" && o.pv == nil)
		switch {
		case o.namespace != nil && o.namespace.DeletionTimestamp != nil:
			return errors.New("the namespace is still being deleted")
		case o.pod != nil && (o.replicas == 0 || o.pod.DeletionTimestamp != nil):
			return errors.New("the pod does not stop")
		case o.terminating() && !o.running():
			return errors.New("the PVC is still being deleted")
		case o.awaitsTrash():
			return errors.New("the volume does not get its data from the trash")
		case o.replicas > 0 && (o.pod == nil || (!blocked && !o.running())):
			return errors.New("the pod does not start")
		case o.running() && (blocked || o.pv == nil):
			return errors.New("the pod runs without its data")
		}
		for _, pv := range o.released {
			if pv.Status.Phase == corev1.VolumeBound || pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
				return fmt.Errorf("%s is neither retained nor deleted", pv.Name)
			}
		}
		return nil
	})
}

// shell runs a script in the pod. It retries, because a pod's status lags behind the restart of its node.
func (s *sequence) shell(script string) (out string, err error) {
	err = poll.Until(s.t.Context(), func() error {
		out, err = harness.Output(s.t.Context(), harness.OwnKubectl(),
			"--kubeconfig", s.Kubeconfig(), "-n", s.namespace, "exec", podName, "--", "sh", "-ec", script)
		return err
	})
	return out, err
}

// parseWrites returns the writes among file contents.
func parseWrites(text string) (found writes) {
	for field := range strings.FieldsSeq(text) {
		if n, err := strconv.ParseUint(field, 10, 6); err == nil {
			found |= 1 << n
		}
	}
	return found
}

// checkDisks checks the first invariant. The second look finds a directory that was renamed during the first.
func (s *sequence) checkDisks() error {
	var onDisks, inTrash writes
	for range 2 {
		onDisks |= s.copies(s.namespace, "*")
		inTrash |= s.trashed(s.namespace, "*")
	}
	return s.checkCopies(onDisks, inTrash)
}

// check checks both invariants.
func (s *sequence) check() error {
	if err := s.settle(); err != nil {
		return err
	}
	if err := s.checkDisks(); err != nil || !s.now.running() {
		return err
	}
	out, err := s.shell("find /data -type f -exec cat {} +")
	if err != nil {
		return err
	}
	found := parseWrites(out)
	s.logf("(the pod on %s finds %v in %s)", s.now.pod.Spec.NodeName, found, s.now.handle())
	s.count("promises checked", len(s.promises))
	return s.checkPod(s.now.handle(), found)
}

// do takes a step and checks the invariants. A sequence ends at its first error.
func (s *sequence) do(step func(*sequence) error) {
	if s.err == nil {
		s.count("steps", 1)
		s.err = step(s)
	}
	if s.err == nil {
		s.err = s.check()
	}
}
