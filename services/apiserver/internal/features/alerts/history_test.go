package alerts_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

// webIsDown makes the Deployment web the victim of the problems in shop.
func webIsDown(report *diagnosis.Report) {
	web := diagnosis.Victim{Kind: "Deployment", Namespace: "shop", Name: "web"}
	report.Unrecovered = map[diagnosis.Victim]diagnosis.Impairment{web: {Down: true}}
	for i, p := range report.Problems {
		if p.GetSubject().GetNamespace() == "shop" {
			p.Subject.Kind = web.Kind
			p.Subject.Name = web.Name
			report.Problems[i].Victims = []diagnosis.Victim{web}
		}
	}
}

func (c *cluster) incidents(ctx context.Context, r *alertsv1.HistoryRequest) []*alertsv1.Incident {
	c.t.Helper()
	history, err := c.service.History(ctx, r)
	if err != nil {
		c.t.Fatal(err)
	}
	return history.GetIncidents()
}

// changeCause runs an incident whose cause changes while the server restarts.
func (c *cluster) changeCause() {
	c.after(3*time.Minute, func() {
		c.problems = []string{"shop/Crash"}
		c.amend = webIsDown
	})
	c.after(3*time.Minute, func() { c.problems = nil })
	c.stop()
	c.start()
	c.wait(3 * time.Minute)
	c.after(3*time.Minute, func() { c.problems = []string{"shop/Image"} })
}

func TestTheHistorySaysWhoWasTold(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.add("good", "")
		c.add("bad", "")
		c.after(0, func() { c.down = []string{"bad"} })
		c.changeCause()
		if _, err := c.service.AddSilence(admin(), &alertsv1.AddSilenceRequest{Duration: durationpb.New(time.Minute)}); err != nil {
			t.Fatal(err)
		}
		c.after(5*time.Minute, func() { c.down = nil })
		c.after(5*time.Minute, func() {
			c.problems = nil
			c.amend = nil
		})
		for _, name := range []string{"good", "bad"} {
			if _, err := c.service.RemoveReceiver(admin(), &alertsv1.RemoveReceiverRequest{Name: name}); err != nil {
				t.Fatal(err)
			}
		}
		c.wait(time.Minute)
		c.stop()
		c.start()
		all := c.incidents(admin(), &alertsv1.HistoryRequest{Namespace: "shop"})
		if len(all) != 1 {
			t.Fatalf("got %v", all)
		}
		got := all[0]
		told := map[string][]string{}
		for _, d := range got.GetDeliveries() {
			told[d.GetReceiver()] = append(told[d.GetReceiver()], fmt.Sprint(d.GetKind(), ":", strings.Contains(d.GetError(), "410")))
		}
		const want = "map[bad:[firing:true firing:false resolved:false] good:[firing:false update:false resolved:false]]"
		if fmt.Sprint(told) != want {
			t.Errorf("the deliveries are %v", told)
		}
		complete := len(got.GetCauses()) == 2 && len(got.GetSilenced()) == 1 && got.GetResolved() != nil
		if !complete || !slices.Equal(got.GetVictims(), []string{"deployment/web in shop"}) {
			t.Errorf("the incident is %v", got)
		}
		if recent := c.incidents(admin(), &alertsv1.HistoryRequest{Since: timestamppb.Now()}); len(recent) > 0 {
			t.Errorf("since now: %v", recent)
		}
	})
}

func TestTenantsSeeOnlyTheirHistory(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		const rbac = ".rbac.authorization.k8s.io"
		c.create("roles"+rbac, `{metadata: {namespace: shop, name: a}, rules: [{apiGroups: [muster.io], resources: [alerts], verbs: [list]}]}`)
		c.create("rolebindings"+rbac, `{metadata: {namespace: shop, name: a}, roleRef: {kind: Role, name: a}, subjects: [{kind: User, name: ann}]}`)
		c.add("hook", "")
		c.after(3*time.Minute, func() { c.problems = []string{"shop/Own", "blog/Hidden", "/HiddenNode"} })
		own := c.incidents(as("ann"), &alertsv1.HistoryRequest{})
		if len(own) != 1 || len(own[0].GetDeliveries()) != 1 || strings.Contains(own[0].String(), "hook") {
			t.Errorf("the tenant sees %v", own)
		}
		for user, namespace := range map[string]string{"ann": "blog", "bob": ""} {
			_, err := c.service.History(as(user), &alertsv1.HistoryRequest{Namespace: namespace})
			if status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s: %v", user, err)
			}
		}
		deletion := &storev1.Operation{Key: &storev1.Key{Resource: "namespaces", Name: "shop"}, Action: storev1.Action_ACTION_DELETE}
		if _, err := c.Apply(admin(), &storev1.Transaction{Operations: []*storev1.Operation{deletion}}); err != nil {
			t.Fatal(err)
		}
		c.create("namespaces", "{metadata: {name: shop}}")
		if inherited := c.incidents(as("ann"), &alertsv1.HistoryRequest{}); len(inherited) > 0 {
			t.Errorf("a new namespace has the history %v", inherited)
		}
	})
}

func TestTenantsDoNotCrowdOutTheSystemsRules(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.create("namespaces", "{metadata: {name: bank}}")
		c.add("hook", "slack")
		for _, namespace := range []string{"shop", "blog", "bank"} {
			c.createRule(namespace, "{alert: Tenant, expr: up}")
			c.after(0, func() { c.series[namespace] = "many" })
		}
		c.createRule("kube-system", "{alert: System, expr: up}")
		c.wait(time.Minute)
		c.after(90*time.Second, func() { c.series[""] = "found" })
		for name, want := range map[string]uint32{"Tenant": 500, "System": 1} {
			got, err := c.service.History(admin(), &alertsv1.HistoryRequest{Alert: name})
			if got.GetTotal() != want {
				t.Errorf("%s has %d records: %v", name, got.GetTotal(), err)
			}
		}
	})
}

func TestAnUnknownSeverityIsListed(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.createRule("shop", "{alert: A, expr: up, labels: {severity: major}}")
		if rule := c.list(admin()).GetRules()[0]; !strings.Contains(rule.GetWarning(), `"major"`) {
			t.Errorf("the rule is %v", rule)
		}
	})
}
