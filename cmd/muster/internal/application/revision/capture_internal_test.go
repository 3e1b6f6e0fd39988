package revision

import (
	"encoding/json"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/capture"
	"github.com/musterhq/muster/internal/model/application"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

func contentWith(image string, mode capture.Mode) Content {
	const pod = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"db"},"spec":{"containers":[{"image":%q}]}}`
	const claim = `{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"data"}}`
	return Content{Capture: mode, Objects: []json.RawMessage{json.RawMessage(claim), fmt.Appendf(nil, pod, image)}}
}

func storeWith(content Content) *Store {
	s := &Store{}
	s.record.Append(application.Revision{})
	s.contents = &corev1.Secret{Data: s.contentsFor(s.record, content.encode())}
	return s
}

func TestWhichRequestsCapture(t *testing.T) {
	old, next := contentWith("db:1", capture.Auto), contentWith("db:2", capture.Auto)
	for name, c := range map[string]struct {
		store   *Store
		request Request
		want    bool
	}{
		"update":                 {storeWith(old), Request{}, true},
		"rollback":               {storeWith(old), Request{Restores: 1}, true},
		"first revision":         {&Store{}, Request{}, true},
		"retry":                  {storeWith(next), Request{RetryFailed: true}, false},
		"second plan":            {storeWith(old), Request{Replans: 1}, false},
		"restore":                {storeWith(old), Request{Restores: 1, SkipCapture: true}, false},
		"rollback after opt-out": {storeWith(contentWith("db:1", capture.Never)), Request{Restores: 1}, false},
	} {
		if _, _, got := c.store.planCapture(c.request, next, true); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestNoteNamesTheDataFromBeforeAFailedUpdate(t *testing.T) {
	const returns = "the data is captured; `muster restore shop --at revision/3 -n shop` returns to it"
	const earlier = ". Revision 3 did not succeed, so `--at revision/1` may have better data"
	for outcome, want := range map[application.Outcome]string{application.Succeeded: returns, application.Failed: returns + earlier, "": returns + earlier} {
		s := &Store{ID: application.ID{Namespace: "shop", Name: "shop"}}
		for _, o := range []application.Outcome{application.Succeeded, application.Failed, outcome} {
			s.record.Append(application.Revision{Outcome: o})
		}
		if got := s.describeCapture(&recoveryv1.CaptureResponse{Revision: 3}, application.CLI).Note; got != want {
			t.Errorf("after the outcome %q, the note is %q", outcome, got)
		}
	}
}
