package alerts_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

// chatAbout returns the chat messages about one problem that lasts 10 minutes. edit completes the problem.
func (c *cluster) chatAbout(id string, edit func(*diagnosis.Found)) string {
	var messages strings.Builder
	c.add("chat", "slack")
	c.after(10*time.Minute, func() {
		c.oncall.respond = func(_, body string) string {
			messages.WriteString(body)
			return ""
		}
		c.problems = []string{id}
		c.amend = func(report *diagnosis.Report) {
			for i := range report.Problems {
				edit(&report.Problems[i])
			}
		}
	})
	c.after(3*time.Minute, func() { c.problems = nil })
	c.mu.Lock()
	defer c.mu.Unlock()
	return messages.String()
}

func TestMessagesHaveTheStartOfTheirProblem(t *testing.T) {
	for cause, isExact := range map[string]bool{"RouteErrors": true, "NoMatchingPods": false} {
		inBubble(t, func(t *testing.T, c *cluster) {
			began := time.Now().UTC().Add(-26 * time.Hour)
			got := c.chatAbout("shop/"+cause, func(p *diagnosis.Found) {
				p.Since = timestamppb.New(began)
				p.Undated = !isExact
			})
			for _, text := range []string{"Since: " + began.Format("2006-01-02 15:04"), "Lasted: 26h"} {
				if strings.Contains(got, text) != isExact {
					t.Errorf("%s: has %q: %t, in %s", cause, text, !isExact, got)
				}
			}
		})
	}
}

func TestMessagesNameEachNamespace(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		got := c.chatAbout("shop/Unschedulable", func(p *diagnosis.Found) {
			p.Namespaces = []string{"blog", "shop"}
			p.Affected = []*viewv1.Reference{{Kind: "Pod", Namespace: "shop", Name: "web"}, {Kind: "Pod", Namespace: "blog", Name: "db"}}
		})
		if !strings.Contains(got, "Affects: pod/web in shop, pod/db in blog") {
			t.Error(got)
		}
	})
}
