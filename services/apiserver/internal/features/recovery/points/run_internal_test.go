package points

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestARestoreContinuesIfTheFileSystemCannotExchangeDirectories(t *testing.T) {
	p := &pair{part: &part{}}
	s := &step{r: &replacement{ID: "restore"}, call: p}
	err := s.recordCall("", status.Error(codes.Unimplemented, "the file system cannot exchange directories"))
	if err != nil || !s.changed || !p.Rebinds || s.r.Failure != "" {
		t.Errorf("the step has the part %+v and the failure %q, and returns %v", p.part, s.r.Failure, err)
	}
}
