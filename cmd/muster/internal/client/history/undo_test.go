package history_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
)

func TestAPrintedPlanHasNoValuesOfSecrets(t *testing.T) {
	patch := func(name string) *apiv1.Operation {
		return &apiv1.Operation{Request: &apiv1.Operation_Patch{Patch: &apiv1.PatchRequest{Key: &apiv1.ObjectKey{Name: name}}}}
	}
	create := &apiv1.CreateRequest{Object: &anypb.Any{TypeUrl: "type.googleapis.com/k8s.io.api.core.v1.Secret"}}
	plan := &undov1.PlanResponse{
		Steps: []*undov1.Step{
			{Action: undov1.Action_ACTION_CREATE, Object: "secret/a", Operations: 1},
			{Action: undov1.Action_ACTION_UPDATE, Object: "secret/b", Operations: 1},
			{Action: undov1.Action_ACTION_UPDATE, Object: "configmap/c", Operations: 1},
		},
		Operations: []*apiv1.Operation{{Request: &apiv1.Operation_Create{Create: create}}, patch("hidden"), patch("shown")},
	}
	printed, err := protojson.Marshal(history.Printable(plan))
	if err != nil || strings.Contains(string(printed), "hidden") || !strings.Contains(string(printed), "shown") {
		t.Errorf("printed %s (%v)", printed, err)
	}
	if len(plan.GetOperations()) != 3 {
		t.Errorf("the plan to commit has changed: %v", plan)
	}
}
