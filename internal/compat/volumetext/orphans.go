package volumetext

import (
	"regexp"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/model/localvolume"
)

var orphansMessage = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`directories in .+\. Adopt .*: (.+)$`) })

// Orphans returns the orphans that an event's message lists. Only nodes of release v0.4.0 have no other report.
// Dir stays empty, because anyone who can create events can choose the directory in the message.
func Orphans(message string) (orphans []localvolume.Orphan) {
	parts := orphansMessage().FindStringSubmatch(message)
	if parts == nil {
		return nil
	}
	for item := range strings.SplitSeq(parts[1], ", ") {
		handle, claim, _ := strings.Cut(item, " (PVC ")
		orphans = append(orphans, localvolume.Orphan{Handle: handle, Claim: strings.TrimSuffix(claim, ")")})
	}
	return orphans
}
