package observed

import (
	"reflect"
	"testing"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestOnlyFailingServicesAreUnhealthy(t *testing.T) {
	got := stateOf(&viewv1.WatchProjectResponse{Status: "Exited", Ready: "0/2", Services: []*viewv1.ProjectWorkload{
		{Object: &viewv1.Reference{Name: "db"}, Health: viewv1.Health_HEALTH_FAILING, Status: "Exited"},
		{Object: &viewv1.Reference{Name: "run"}, Health: viewv1.Health_HEALTH_FAILING, OneOff: true},
		{Object: &viewv1.Reference{Name: "web"}, Health: viewv1.Health_HEALTH_PROGRESSING},
		{Object: &viewv1.Reference{Name: "task"}, Health: viewv1.Health_HEALTH_INACTIVE},
	}})
	want := State{Status: "Exited", Ready: "0/2", Unhealthy: []Workload{{Name: "db", Status: "Exited"}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAServerWithoutViewsReportsNoState(t *testing.T) {
	if got := Project(t.Context(), sdktest.New(t).Client(t), "shop", "shop"); got.Status != Unknown {
		t.Errorf("got %+v", got)
	}
}
