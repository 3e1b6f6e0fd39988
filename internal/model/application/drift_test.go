package application_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
)

func TestDownOfAnOlderClientIsNoDrift(t *testing.T) {
	const all = "Deployment Service NetworkPolicy Secret PersistentVolumeClaim"
	index := &corev1.ConfigMap{Data: map[string]string{application.RecordedKey: "true"}}
	for name, c := range map[string]struct {
		kind             application.Kind
		owner            application.Client
		objects, missing string
		wantsDrift       bool
	}{
		"down":              {application.Compose, application.CLI, all, "Deployment Service NetworkPolicy Secret", false},
		"down --volumes":    {application.Compose, application.Dashboard, all, all, false},
		"down for a viewer": {application.Compose, application.CLI, all, "Deployment Service NetworkPolicy", false},
		"delete all":        {application.Compose, application.CLI, all, "Deployment Service", true},
		"only workload":     {application.Compose, application.CLI, "Deployment", "Deployment", true},
		"Git source":        {application.Compose, application.Git, all, all, true},
		"manifests":         {application.Manifests, application.CLI, all, all, true},
	} {
		record := application.Record{Owner: application.Owner{Client: c.owner}}
		record.Append(application.Revision{Outcome: application.Succeeded})
		for kind := range strings.FieldsSeq(c.objects) {
			record.Objects = append(record.Objects, application.Object{Kind: kind, Name: "web"})
		}
		drift := record.Drift(c.kind, index, func(o application.Object) application.Observed {
			return application.Observed{Missing: slices.Contains(strings.Fields(c.missing), o.Kind)}
		})
		if hasDrift := len(drift) > 0; hasDrift != c.wantsDrift {
			t.Errorf("%s: the drift is %v", name, drift)
		}
	}
}
