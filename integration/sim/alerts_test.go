package sim_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

const webhookHost = "10.3.0.9"

// webhook is a receiver on the simulated network.
type webhook struct {
	mu sync.Mutex
	// messages has the states and summaries of each message's alerts.
	messages []string
	// during, if not nil, is called once, before the response to a message.
	during func()
}

func addWebhook(t *testing.T, c *sim.Cluster) *webhook {
	w := &webhook{}
	server := &http.Server{Handler: w}
	listener := must(c.Net.Listen(webhookHost + ":80"))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	request := &alertsv1.AddReceiverRequest{Name: "hook", Url: "http://" + webhookHost, SkipTest: true}
	must(alertsv1.NewAlertServiceClient(c.Client.Conn()).AddReceiver(t.Context(), request))
	return w
}

func (w *webhook) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var body struct {
		Alerts []struct {
			Status              string
			Labels, Annotations map[string]string
		}
	}
	if json.NewDecoder(r.Body).Decode(&body) != nil {
		return // The sender was killed during the request.
	}
	var alerts []string
	for _, a := range body.Alerts {
		alerts = append(alerts, a.Status+" "+a.Labels["alertname"]+": "+a.Annotations["summary"])
	}
	w.mu.Lock()
	during := w.during
	w.messages, w.during = append(w.messages, strings.Join(alerts, "; ")), nil
	w.mu.Unlock()
	if during != nil {
		during()
	}
}

// containing returns the messages that contain a text.
func (w *webhook) containing(text string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.messages), func(message string) bool { return !strings.Contains(message, text) })
}

func TestADeadNodeSendsOneMessage(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		hook := addWebhook(t, c)
		for i := range 10 {
			d := sim.Deployment(fmt.Sprint("web", i), 5)
			// Half of the workloads can move to the other node.
			onNode := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{
				{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{"node2"}},
			}}
			d.Spec.Template.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
				PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{Weight: 100, Preference: onNode}},
			}}
			if i%2 == 0 {
				d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "node2"}
			}
			sim.Create(c, d)
			sim.Create(c, sim.Service(d.Name))
		}
		c.Settled(time.Minute)
		c.Nodes[1].PowerOff()
		time.Sleep(6 * time.Minute)
		c.Nodes[1].PowerOn()
		time.Sleep(2 * time.Minute)
		want := []string{"firing NodeNotReady: Node node2 is unreachable", "resolved NodeNotReady: Node node2 is unreachable"}
		if got := hook.containing(""); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
