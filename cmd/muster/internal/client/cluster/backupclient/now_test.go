package backupclient

import (
	"io"
	"strings"
	"testing"
	"time"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// A server that is off is waited for only while another one may have the turn.
func TestBackupNowGivesUpOnAServerThatIsOff(t *testing.T) {
	var out strings.Builder
	begin := time.Unix(0, 0)
	b := &tracker{request: 7, out: &out, steps: io.Discard, reported: map[string]bool{}, busy: begin}
	slow := &backupv1.Place{Name: "a:/b", Served: 7, Running: "a", Files: []*backupv1.File{{Name: "new"}}}
	places := []*backupv1.Place{slow, {Name: "b:/b", Servers: []string{"b"}, Served: 3, Files: []*backupv1.File{{Name: "old"}}}}
	if done, _ := b.update(places, begin.Add(time.Hour)); done {
		t.Error("it is over while a server is at work")
	}
	slow.Running = ""
	if done, _ := b.update(places, begin.Add(time.Hour+time.Minute)); done {
		t.Error("the second server got no time")
	}
	done, err := b.update(places, begin.Add(2*time.Hour))
	if !done || err == nil || !strings.Contains(err.Error(), "server b has not started") || out.String() != "a:/b: saved new, 0 B; test restore succeeded\n" {
		t.Errorf("done %v, %v; it said %q", done, err, out.String())
	}
}
