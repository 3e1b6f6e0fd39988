//go:build long

package differential_test

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/testing/poll"
)

// webhook records the first AdmissionReview of each phase for the administrator's requests. As a mutating webhook,
// it responds with the JSON patch in the object's annotation "patch".
type webhook struct {
	mu      sync.Mutex
	reviews object
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var review object
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	phase, asked := strings.TrimPrefix(r.URL.Path, "/"), members(review, "request")
	verdict := object{"uid": asked["uid"], "allowed": true}
	patch := text(asked, "object", "metadata", "annotations", "patch")
	if phase == "mutating" && patch != "" {
		verdict["patchType"], verdict["patch"] = "JSONPatch", []byte(patch)
	}
	if strings.HasSuffix(text(asked, "userInfo", "username"), "admin") {
		delete(asked, "userInfo")
		asked["http"] = object{"Accept": r.Header.Get("Accept"), "Content-Type": r.Header.Get("Content-Type"), "query": r.URL.RawQuery}
		h.record(phase, asked)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(object{"apiVersion": review["apiVersion"], "kind": review["kind"], "response": verdict})
}

func (h *webhook) record(phase string, asked object) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reviews[phase] == nil {
		h.reviews[phase] = asked
	}
}

// take returns the reviews since its last call.
func (h *webhook) take() object {
	h.mu.Lock()
	defer h.mu.Unlock()
	reviews := h.reviews
	h.reviews = object{}
	return reviews
}

// admission runs the scripts in testdata/admission, and also compares what webhooks receive.
func admission(p *pair) {
	p.seeds()
	for _, c := range p.clusters {
		server := httptest.NewTLSServer(&c.webhook)
		p.t.Cleanup(server.Close)
		for _, phase := range []string{"mutating", "validating"} {
			collection := "/apis/admissionregistration.k8s.io/v1/" + phase + "webhookconfigurations"
			c.do(request{http.MethodPost, collection, webhookConfiguration(server, phase)})
			p.t.Cleanup(func() { c.do(request{verb: http.MethodDelete, path: collection + "/recorder"}) })
		}
		poll.NoError(p.t, func() error {
			r := c.do(request{http.MethodPost, "/api/v1/namespaces/default/configmaps" + dryRun, `{"metadata": {"name": "a"}}`})
			if len(r.reviews) < 2 {
				return errors.New("the webhooks are not called")
			}
			return nil
		})
	}
	p.runScripts("admission", whole)
}

func webhookConfiguration(server *httptest.Server, phase string) object {
	all := []string{"*"}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return object{"metadata": object{"name": "recorder"}, "webhooks": []object{{
		"name": "recorder.example.com", "admissionReviewVersions": []string{"v1"}, "sideEffects": "None", "failurePolicy": "Ignore",
		"clientConfig": object{"url": server.URL + "/" + phase, "caBundle": ca},
		"rules":        []object{{"operations": all, "apiGroups": all, "apiVersions": all, "resources": []string{"*/*"}}},
	}}}
}
