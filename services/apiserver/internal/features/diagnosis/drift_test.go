package diagnosis_test

import (
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func (c *cluster) Drift(string) iter.Seq[diagnosis.Drift] { return slices.Values(c.drift) }

func difference(kind, resource, name string, missing bool) diagnosis.Difference {
	d := diagnosis.Difference{Resource: resource,
		Object:  application.Object{Kind: kind, Namespace: "shop", Name: name},
		Missing: missing}
	if kind == "Deployment" {
		d.Fingerprint = "f"
	}
	return d
}

func TestDrift(t *testing.T) {
	const (
		runner  = `apps/v1 Deployment shop/muster-git-site spec: {replicas: 0}`
		exposed = `v1 Service shop/web meta: {labels: {app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: blog}},
			spec: {selector: {app: web}, ports: [{port: 80}]}`
	)
	var (
		cli       = application.Owner{Client: application.CLI}
		dashboard = application.Owner{Client: application.Dashboard}
		git       = application.Owner{Client: application.Git, Namespace: "shop", Source: "site", Path: "apps"}
		gone      = difference("Deployment", "deployments.apps", "web", true)
		edited    = difference("Deployment", "deployments.apps", "api", false)
		noClaim   = difference("PersistentVolumeClaim", "persistentvolumeclaims", "data", true)
		noService = difference("Service", "services", "web", true)
	)
	type differences = []diagnosis.Difference
	for name, c := range map[string]struct {
		kind        application.Kind
		owner       application.Owner
		differences differences
		objects     list
		want, next  string
	}{
		"changed": {application.Compose, cli, differences{edited}, nil,
			"DEGRADED Drift …[Deployment/api] | Project blog differs … | Compared with revision 3, deployment/api was changed. | muster undo application/blog -n shop --to-revision 3", "roll back to revision 3"},
		"missing": {application.Compose, dashboard, differences{edited, gone}, nil,
			"FAILING Drift …missing a workload | …deployment/web is missing and deployment/api was changed.", "Update"},
		"manifests":         {application.Manifests, cli, differences{noService}, nil, "DEGRADED Drift …Application blog … | muster undo application/blog -n shop --to-revision 3", "apply them again"},
		"removed manifests": {application.Manifests, git, differences{gone}, nil, "FAILING Drift", "the Secret muster-application.manifests.blog"},
		"Git": {application.Manifests, git, differences{gone}, list{runner},
			"FAILING Drift …Target apps of Git source site … | muster git sync site -n shop", "sync the source"},
		"removed source": {application.Compose, git, differences{gone}, nil, "FAILING Drift", "roll back to revision 3"},
		"data first": {application.Compose, git, differences{gone, noClaim}, list{runner},
			"FAILING Drift … | muster restore pvc/data -n shop", "empty volume"},
		"its route fails": {application.Compose, cli, differences{gone}, list{exposed, ingress("web", 80)},
			"FAILING Drift …[Ingress/site Service/web Deployment/web] …responds with 503", "roll back to revision 3"},
		"another problem names it": {application.Compose, cli, differences{noService}, list{ingress("web", 80)},
			"FAILING MissingService …Project blog has deployed it.", "roll back to revision 3"},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, append(c.objects, `v1 Secret shop/tls type: Opaque`)...)
			id := application.ID{Namespace: "shop", Kind: c.kind, Name: "blog"}
			source.drift = []diagnosis.Drift{{ID: id, Owner: c.owner, Revision: 3, Differences: c.differences}}
			found := new(diagnosis.Finder).Find(source, nil, now)
			expect(t, found, c.want)
			for _, p := range found.GetProblems() {
				if !strings.Contains(p.GetNextStep(), c.next) {
					t.Errorf("the next step is %q, want %q", p.GetNextStep(), c.next)
				}
			}
		})
	}
}
