package alerts_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

const tooManyRequests = "HTTP/1.1 429 X\r\nRetry-After: 600\r\n\r\nrate_limited"

// sent is a request to a receiver.
type sent struct {
	at   time.Time
	body string
}

// intercepting records the requests by receiver, and lets respond choose each response.
func (c *cluster) intercepting(respond func(name, body string) string) func(name string) []sent {
	requests := map[string][]sent{}
	c.after(0, func() {
		c.oncall.respond = func(name, body string) string {
			requests[name] = append(requests[name], sent{time.Now(), body})
			return respond(name, body)
		}
	})
	return func(name string) []sent {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Clone(requests[name])
	}
}

func accept(_, _ string) string { return "" }

func TestAHangingReceiverDelaysNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		requests := c.intercepting(func(name, _ string) string {
			if name == "slow" {
				return noResponse
			}
			return ""
		})
		c.add("slow", "slack")
		c.add("hook", "")
		c.add("watchdog", "heartbeat")
		c.wait(time.Minute)
		c.after(20*time.Minute, func() {
			c.problems = []string{"shop/A"}
			c.searches = 0
		})
		beats := requests("watchdog")[1:]
		for i := range beats[1:] {
			if gap := beats[i+1].at.Sub(beats[i].at); gap > time.Minute {
				t.Errorf("a heartbeat came after %s", gap)
			}
		}
		if c.searches != 80 || len(beats) < 20 || len(requests("slow")) < 5 {
			t.Errorf("%d passes, %d heartbeats and %d attempts", c.searches, len(beats), len(requests("slow")))
		}
		c.expect("hook", "firing A", "firing A, firing ReceiverFailing")
	})
}

func TestRetryAfterAppliesToTestsAndOutlastsARestart(t *testing.T) {
	for _, kind := range []string{"slack", "webhook", "heartbeat"} {
		inBubble(t, func(t *testing.T, c *cluster) {
			requests := c.intercepting(func(_, _ string) string { return tooManyRequests })
			c.add("hook", kind)
			c.after(3*time.Minute, func() { c.problems = []string{"shop/A", "shop/B"} })
			c.stop()
			c.start()
			_, err := c.service.TestReceiver(admin(), &alertsv1.TestReceiverRequest{Name: "hook"})
			if !strings.Contains(fmt.Sprint(err), "wants no request for another") {
				t.Errorf("%s: the test returned %v", kind, err)
			}
			c.wait(10 * time.Minute)
			got := requests("hook")
			if len(got) != 2 || got[1].at.Sub(got[0].at) < 10*time.Minute {
				t.Errorf("%s got %v", kind, got)
			}
			if shown := fmt.Sprint(c.service.Problems()); !strings.Contains(shown, "rate_limited") {
				t.Errorf("%s: the problem is %s", kind, shown)
			}
		})
	}
}

func TestARejectedIncidentIsRetriedAlone(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		failures := 2
		requests := c.intercepting(func(_, body string) string {
			if failures == 0 || !strings.Contains(body, `"alertname":"B"`) {
				return ""
			}
			failures--
			return "HTTP/1.1 400 X\r\n\r\n"
		})
		c.add("hook", "")
		c.after(10*time.Minute, func() { c.problems = []string{"shop/A", "shop/B", "shop/C"} })
		counts := map[string]int{}
		for _, r := range requests("hook") {
			var body struct{ GroupLabels map[string]string }
			_ = json.Unmarshal([]byte(r.body), &body)
			counts[body.GroupLabels["alertname"]]++
		}
		if got := fmt.Sprint(counts); got != "map[A:1 B:3 C:1]" {
			t.Errorf("the requests are %s", got)
		}
	})
}

func TestManyIncidentsAreSpreadOverPassesAndSentOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		requests := c.intercepting(accept)
		c.add("hook", "")
		c.after(3*time.Minute, func() {
			for i := range 60 {
				c.problems = append(c.problems, fmt.Sprint("shop/P", i))
			}
		})
		got := requests("hook")
		if len(got) != 60 || got[24].at.Equal(got[25].at) {
			t.Fatalf("%d requests, or more than 25 in a pass", len(got))
		}
		c.wait(4*time.Hour + 10*time.Minute)
		if n := len(requests("hook")); n != 120 {
			t.Errorf("%d requests after the reminders", n)
		}
	})
}

func TestEachTestIsASeparateIncidentThatIsResolved(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		requests := c.intercepting(accept)
		c.add("hook", "")
		if _, err := c.service.TestReceiver(admin(), &alertsv1.TestReceiverRequest{Name: "hook"}); err != nil {
			t.Fatal(err)
		}
		c.after(3*time.Minute, func() { c.problems = []string{"shop/A", "shop/B"} })
		c.after(3*time.Minute, func() { c.problems = nil })
		states := map[string]string{}
		for _, r := range requests("hook") {
			var body struct{ GroupKey, Status string }
			_ = json.Unmarshal([]byte(r.body), &body)
			states[body.GroupKey] += body.Status + " "
		}
		for _, got := range states {
			if got != "firing resolved " || len(states) != 3 {
				t.Fatalf("the groups are %q", states)
			}
		}
	})
}

func TestTheLastReceiverIsRemovedDuringADelivery(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		requests := c.intercepting(func(_, _ string) string { return noResponse })
		c.add("watchdog", "heartbeat")
		c.wait(17 * time.Second)
		if _, err := c.service.RemoveReceiver(admin(), &alertsv1.RemoveReceiverRequest{Name: "watchdog"}); err != nil {
			t.Fatal(err)
		}
		c.wait(time.Minute)
		if stored := c.Store().View().Count("_alerts", "receivers"); stored > 0 || len(requests("watchdog")) != 1 {
			t.Errorf("%d receivers are stored after the requests %v", stored, requests("watchdog"))
		}
	})
}
