package backuphook

import (
	"fmt"
	"regexp"
	"sync"

	corev1 "k8s.io/api/core/v1"
)

// Failed returns the error of a hook. err may quote the command's output.
func Failed(pod *corev1.Pod, phase Phase, err error) error {
	return fmt.Errorf("the %s-backup hook of pod %s/%s failed: %w", phase, pod.Namespace, pod.Name, err)
}

var beforeOutput = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)^(.*?-backup hook of pod \S+ failed(?:: exit code \d+|: it did not finish within [\w.]+\w)?)[:.]?\s*(.*)$`)
})

// CutOutput splits a text that contains the message of Failed before the command's output. Backups and restores store
// that message only as text. output is empty for any other text.
func CutOutput(text string) (summary, output string) {
	match := beforeOutput().FindStringSubmatch(text)
	if match == nil {
		return text, ""
	}
	return match[1], match[2]
}
