package view_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

func (c *cluster) putRecord(namespace string, kind application.Kind, name string, owner application.Owner, revisions ...application.Revision) {
	id := application.ID{Namespace: namespace, Kind: kind, Name: name}
	record := application.Record{Owner: owner, Revisions: revisions}
	c.putObject("configmaps", namespace+"/"+id.RecordName(), &corev1.ConfigMap{Data: record.Data()})
	c.put("configmaps", namespace+"/"+id.IndexName(), `{}`)
}

func describeRevisions(record *viewv1.ApplicationRecord) string {
	var texts []string
	for _, r := range record.GetRevisions() {
		texts = append(texts, fmt.Sprintf("%d %s %s %s %s", r.Number, r.Author, r.Origin, r.Outcome, r.Changes))
	}
	return strings.Join(texts, ", ")
}

func TestProjectFollowsItsRevisions(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putDeployment("a/web", inCompose("blog"), 1, 1)
		c.allow("viewer", "a", "deployments, configmaps")
		c.allow("operator", "a", "deployments")
		page := c.project("viewer", "compose", "a", "blog")
		equal(t, "without a record", page.received()[0].Record, nil)

		first := application.Revision{Number: 1, Author: "ann", Client: application.CLI, Outcome: application.Succeeded}
		changes := []application.Change{{Subject: "web", Verb: application.Changed, Variables: []string{"KEY"}}}
		second := application.Revision{Number: 2, Author: "bob", Restores: 1, Changes: changes}
		c.putRecord("a", application.Compose, "blog", application.Owner{Client: application.CLI}, first, second)
		record := page.received()[0].Record
		equal(t, "revisions", describeRevisions(record), "2 bob rollback to 1  [web: variables KEY], 1 ann CLI Succeeded []")
		equal(t, "owner", record.Owner, "CLI")
		equal(t, "without ConfigMaps", c.project("operator", "compose", "a", "blog").received()[0].Record, nil)
		equal(t, "manifests without ConfigMaps", c.project("operator", "manifests", "a", "blog").code(), codes.PermissionDenied)
	})
}

func TestEachTargetHasARecord(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		manifests := gitstatus.Target{Kind: gitstatus.Manifests, Inventory: "i", State: gitstatus.Deployed}
		c.putSource("muster-git", "site", composeTarget("a", "blog", gitstatus.Deployed), manifests)
		owner := application.Owner{Client: application.Git, Namespace: "muster-git", Source: "site", Path: "dir0"}
		c.putRecord("a", application.Compose, "blog", owner, application.Revision{Number: 1, Commit: "0123456789"})
		c.putRecord("muster-git", application.Manifests, "i", owner, application.Revision{Number: 7, Commit: "abcdef0123"})
		var revisions []string
		for _, target := range c.project("admin", "git", "muster-git", "site").received()[0].Git.Targets {
			a := target.Application
			page := c.project("admin", a.Resource, a.Namespace, a.Name).received()[0]
			equal(t, "the application's target", page.Git.Targets[0].Path, target.Path)
			revisions = append(revisions, describeRevisions(page.Record))
		}
		equal(t, "revisions", strings.Join(revisions, "; "), "1  commit 0123456  []; 7  commit abcdef0  []")

		c.allow("tenant", "a", `"*"`)
		equal(t, "a hidden source", c.project("tenant", "compose", "a", "blog").received()[0].Record.Source.GetName(), "site")
		c.putSource("muster-git", "site")
		equal(t, "a source without the target", c.project("admin", "compose", "a", "blog").received()[0].Record.Owner, "")
	})
}

func TestAForgedRecordIsBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		long := "\u202e" + strings.Repeat("x", 500)
		var revisions []application.Revision
		for number := range 20 {
			revisions = append(revisions, application.Revision{
				Number:  number,
				Time:    time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC),
				Author:  long,
				Changes: slices.Repeat([]application.Change{{Subject: long}}, 40),
			})
		}
		c.putRecord("a", application.Compose, "blog", application.Owner{Client: application.Git, Namespace: "b", Source: "s"}, revisions...)
		record := c.project("admin", "compose", "a", "blog").received()[0].Record
		newest := record.Revisions[0]
		equal(t, "sizes", fmt.Sprint(len(record.Revisions), len(newest.Author), len(newest.Changes), len(newest.Changes[0])), "10 128 32 384")
		equal(t, "all changes", newest.ChangesTotal, 40)
		equal(t, "a source of another namespace", record.Source, nil)
		text, err := protojson.Marshal(record)
		equal(t, "encoding", err, nil)
		equal(t, "a character that reverses text", strings.Contains(string(text), "\u202e"), false)

		c.put("configmaps", "a/muster-application.compose.blog", `{data: {record.json: "["}}`)
		equal(t, "damage is reported", c.project("admin", "compose", "a", "blog").received()[0].Record.Failure != "", true)
	})
}
