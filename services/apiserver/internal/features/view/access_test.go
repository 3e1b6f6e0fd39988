package view_test

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

func TestTableFollowsPermissions(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		putPods(c)
		c.put("nodes", "n1", `{}`)
		pods := &viewv1.WatchTableRequest{Resource: "pods"}
		c.table("admin", pods).names() // fills the shared cache
		equal(t, "without a role", c.table("ann", pods).code(), codes.PermissionDenied)

		c.allow("ann", "b", "pods, nodes")
		equal(t, "another namespace", c.table("ann", &viewv1.WatchTableRequest{Resource: "pods", Namespace: "a"}).code(), codes.PermissionDenied)
		equal(t, "nodes by a RoleBinding", c.table("ann", &viewv1.WatchTableRequest{Resource: "nodes", Namespace: "b"}).code(), codes.PermissionDenied)
		table := c.table("ann", pods)
		equal(t, "one namespace", table.names(), "b/db")
		equal(t, "counts", [2]uint32{table.total, table.unhealthy}, [2]uint32{1, 0})

		c.allow("ann", "", "pods")
		equal(t, "cluster-wide", table.names(), "a/web-10 a/web-9 b/db")
		c.allow("ann", "", "services")
		equal(t, "after the ClusterRole changed", table.names(), "b/db")
		c.delete("rolebindings"+rbac, "b/ann")
		equal(t, "after the last binding was deleted", table.code(), codes.PermissionDenied)
	})
}

func TestResourceNames(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		putPods(c)
		c.allow("ann", "a", "pods")
		c.put("roles"+rbac, "a/ann", `{rules: [{verbs: [list], apiGroups: [""], resources: [pods], resourceNames: [web-9]}]}`)
		equal(t, "all", c.table("ann", &viewv1.WatchTableRequest{Resource: "pods"}).code(), codes.PermissionDenied)
		equal(t, "by name", c.table("ann", &viewv1.WatchTableRequest{Resource: "pods", FieldSelector: "metadata.name=web-9"}).names(), "a/web-9")
	})
}

func TestSecretValuesStayHidden(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.put("secrets", "a/login", `{metadata: {annotations: {copy: hunter2}}, type: Opaque, data: {password: aHVudGVyMg==}}`)
		table := c.table("admin", &viewv1.WatchTableRequest{Resource: "secrets"})
		table.names()
		equal(t, "cells", fmt.Sprint(table.rows[0].Cells), "[Opaque 1]")
		for _, filter := range []string{"hunter2", "aHVudGVyMg"} {
			equal(t, filter, c.table("admin", &viewv1.WatchTableRequest{Resource: "secrets", Filter: filter}).names(), "")
		}
	})
}

func TestStreamsAreLimitedAndFreed(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.allow("ann", "", "pods")
		pods := &viewv1.WatchTableRequest{Resource: "pods"}
		var tables []*tableClient
		for range 128 {
			tables = append(tables, c.table("ann", pods))
		}
		time.Sleep(time.Minute)
		equal(t, "over the limit", c.table("ann", pods).code(), codes.ResourceExhausted)
		tables = append(tables, c.table("admin", pods))
		equal(t, "another user", tables[128].code(), codes.OK)
		for _, table := range tables {
			table.cancel()
		}
		equal(t, "result", tables[0].code(), codes.Canceled)
		equal(t, "held after a second", c.Held(), 8)
		time.Sleep(time.Minute)
		equal(t, "held after a minute", c.Held(), 0)
	})
}

func TestNodeMap(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		putPods(c)
		const asks = `containers: [{resources: {requests: {cpu: 500m}}}]`
		c.put("pods", "b/done", `{spec: {nodeName: n1, `+asks+`}, status: {phase: Succeeded}}`)
		c.put("pods", "b/waiting", `{spec: {`+asks+`}}`)
		c.put("nodes", "n1", `{status: {allocatable: {cpu: 4}, conditions: [{type: Ready, status: "True"}]}}`)
		c.put("nodes", "n3", `{}`)
		text := func(s *stream[viewv1.WatchNodesResponse]) (out string) {
			for _, r := range s.received() {
				for _, n := range r.Nodes {
					out += fmt.Sprintf("%s:%s:%s:%v/%v ", n.Name, n.Status, n.Pods, n.Requested.Cpu, n.Allocatable.GetCpu())
				}
				out += fmt.Sprint(r.Removed)
			}
			return out
		}
		request := &viewv1.WatchNodesRequest{}
		equal(t, "without a role", open(c.as("ann"), c.WatchNodes, request).code(), codes.PermissionDenied)
		c.allow("ann", "b", "pods")
		admin, ann := open(c.as("admin"), c.WatchNodes, request), open(c.as("ann"), c.WatchNodes, request)
		equal(t, "admin", text(admin), "::3:0.5/0 n1:Ready:231:0/4 n2::5:0/0 n3:Joining::0/0 []")
		equal(t, "one namespace", text(ann), "::3:0.5/0 n1::31:0/0 []")
		c.delete("pods", "a/web-9")
		equal(t, "after a deletion", text(admin), "[n2]")
		c.delete("pods", "a/web-10")
		equal(t, "after another deletion", text(admin), "n1:Ready:31:0/4 []")
		equal(t, "update for another namespace", text(ann), "")
	})
}

func TestSearch(t *testing.T) {
	c := newCluster(t)
	for i := range 40 {
		c.put("pods", fmt.Sprintf("a/web-%d", i), `{}`)
	}
	c.put("events", "a/web", `{}`)
	c.put("secrets", "b/web", `{}`)
	c.put("services", "b/website", `{}`)
	c.put("deployments.apps", "a/webshop", `{}`)
	c.allow("ann", "b", "services")
	search := func(user, text string) (found []string) {
		response, err := c.Search(c.as(user), &viewv1.SearchRequest{Text: text})
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range response.Objects {
			found = append(found, o.Kind+"/"+o.Name)
		}
		return found
	}
	found := search("admin", "Web")
	equal(t, "results", len(found), 30)
	equal(t, "best", fmt.Sprint(found[:4]), "[Secret/web Deployment/webshop Service/website Pod/web-0]")
	equal(t, "with a kind", fmt.Sprint(search("admin", "deploy web")), "[Deployment/webshop]")
	equal(t, "with one role", fmt.Sprint(search("ann", "web")), "[Service/website]")
}

func TestListNamespaces(t *testing.T) {
	c := newCluster(t)
	putPods(c)
	for _, name := range []string{"a", "b", "c"} {
		c.put("namespaces", name, `{}`)
	}
	c.allow("ann", "c", "services")
	c.allow("bob", "", "pods")
	for user, want := range map[string]string{"admin": "[a b c default]", "ann": "[c]", "bob": "[a b]", "eve": "[]"} {
		response, err := c.ListNamespaces(c.as(user), &viewv1.ListNamespacesRequest{})
		equal(t, user, fmt.Sprint(response.GetNames(), err), want+" <nil>")
	}
}

func TestViewsUseHalfOfTheCores(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		slots := max(2, runtime.GOMAXPROCS(0)/2)
		results := make(chan error, slots+1)
		for user := range slots + 1 {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				results <- c.Compute(ctx, strconv.Itoa(user), func() { time.Sleep(time.Minute) })
			}()
		}
		equal(t, "the user who waits", status.Code(<-results), codes.DeadlineExceeded)
		for range slots {
			equal(t, "the other users", status.Code(<-results), codes.OK)
		}
	})
}
