package revision

import (
	"encoding/json"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/capture"
	"github.com/musterhq/muster/internal/model/application"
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
