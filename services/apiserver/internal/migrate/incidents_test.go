package migrate_test

import (
	"testing"
	"testing/synctest"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestIncidentsAreCompleted(t *testing.T) {
	const (
		labels = `"labels":{"kind":"Deployment","namespace":"shop","name":"web"},"since":"1999-01-01T00:00:00Z"`
		alert  = `{"source":"problems","unknown":1,` + labels
		victim = `{"kind":"Deployment","namespace":"shop","name":"web","since":"1999-01-01T00:00:00Z"`
	)
	synctest.Test(t, func(t *testing.T) {
		expectRecords(t, state.Key{Resource: "_alerts", Namespace: "alerts", Name: "a"}, map[string]string{
			alert + `}`: alert + `,"incident":{"victims":[` + victim + `}]}}`,
			alert + `,"incident":{"problems":["p"],"window":600,"victims":[` + victim + `}]}}`: alert +
				`,"incident":{"problems":["p"],"victims":[` + victim + `,"calm":600,"failed":"2000-01-01T00:00:00Z"}]}}`,

			alert + `,"incident":{"problems":["p"]}}`:                    "",
			alert + `,"ended":"1999-01-02T00:00:00Z"}`:                   "",
			`{"source":"rule","name":"problems",` + labels + `}`:         "",
			`{"source":"problems","labels":{"kind":"Node","name":"n1"}}`: "",
			`{"source":"problems"`:                                       "",
		})
	})
}
