package job_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/testing/script"
)

// TestScripts plays testdata: "job SPEC" and "set SPEC" make and change the job; "start",
// "succeed", "fail[=CODE]", "evict" and "delete" are about the pods named; "gone", "wait TIME",
// "forget", "remove" and "uncounted" about all. After each line the job is settled.
func TestScripts(t *testing.T) {
	script.Play(t, func(t *testing.T) func([]string) string {
		var s *sim
		return func(words []string) string {
			verb, rest := words[0], words[1:]
			if verb == "job" {
				s = newSim(t, strings.Join(rest, " "))
			} else {
				s.play(t, verb, rest)
			}
			s.settle()
			return s.String()
		}
	})
}

func (s *sim) play(t *testing.T, verb string, words []string) {
	verb, value, _ := strings.Cut(verb, "=")
	code, _ := strconv.Atoi(value)
	onPods := map[string]func(string){
		"start":   s.start,
		"succeed": func(name string) { s.end(name, 0) },
		"fail":    func(name string) { s.end(name, int32(max(code, 1))) },
		"delete":  s.delete,
		"evict": func(name string) {
			s.edit(name, func(pod *corev1.Pod) {
				pod.Status.Conditions = append(pod.Status.Conditions, corev1.PodCondition{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue})
			})
			s.end(name, 137)
		},
		"restart": func(name string) {
			s.edit(name, func(pod *corev1.Pod) {
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "c", RestartCount: 1}}
			})
		},
	}
	if f := onPods[verb]; f != nil {
		for _, name := range words {
			f(name)
		}
		return
	}
	switch verb {
	case "set":
		s.set(strings.Join(words, " "))
	case "gone":
		s.gone()
	case "wait":
		d, err := time.ParseDuration(words[0])
		if err != nil {
			t.Fatal(err)
		}
		s.now = s.now.Add(d)
	case "forget": // Another leader begins.
		s.failures = nil
	case "remove":
		s.job = s.job.DeepCopy()
		s.job.DeletionTimestamp = new(metav1.NewTime(s.now))
	case "uncounted": // Kubernetes was interrupted while it counted these pods, of which some are gone.
		for i, list := range words[:2] {
			for name := range strings.SplitSeq(list, ",") {
				if slices.ContainsFunc(s.pods, func(p *corev1.Pod) bool { return p.Name == name }) {
					s.end(name, int32(i))
				}
			}
		}
		s.job = s.job.DeepCopy()
		s.job.Status.UncountedTerminatedPods = &batchv1.UncountedTerminatedPods{Succeeded: uids(words[0]), Failed: uids(words[1])}
	default:
		t.Fatalf("unknown word %q", verb)
	}
}

func uids(list string) (out []types.UID) {
	for name := range strings.SplitSeq(list, ",") {
		out = append(out, types.UID(strings.TrimPrefix(name, "p")))
	}
	return out
}
