package admission

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/model/completion"
)

// warnOfFinishedWork warns a client that restarts, rolls back or recreates a workload whose pods will not run.
func warnOfFinishedWork(r *Request) {
	if r.Kind.Template == nil {
		return
	}
	template := r.Kind.Template(r.Object)
	if template == nil || !completion.Finished(r.Object, template) {
		return
	}
	if r.Old == nil || !equality.Semantic.DeepEqual(template, r.Kind.Template(r.Old)) {
		r.Warn(fmt.Sprintf("%s %s has already completed, so it does not run again. %s", r.Kind.GVK.Kind, r.named(), completion.Advice))
	}
}
