//go:build long

package limits_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/integration/framework/harness"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

const (
	jsonType     = "application/json"
	protobufType = "application/vnd.kubernetes.protobuf," + jsonType
	tableType    = jsonType + ";as=Table;g=meta.k8s.io;v=v1"
	// project is the Compose project to which all samples belong.
	project = "largest"
)

func decode(t *testing.T, data []byte, into any) {
	t.Helper()
	harness.Must(t, json.Unmarshal(data, into))
}

// check fails the test on an error, but lets the other readers run.
func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}

// follow waits for the first message of a view, and reads the others until the test ends.
func follow[T any](t *testing.T, stream grpc.ServerStreamingClient[T], err error) {
	t.Helper()
	harness.Must(t, err)
	_, err = stream.Recv()
	check(t, err)
	go func() {
		for err == nil {
			_, err = stream.Recv()
		}
	}()
}

func (s *server) followTable(t *testing.T, resource string) {
	t.Helper()
	stream, err := s.views.WatchTable(t.Context(), &viewv1.WatchTableRequest{Resource: resource, Limit: 100})
	follow(t, stream, err)
}

// openDashboard keeps the views open that are not about one kind.
func (s *server) openDashboard(t *testing.T) {
	s.followTable(t, "applications")
	s.followTable(t, "workloads")
	problems, err := s.views.WatchProblems(t.Context(), &viewv1.WatchProblemsRequest{})
	follow(t, problems, err)
	nodes, err := s.views.WatchNodes(t.Context(), &viewv1.WatchNodesRequest{})
	follow(t, nodes, err)
	page, err := s.views.WatchProject(t.Context(), &viewv1.WatchProjectRequest{Kind: "compose", Namespace: namespace, Name: project})
	follow(t, page, err)
}

// addReceiver makes the server evaluate and send alerts.
func (s *server) addReceiver(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	_, err := s.muster(t, "alerts", "add", "test", receiver.URL, "--type", "webhook")
	harness.Must(t, err)
}

func (s *server) get(t *testing.T, path, accept string) {
	t.Helper()
	_, _, err := s.admin.do(t.Context(), http.MethodGet, path, accept, nil)
	check(t, err)
}

// readObject reads an object with get, list and watch.
func (s *server) readObject(t *testing.T, k kind, obj object) {
	for _, accept := range []string{jsonType, protobufType, tableType} {
		s.get(t, k.path(obj), accept)
	}
	s.get(t, k.collection(obj)+"?pretty=true", jsonType)
	for _, accept := range []string{jsonType, protobufType, tableType} {
		s.firstEvent(t, k.collection(obj)+"?watch=true&fieldSelector=metadata.name="+meta(obj).GetName(), accept)
	}
}

// readSlowly reads an object as YAML, changes it, and reads its history and the plan that undoes the change.
func (s *server) readSlowly(t *testing.T, k kind, obj object) {
	s.get(t, k.path(obj), "application/yaml")
	// An object at a limit may have no space for more, so this change adds nothing.
	s.admin.must(t, http.MethodPatch, k.path(obj), object{"metadata": object{"annotations": object{"note": nil}}})
	target := []string{k.storeName() + "/" + meta(obj).GetName(), "--namespace", meta(obj).GetNamespace()}
	_, err := s.muster(t, append([]string{"history", "--output", "json"}, target...)...)
	check(t, err)
	// Many changes cannot be undone, but the server computes the plan and its differences first.
	if _, err := s.muster(t, append([]string{"undo", "--dry-run"}, target...)...); err != nil {
		t.Logf("%.300s", strings.ReplaceAll(err.Error(), "\n", " "))
	}
}

// firstEvent starts a watch, and waits until the server has encoded an event.
func (s *server) firstEvent(t *testing.T, path, accept string) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.admin.config.Host+path+"&timeoutSeconds=120", nil)
	harness.Must(t, err)
	request.Header.Set("Accept", accept)
	response, err := s.admin.http.Do(request)
	harness.Must(t, err)
	defer response.Body.Close()
	n, err := response.Body.Read(make([]byte, 1))
	if response.StatusCode != http.StatusOK || n == 0 {
		t.Errorf("watch %s as %s: %s, %v", path, accept, response.Status, err)
	}
}

// readCluster runs the readers of all kinds.
func (s *server) readCluster(t *testing.T) {
	s.measure(t, func() string {
		_, err := s.views.Search(t.Context(), &viewv1.SearchRequest{Text: "a"})
		check(t, err)
		return "search"
	})
	s.measure(t, func() string {
		s.get(t, "/openapi/v2", "application/com.github.proto-openapi.spec.v2@v1.0+protobuf")
		var index struct{ Paths map[string]any }
		decode(t, s.admin.must(t, http.MethodGet, "/openapi/v3", nil), &index)
		for path := range index.Paths {
			s.get(t, "/openapi/v3/"+path, jsonType)
		}
		s.storedKinds(t)
		return "OpenAPI and discovery"
	})
	for _, command := range []string{"status", "alerts list", "history -A --controllers", "events -A", "backup now"} {
		s.measure(t, func() string {
			out, err := s.muster(t, strings.Fields(command)...)
			if out == "" { // muster status also fails if it lists problems.
				check(t, err)
			}
			return "muster " + command
		})
	}
}
