package diagnosis

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/backuphook"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/text/redact"
)

// seeOutput takes the place of a program's output in an alert.
const seeOutput = "To see the output, run `muster status`."

// quoting returns a sentence that quotes a program's output about an object. A search for alerts, which leave the cluster,
// gets the summary instead, and the output is kept apart. Every rule that quotes a program must use it.
func (s *scan) quoting(about ref, sentence, summary, output string) string {
	if s.withheld == nil || output == "" {
		return sentence
	}
	s.withheld[about] = output
	return summary + " " + seeOutput
}

// explanationOf returns the explanation of a cause in a pod.
func (s *scan) explanationOf(pod *corev1.Pod, c advice.Cause) string {
	return s.quoting(pods.of(pod), c.Explanation, c.Summary, c.Output)
}

// withLastWords appends a container's termination message to a sentence.
func (s *scan) withLastWords(pod *corev1.Pod, sentence string, exit *corev1.ContainerStateTerminated) string {
	return s.quoting(pods.of(pod), sentence+advice.LastWords(exit), sentence, advice.LastLine(exit))
}

// gitFailure returns the cause of a failure for the end of a sentence. Only the runner's own words are no output: Helm,
// Kustomize and parsers quote the repository's files, and a failed service's explanation quotes its containers.
func (s *scan) gitFailure(runner ref, f *gitstatus.Failure) string {
	text := advice.Quote(f.Summary())
	summary := "the deployment has failed (" + string(f.Cause) + ")."
	switch {
	case f.Parts.Service != "":
		summary = "service " + f.Parts.Service + " has failed."
	case f.Cause.IsFetch(), f.Parts.Explanation != "":
		return text
	}
	return s.quoting(runner, text, summary, text)
}

// redactable returns a log that an alert may quote, or nil. The agent forgets a pod's Secret values with the pod, so it
// cannot redact the archived log of a deleted pod.
func redactable(log *Log) *Log {
	if log == nil || log.Workload.Name != "" {
		return nil
	}
	return log
}

// separateOutput returns the output that a search for alerts has kept out of a problem. It also removes the output of a
// backup hook, which stored messages contain.
func (s *scan) separateOutput(p *problem) string {
	summary, output := backuphook.CutOutput(p.explanation)
	p.explanation = s.quoting(p.subject, p.explanation, summary+".", output)
	output = cmp.Or(output, s.withheld[p.subject])
	if p.log != nil {
		output = cmp.Or(output, s.withheld[ref{pods, p.log.Namespace, p.log.Pod}])
	}
	byName := func(a, b ref) int { return cmp.Compare(a.name, b.name) }
	for _, r := range slices.SortedFunc(maps.Keys(p.affected), byName) {
		output = cmp.Or(output, s.withheld[r])
	}
	return redact.Credentials(output)
}
