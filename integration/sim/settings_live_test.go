package sim_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/sdk"
)

func TestSettingKeepsADeadServer(t *testing.T) {
	simulate(t, 3, 0, func(t *testing.T, c *sim.Cluster) {
		stored := &corev1.ConfigMap{
			Namespace: settings.Namespace, Name: settings.Name, Data: settings.Values{"remove-dead-after": "0s"},
		}
		if _, err := sdk.Create(t.Context(), c.Client, stored); err != nil {
			t.Fatal(err)
		}
		dead := c.Servers[2]
		dead.Kill()
		c.Forget(dead)
		c.AddServer(4)
		time.Sleep(3 * sim.RemoveDeadAfter)
		if all, err := members(t.Context(), c); all[dead.Name] == nil {
			t.Fatalf("the dead server was removed: %v", err)
		}
		if err := sdk.Delete[*corev1.ConfigMap](t.Context(), c.Client, settings.Namespace, settings.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		c.Eventually(30*time.Second, func(ctx context.Context) error {
			all, err := members(ctx, c)
			if err == nil && all[dead.Name] != nil {
				err = fmt.Errorf("members %v", all)
			}
			return err
		})
	})
}
