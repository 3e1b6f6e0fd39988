package rest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// stall sends a request and never reads the response.
func (d *impatient) stall(t *testing.T, path string) {
	t.Helper()
	conn := d.dial()
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path); err != nil {
		t.Fatal(err)
	}
}

// requireEmptyAccount requires that the administrator's account has no charges.
func (d *impatient) requireEmptyAccount(t *testing.T) {
	t.Helper()
	synctest.Wait()
	for _, use := range []account.Use{account.Streams, account.Buffers} {
		charge, err := d.objects.Accounts().Try(objectstest.As(pki.AdminIdentity()), use, 1<<50)
		if err != nil {
			t.Error(err)
		}
		charge.Release()
	}
}

func TestUnreadResponsesStayWithinTheAccount(t *testing.T) {
	for name, path := range map[string]string{"get": "/large-0", "list": "", "indented list": "?pretty=true"} {
		t.Run(name, func(t *testing.T) {
			randtest.Bubble(t, func(t *testing.T) {
				d := newImpatient(t, false, 1)
				before := heap()
				for range 120 {
					d.stall(t, configMaps+path)
				}
				synctest.Wait()
				if grown := int64(heap()) - int64(before); grown > 100<<20 {
					t.Errorf("the heap grew by %d MiB", grown>>20)
				}
				if response := d.get(t, "/api/v1/namespaces/default"); response.StatusCode != http.StatusOK {
					t.Errorf("a small request: %s", response.Status)
				}
				time.Sleep(2 * stallLimit)
				d.requireEmptyAccount(t)
			})
		})
	}
}

func TestWatchesWithLongSelectorsAreLimited(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		d := newImpatient(t, true, 0)
		path := configMaps + "?watch=1&labelSelector=a&padding=" + strings.Repeat("x", 500_000)
		var open []*http.Response
		for response := d.get(t, path); response.StatusCode == http.StatusOK && len(open) < 10; response = d.get(t, path) {
			open = append(open, response)
		}
		text, _ := io.ReadAll(d.get(t, path).Body)
		if len(open) == 10 || !strings.Contains(string(text), "limit of 128 MiB") {
			t.Fatalf("after %d watches: %s", len(open), text)
		}
		for _, response := range open {
			_ = response.Body.Close()
		}
		d.requireEmptyAccount(t)
	})
}

func TestLargeWritesWaitForTheAccount(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		d := newImpatient(t, true, 1)
		for range 2 {
			charge, err := d.objects.Accounts().Try(objectstest.As(pki.AdminIdentity()), account.Work, account.MaxWork)
			if err != nil {
				t.Fatal(err)
			}
			defer charge.Release()
		}
		d.create(t, "small", 10)
		for name, want := range map[string]int{"large-0": http.StatusTooManyRequests, "small": http.StatusOK} {
			if got := d.patch(t.Context(), t, name); got != want {
				t.Errorf("a short patch of the ConfigMap %s: %d, want %d", name, got, want)
			}
		}
	})
}

func (d *impatient) patch(ctx context.Context, t *testing.T, name string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, "PATCH", "http://server"+configMaps+"/"+name, strings.NewReader(`{"data":{"y":"z"}}`))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/merge-patch+json")
	response, err := d.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// A list is indented and converted item by item. The result must be that of the whole list.
func TestStreamedFormatsOfLists(t *testing.T) {
	d := open(t)
	const table, metadata = ";as=Table;v=v1;g=meta.k8s.io", ";as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
	for i := range 3 {
		for _, as := range []string{"", table, metadata} {
			_, compact := d.call(t, "GET", configMaps, "", "Accept: application/json"+as)
			var indented bytes.Buffer
			converted, err := yaml.JSONToYAML([]byte(compact))
			if err != nil || json.Indent(&indented, []byte(compact), "", "  ") != nil {
				t.Fatalf("invalid JSON: %.200s", compact)
			}
			for accept, want := range map[string]string{"application/yaml": string(converted), "application/json;pretty=1": indented.String()} {
				_, got := d.call(t, "GET", configMaps, "", "Accept: "+accept+as)
				if withoutAges(got) != withoutAges(want) {
					t.Errorf("%d items as %s%s: got\n%.1000s\nwant\n%.1000s", i, accept, as, got, want)
				}
			}
		}
		body := fmt.Sprintf(`{"metadata":{"name":"c%d"},"data":{"lines":"a\n\n","words":%q}}`, i, strings.Repeat("a word ", 12_000))
		if response, got := d.call(t, "POST", configMaps, body); response.StatusCode != http.StatusCreated {
			t.Fatal(got)
		}
	}
}

// withoutAges removes the cells of a table that change between two requests.
func withoutAges(text string) string {
	return regexp.MustCompile(`\b\d+(m\d+)?[sm]\b`).ReplaceAllString(text, "")
}

func TestLargeObjectAsYAML(t *testing.T) {
	d := open(t)
	const revisions = "/apis/apps/v1/namespaces/default/controllerrevisions"
	value, err := json.Marshal(strings.Repeat("a ", 50_000) + "\x7f\u0085\u2028🚀: #\n")
	if err != nil {
		t.Fatal(err)
	}
	deep := strings.Repeat(`{"x":`, 200) + string(value) + strings.Repeat("}", 200)
	d.call(t, "POST", revisions, `{"metadata":{"name":"a"},"revision":1,"data":`+deep+"}")
	for _, path := range []string{revisions, revisions + "/a"} {
		_, want := d.call(t, "GET", path, "")
		_, text := d.call(t, "GET", path, "", "Accept: application/yaml")
		var fromJSON, fromYAML any
		if err := errors.Join(json.Unmarshal([]byte(want), &fromJSON), yaml.Unmarshal([]byte(text), &fromYAML)); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(fromYAML, fromJSON) || !strings.Contains(text, `"x":"a a a`) {
			t.Errorf("%s: got %.300s", path, text)
		}
	}
}
