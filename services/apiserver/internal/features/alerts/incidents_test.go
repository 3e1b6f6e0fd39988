package alerts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

// slidingStart stands for evidence that reaches back only four minutes.
func slidingStart(report *diagnosis.Report) {
	for _, p := range report.Problems {
		p.Since = timestamppb.New(time.Now().Add(-4 * time.Minute))
	}
}

func TestEveryServerKnowsTheIncidentsWithoutAReceiver(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.createRule("shop", "{alert: Rule, expr: up}")
		revision := c.Store().Revision()
		c.after(time.Hour, func() { c.series["shop"] = "found" })
		if c.Store().Revision() != revision {
			t.Error("an idle cluster has written")
		}
		began := time.Now().Add(15*time.Second - 4*time.Minute)
		c.after(2*time.Minute, func() {
			c.problems = []string{"shop/A"}
			c.amend = slidingStart
		})
		revision = c.Store().Revision()
		c.stop()
		c.start()
		c.wait(time.Hour)
		if c.Store().Revision() != revision {
			t.Error("the state has changed without a transition")
		}
		for _, server := range []*alerts.Service{c.service, c.newService()} {
			got := server.Incidents(c.Store().View())
			if len(got.Open) != 1 || !got.Of("shop/A").Began.Equal(began) {
				t.Errorf("got %+v, want a start at %s", got.Of("shop/A"), began)
			}
		}
		c.add("hook", "")
		c.wait(20 * time.Second)
		c.expect("hook", "firing A, firing Rule")
	})
}

// After the repair of a database, its dependent's problem is found again until the dependent has restarted.
func TestAnEffectHasTheIncidentOfItsCause(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.after(2*time.Minute, func() {
			c.problems = []string{"shop/Database"}
			c.amend = func(report *diagnosis.Report) { report.Problems[0].Effects = []string{"shop/Dependent"} }
		})
		got := c.newService().Incidents(c.Store().View())
		if len(got.Open) != 1 || got.Of("shop/Dependent") != got.Open[0] {
			t.Errorf("the effect has the incident %+v", got.Of("shop/Dependent"))
		}
	})
}

func TestABurstHoldsBackNoCriticalAlert(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("hook", "")
		for i := range 10 {
			c.after(2*time.Minute, func() { c.problems = append(c.problems, fmt.Sprint("shop/P", i)) })
		}
		c.take("hook")
		c.after(2*time.Minute, func() {
			c.problems = append(c.problems, "shop/Down")
			c.amend = func(report *diagnosis.Report) { report.Problems[10].Health = viewv1.Health_HEALTH_FAILING }
		})
		if got := c.take("hook"); len(got) != 1 || !strings.Contains(got[0], "firing Down") {
			t.Errorf("got %q", got)
		}
	})
}
