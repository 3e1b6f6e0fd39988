package finding

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// causeType is the type of the status cause whose message lists findings, in the format of Annotation.
const causeType metav1.CauseType = Annotation

// Rejection is an API error with findings. Only gRPC responses include the findings, so that REST responses equal
// Kubernetes'.
type Rejection struct {
	*apierrors.StatusError
	Findings []Finding
}

// Reject attaches findings to an API error. Without findings, it returns the error itself.
func Reject(err *apierrors.StatusError, findings ...Finding) error {
	if len(findings) == 0 {
		return err
	}
	return &Rejection{StatusError: err, Findings: findings}
}

func (r *Rejection) Unwrap() error { return r.StatusError }

// AddTo adds the findings to a status, as a cause that OfRejection reads.
func (r *Rejection) AddTo(status *metav1.Status) {
	details := status.Details.DeepCopy()
	if details == nil {
		details = &metav1.StatusDetails{}
	}
	details.Causes = append(details.Causes, metav1.StatusCause{Type: causeType, Message: encode(r.Findings)})
	status.Details = details
}

// OfRejection returns the findings in the API server's error, or nil.
func OfRejection(err error) []Finding {
	cause, _ := apierrors.StatusCause(err, causeType)
	findings, _ := decode(cause.Message)
	return findings
}

// RejectedBy returns the finding PodsRejected with a fault of admission, and with the text of err as its Detail.
func RejectedBy(fault Fault, subject Subject, err error) Finding {
	return Finding{Code: PodsRejected, Subject: subject, Args: Args{Fault: fault, Detail: err.Error()}}
}
