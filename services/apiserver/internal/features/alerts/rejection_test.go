package alerts_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

const badRequest = "HTTP/1.1 400 X\r\n\r\n"

func rejectBad(_, body string) string {
	if strings.Contains(body, `"alertname":"Bad"`) {
		return badRequest
	}
	return ""
}

func TestARateLimitedReceiverIsNotFailing(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		accepted := map[time.Time]int{}
		requests := c.intercepting(func(_, _ string) string {
			if accepted[time.Now()] == 5 {
				return "HTTP/1.1 429 X\r\nRetry-After: 1\r\n\r\n"
			}
			accepted[time.Now()]++
			return ""
		})
		c.add("hook", "")
		c.after(0, func() {
			for i := range 30 {
				c.problems = append(c.problems, fmt.Sprint("shop/P", i))
			}
		})
		for range 13 {
			c.wait(15 * time.Second)
			if hook := c.list(admin()).GetReceivers()[0]; hook.GetError() != "" {
				t.Fatalf("the receiver is %v", hook)
			}
		}
		if n := len(requests("hook")); n != 35 {
			t.Errorf("%d requests, want 30 and 5 that are throttled", n)
		}
	})
}

func TestARejectedIncidentDoesNotDegradeItsReceiver(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		requests := c.intercepting(rejectBad)
		c.add("hook", "")
		c.add("watchdog", "heartbeat")
		c.after(10*time.Minute, func() { c.problems = []string{"shop/Bad"} })
		c.stop()
		c.start()
		before := len(requests("hook"))
		c.take("watchdog")
		c.wait(10 * time.Minute)
		if beats, retries := len(c.take("watchdog")), len(requests("hook"))-before; beats < 9 || retries > 8 {
			t.Errorf("%d heartbeats and %d retries", beats, retries)
		}
		if shown := fmt.Sprint(c.service.Problems()); !strings.Contains(shown, "rejects some alerts") || !strings.Contains(shown, "400") {
			t.Errorf("the problems are %s", shown)
		}
		for _, name := range []string{"A", "B", "C"} {
			c.after(105*time.Second, func() { c.problems = append(c.problems, "shop/"+name) })
			if !slices.ContainsFunc(requests("hook"), func(r sent) bool { return strings.Contains(r.body, `"alertname":"`+name+`"`) }) {
				t.Errorf("%s is delayed", name)
			}
			c.wait(5 * time.Minute)
		}
		for _, incident := range c.incidents(admin(), &alertsv1.HistoryRequest{Namespace: "shop"}) {
			deliveries := incident.GetDeliveries()
			if len(deliveries) != 1 || deliveries[0].GetFailed() != (incident.GetName() == "Bad") {
				t.Errorf("%s has the deliveries %v", incident.GetName(), deliveries)
			}
		}
		c.after(8*time.Minute, func() {
			c.down = []string{"hook"}
			c.problems = append(c.problems, "shop/D")
		})
		c.take("watchdog")
		c.wait(3 * time.Minute)
		c.expect("watchdog")
	})
}
