package view_test

import (
	"strings"
	"testing"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/view"
)

func TestProblemsReportAHoldInsteadOfSearching(t *testing.T) {
	s := view.New(view.Config{Held: func() string { return "the server crashed" }})
	err := s.WatchProblems(&viewv1.WatchProblemsRequest{}, nil)
	if err == nil || !strings.Contains(err.Error(), "the server crashed") {
		t.Errorf("got %v", err)
	}
}
