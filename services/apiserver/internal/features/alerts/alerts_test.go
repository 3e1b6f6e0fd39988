package alerts_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

func TestOnlyTransitionsAreStoredAndARestartRepeatsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("hook", "")
		c.add("manager", "alertmanager")
		c.add("watchdog", "heartbeat")
		c.after(80*time.Second, func() { c.problems = []string{"shop/A", "blog/B"} })
		c.stop()
		c.start()
		c.wait(time.Minute)
		c.expect("hook", "firing A, firing B")
		c.stop()
		_, _, revision := c.take("manager"), c.take("watchdog"), c.Store().Revision()
		c.start()
		c.wait(3*time.Hour + time.Second)
		c.expect("hook")
		if refreshes, beats := len(c.take("manager")), len(c.take("watchdog")); refreshes < 180 || refreshes > 181 || beats != refreshes {
			t.Errorf("%d requests to Alertmanager and %d heartbeats in three hours", refreshes, beats)
		}
		if c.Store().Revision() != revision {
			t.Error("the state has changed without a transition")
		}
		c.wait(time.Hour)
		c.expect("hook", "firing A, firing B")
		c.after(2*time.Minute, func() { c.problems = c.problems[:1] })
		c.expect("hook", "firing A, resolved B")
	})
}

func TestDowntimeOfTheServerDoesNotCountTowardsAProblemsMinute(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("hook", "")
		c.after(20*time.Second, func() { c.problems = []string{"shop/A"} })
		c.stop()
		c.wait(5 * time.Minute)
		c.start()
		c.wait(50 * time.Second)
		c.expect("hook")
		c.wait(time.Minute)
		c.expect("hook", "firing A")
	})
}

func TestAFullDiskDoesNotBlockOrRepeatMessages(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("hook", "")
		c.after(time.Hour, func() { c.diskFull, c.problems = true, []string{"/Full"} })
		c.expect("hook", "firing Full")
		if list := c.list(admin()); list.GetTotal() != 1 {
			t.Errorf("the list is %v", list)
		}
		c.after(time.Minute, func() { c.diskFull = false })
		c.stop()
		c.start()
		c.after(time.Hour, func() { c.problems = nil })
		c.expect("hook", "resolved Full")
	})
}

func TestAFailingReceiverIsAProblemAndCatchesUp(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("good", "")
		c.add("bad", "")
		c.add("watchdog", "heartbeat")
		c.after(10*time.Minute, func() { c.down, c.problems = []string{"bad"}, []string{"shop/A"} })
		c.expect("good", "firing A", "firing A, firing ReceiverFailing")
		shown := fmt.Sprint(c.service.Problems(), c.list(admin()), c.log.String())
		if !strings.Contains(shown, "?tab=receivers") {
			t.Errorf("the alert does not link to the receivers: %s", shown)
		}
		if !strings.Contains(shown, "410 Gone") || strings.Contains(shown, "secret") || strings.Contains(shown, "localhost") {
			t.Errorf("the failure is shown as: %s", shown)
		}
		c.after(10*time.Minute, func() { c.down, c.problems = []string{"bad", "good"}, nil })
		c.take("watchdog")
		c.wait(10 * time.Minute)
		c.expect("watchdog")
		c.after(10*time.Minute, func() { c.down = nil })
		if got := strings.Join(c.take("bad"), "; "); !strings.Contains(got, "resolved A") || len(c.take("watchdog")) == 0 {
			t.Errorf("after its repair, the receiver got %q, or the heartbeats did not resume", got)
		}
		if list := c.list(admin()); list.GetTotal() > 0 || list.GetReceivers()[0].GetState() != "ok" {
			t.Errorf("after the repair: %v", list)
		}
	})
}

func TestAddReceiverVerifiesFirst(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		add := func(want codes.Code) {
			t.Helper()
			if _, err := c.service.AddReceiver(admin(),
				&alertsv1.AddReceiverRequest{Name: "hook", Url: "http://localhost/a/hook"}); status.Code(err) != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		c.after(0, func() { c.down = []string{"hook"} })
		add(codes.FailedPrecondition)
		c.after(0, func() { c.down = nil })
		add(codes.OK)
		add(codes.AlreadyExists)
		c.expect("hook", "resolved Test")
	})
}

func TestTenantsSeeAndSilenceOnlyTheirAlerts(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		const rbac = ".rbac.authorization.k8s.io"
		c.create("roles"+rbac, `{metadata: {namespace: shop, name: a}, rules: [{apiGroups: [muster.io], resources: ["*"], verbs: ["*"]}]}`)
		c.create("rolebindings"+rbac, `{metadata: {namespace: shop, name: a}, roleRef: {kind: Role, name: a}, subjects: [{kind: User, name: ann}]}`)
		c.createRule("blog", "{alert: Hidden, expr: up}")
		c.add("hook", "")
		c.after(30*time.Second, func() { c.problems, c.series["blog"] = []string{"shop/Own", "blog/Hidden", "/HiddenNode"}, "" })
		ann := access.User{Name: "ann"}
		rules, _ := c.service.PrometheusRules(ann, "", nil)
		shown, _ := json.Marshal([]any{c.list(as("ann")), c.service.PrometheusAlerts(ann, ""), rules})
		if text := string(shown); strings.Contains(text, "Hidden") || strings.Contains(text, "hook") || !strings.Contains(text, "Own") {
			t.Errorf("the tenant sees %s", shown)
		}
		if command := c.list(as("ann")).GetAlerts()[0].GetCommand(); command != "muster status -n shop" {
			t.Errorf("the tenant is told to run %q", command)
		}
		if _, err := c.service.List(as("bob"), &alertsv1.ListRequest{}); status.Code(err) != codes.PermissionDenied {
			t.Errorf("a user without roles: %v", err)
		}
		for _, a := range c.list(admin()).GetAlerts() {
			_, err := c.service.AddSilence(as("ann"), &alertsv1.AddSilenceRequest{Alert: a.GetId(), Duration: durationpb.New(time.Hour)})
			if (err == nil) != (a.GetName() == "Own") {
				t.Errorf("silencing %s: %v", a.GetName(), err)
			}
		}
		if _, err := c.service.AddSilence(as("ann"),
			&alertsv1.AddSilenceRequest{Namespace: "shop", Duration: durationpb.New(time.Hour)}); err != nil {
			t.Fatal(err)
		}
		c.wait(59 * time.Minute)
		c.expect("hook", "firing Hidden, firing HiddenNode")
		c.wait(2 * time.Minute)
		c.expect("hook", "firing Hidden, firing HiddenNode, firing Own")
	})
}

func TestOnlyACompleteQueryResolvesARule(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.createRule("shop", "{alert: A, expr: queue, for: 5m}")
		c.createRule("blog", "{alert: Slow, expr: up}")
		c.add("hook", "")
		c.after(5*time.Minute, func() { c.series["shop"], c.series["blog"] = "found", "slow" })
		c.expect("hook")
		c.wait(time.Minute)
		c.expect("hook", "firing A")
		c.after(10*time.Minute, func() { c.series["shop"], c.omitted = "", []string{"node a"} })
		c.expect("hook")
		c.after(time.Hour, func() { c.series["shop"] = "error" })
		c.expect("hook", "firing A, firing RuleFailing")
		c.after(time.Hour, func() { c.series["shop"], c.omitted = "", nil })
		c.expect("hook", "firing RuleFailing, resolved A", "resolved RuleFailing")
		if rule := c.list(admin()).GetRules()[1]; rule.GetState() != "inactive" ||
			!strings.Contains(rule.GetWarning(), "queue has no series") {
			t.Errorf("the rule is %v", rule)
		}
	})
}

func TestDeletedRulesResolveAndInvalidRulesAreProblems(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.createRule("shop", "{alert: A, expr: up}")
		c.add("hook", "")
		c.after(time.Minute, func() { c.series["shop"] = "found" })
		kind, _ := c.objects.Kinds().ByStoreResource("configmaps")
		if _, err := c.objects.Delete(admin(), objects.Target{Kind: kind, Namespace: "shop", Name: "rules"}, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		c.createRule("shop", "{record: a, expr: up}")
		c.wait(time.Hour)
		c.expect("hook", "firing A", "resolved A", "firing RuleFailing")
		if p := c.service.Problems()[0]; p.GetSubject().GetName() != "rules" || !strings.Contains(p.GetExplanation(), "recording rules") {
			t.Errorf("the problem is %v", p)
		}
	})
}

func TestADeadNodeHoldsOnlyTheAlertsThatItMayHide(t *testing.T) {
	for name, test := range map[string]struct {
		found     string
		diesFirst bool
		// The alert resolves after held, and within two more minutes.
		held time.Duration
	}{
		"found without the node": {found: "found", diesFirst: true},
		"about another node":     {found: "found on b"},
		"aggregated":             {found: "found", held: 15 * time.Minute},
		"about the node":         {found: "found on a", held: 3 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, c *cluster) {
				c.createRule("shop", "{alert: A, expr: up}")
				c.add("hook", "")
				c.after(5*time.Minute, func() { c.series["shop"] = test.found })
				if test.diesFirst {
					c.after(2*time.Minute, func() { c.omitted = []string{"node a"} })
				}
				c.after(test.held, func() { c.series["shop"], c.omitted = "", []string{"node a"} })
				c.expect("hook", "firing A")
				c.after(2*time.Minute, func() {
					if test.held > time.Hour { // The Node is deleted.
						c.omitted = nil
					}
				})
				c.expect("hook", "resolved A")
			})
		})
	}
}

func TestAGapAfterARestartNeitherResolvesNorDelaysARule(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.createRule("shop", "{alert: Firing, expr: up}, {alert: Pending, expr: up, for: 10m}")
		c.add("hook", "")
		c.after(5*time.Minute, func() { c.series["shop"] = "found" })
		c.stop()
		c.series["shop"] = ""
		c.start()
		c.wait(20 * time.Second)
		c.after(8*time.Minute, func() { c.series["shop"] = "found" })
		c.expect("hook", "firing Firing", "firing Firing, firing Pending")
	})
}

func TestARateLimitLosesNoAlert(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("hook", "")
		for i := range 10 {
			c.after(2*time.Minute, func() { c.problems = append(c.problems, fmt.Sprint("shop/P", i)) })
		}
		c.after(2*time.Minute, func() { c.problems = append(c.problems, "shop/Brief") })
		c.after(10*time.Minute, func() { c.problems = c.problems[:10] })
		if got := c.take("hook"); len(got) != 11 || !strings.Contains(got[10], "resolved Brief") {
			t.Errorf("got %q", got)
		}
	})
}

func TestASilenceDoesNotPassToANewNamespaceWithTheSameName(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("hook", "")
		request := &alertsv1.AddSilenceRequest{Namespace: "shop", Duration: durationpb.New(time.Hour)}
		if _, err := c.service.AddSilence(admin(), request); err != nil {
			t.Fatal(err)
		}
		deletion := &storev1.Operation{Key: &storev1.Key{Resource: "namespaces", Name: "shop"}, Action: storev1.Action_ACTION_DELETE}
		if _, err := c.Apply(admin(), &storev1.Transaction{Operations: []*storev1.Operation{deletion}}); err != nil {
			t.Fatal(err)
		}
		c.create("namespaces", "{metadata: {name: shop}}")
		c.after(2*time.Minute, func() { c.problems = []string{"shop/A"} })
		c.expect("hook", "firing A")
	})
}

func TestNamespacesShareALimitOfAlerts(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		for i := range 12 {
			namespace := fmt.Sprint("tenant", i)
			c.create("namespaces", "{metadata: {name: "+namespace+"}}")
			c.createRule(namespace, "{alert: A, expr: up, for: 1h}")
			c.after(0, func() { c.series[namespace] = "many" })
		}
		c.add("hook", "")
		c.wait(20 * time.Second)
		list := c.list(admin())
		if list.GetTotal() != 2020 || !strings.Contains(list.GetRules()[0].GetError(), "all namespaces together") {
			t.Errorf("%d alerts, and the rule %v", list.GetTotal(), list.GetRules()[0])
		}
	})
}
