package finding_test

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
)

var missingKey = finding.Finding{
	Code:    finding.MissingKey,
	Subject: finding.Subject{Kind: "Secret", Name: "db"},
	Args:    finding.Args{Key: "password"},
}

func eventWith(findings ...finding.Finding) *metav1.ObjectMeta {
	return &metav1.ObjectMeta{Annotations: (&finding.Error{Findings: findings}).EventAnnotations()}
}

func TestWrappedErrorKeepsItsTextCauseAndFinding(t *testing.T) {
	err := fmt.Errorf("mount: %w", missingKey.Errorf("read key: %w", fs.ErrNotExist))
	if err.Error() != "mount: read key: file does not exist" || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("error = %q, want the unchanged text and cause", err)
	}
	if got := finding.First(finding.In(err)); got != missingKey {
		t.Errorf("finding = %+v, want %+v", got, missingKey)
	}
}

// Stored events and members of other versions depend on this format.
func TestAnnotationFormat(t *testing.T) {
	event := eventWith(missingKey, finding.Finding{Code: finding.RouteRejected, Severity: finding.Failing})
	const want = `[{"code":"MissingKey","subject":{"kind":"Secret","name":"db"},"args":{"key":"password"}},` +
		`{"code":"RouteRejected","severity":"Failing"}]`
	if got := event.Annotations[finding.Annotation]; got != want {
		t.Errorf("annotation = %s, want %s", got, want)
	}
}

func TestAttached(t *testing.T) {
	annotated := func(value string) *metav1.ObjectMeta {
		return &metav1.ObjectMeta{Annotations: map[string]string{finding.Annotation: value}}
	}
	for name, tt := range map[string]struct {
		event *metav1.ObjectMeta
		want  []finding.Finding
		ok    bool
	}{
		"one finding":   {eventWith(missingKey), []finding.Finding{missingKey}, true},
		"no cause":      {eventWith(), []finding.Finding{}, true},
		"newer fields":  {annotated(`[{"code":"New","args":{"new":1}}]`), []finding.Finding{{Code: "New"}}, true},
		"no annotation": {&metav1.ObjectMeta{}, nil, false},
		"invalid":       {annotated(`[{"code":1}]`), nil, false},
		"too large":     {annotated(`[{"code":"` + strings.Repeat("x", 10<<10) + `"}]`), nil, false},
	} {
		got, ok := finding.Attached(tt.event)
		if ok != tt.ok || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: Attached = %+v, %t; want %+v, %t", name, got, ok, tt.want, tt.ok)
		}
	}
}

func TestLongListKeepsItsFirstFindings(t *testing.T) {
	got, ok := finding.Attached(eventWith(slices.Repeat([]finding.Finding{missingKey}, 1000)...))
	if !ok || len(got) < 50 || len(got) == 1000 {
		t.Errorf("Attached returned %d findings and %t, want a valid part of the list", len(got), ok)
	}
}
