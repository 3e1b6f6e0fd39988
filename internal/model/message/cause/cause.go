// Package cause returns the findings of messages. It parses a message only if no finding is attached:
//
//   - A status has no place for a finding, and the event that has the finding can expire or be unreadable.
//   - Kubelets, other schedulers and autoscalers write Kubernetes' wording, without findings.
//
// The parsers accept Kubernetes' wording, and that of Muster's statuses. Do not extend them for a new message: attach a finding.
package cause

import (
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
)

// OfEvent returns the first finding of an event, or the zero Finding.
func OfEvent(e *corev1.Event) finding.Finding {
	if attached, ok := finding.Attached(e); ok {
		return finding.First(attached)
	}
	switch e.InvolvedObject.Kind {
	case "Pod":
		return ofPodEvent(e)
	case "CronJob":
		if e.Reason == "SawCompletedJob" && strings.HasSuffix(e.Message, string(batchv1.JobFailed)) {
			return finding.Finding{Code: finding.JobFailed}
		}
	case "PersistentVolumeClaim":
		class := between(e.Message, `storageclass.storage.k8s.io "`, `" not found`)
		if class != "" {
			return about(finding.MissingStorageClass, "StorageClass", class)
		}
	}
	return finding.Finding{}
}

func about(code finding.Code, kind, name string) finding.Finding {
	return finding.Finding{Code: code, Subject: finding.Subject{Kind: kind, Name: name}}
}

// between returns the text between two markers, or "".
func between(text, before, after string) string {
	_, rest, _ := strings.Cut(text, before)
	if found, _, ok := strings.Cut(rest, after); ok {
		return found
	}
	return ""
}
