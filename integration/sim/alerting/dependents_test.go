package alerting_test

import (
	"testing"
	"time"
)

// The dependents crash while the database has no endpoint, and their backoffs end after that of the database.
func TestACrashedDatabaseIsOneIncident(t *testing.T) {
	const failure, repair, end = 2 * time.Minute, 9 * time.Minute, 30 * time.Minute
	simulate(t, func(c *cluster) {
		c.apply("shop", namespaceManifest)
		c.apply("shop", workload{name: "db", replicas: 1}.manifests()...)
		dependents := []string{"api", "worker"}
		for _, name := range dependents {
			c.apply("shop", workload{name: name, replicas: 1, env: `{name: DATABASE_URL, value: "postgres://db:8000/shop"},`}.manifests()...)
		}
		c.addReceiver("shop", "webhook")
		setCrashing := func(name string, crashes bool) {
			c.app(name).setFault(healthy)
			if crashes {
				c.app(name).setFault(crash)
				c.app(name).stop(1)
			}
		}
		began := time.Now()
		for at := time.Duration(0); at < end; at += time.Second {
			time.Sleep(time.Until(began.Add(at)))
			setCrashing("db", at >= failure && at < repair)
			for _, name := range dependents {
				setCrashing(name, at >= failure && !c.hasEndpoint("db"))
			}
		}
		r := record{began: began, messages: c.receiver.received("shop")}
		if len(r.messages) != 2 || r.messages[0].Alerts[0].Labels["name"] != "db" || r.messages[1].Alerts[0].firing() {
			c.t.Errorf("want an alert about the database, and its resolution:\n%s", r.timeline())
		}
	})
}
