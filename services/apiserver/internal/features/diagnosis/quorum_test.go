package diagnosis_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestWithoutQuorumNothingElseIsReported(t *testing.T) {
	const leaderless, unreachable = `"voter": true, "state": "MEMBER_STATE_LEADERLESS"}`, `"voter": true, "state": "MEMBER_STATE_UNREACHABLE"}`
	for members, want := range map[string]string{
		`{"id": "a", ` + leaderless + `, {"id": "b", ` + unreachable + `, {"id": "c", ` + unreachable + `, {"id": "reader"}`: "cannot reach b and c, and a quorum is 2 of 3 voting servers. Reachable: a.",
		`{"id": "a", ` + leaderless + `, {"id": "b", ` + leaderless + `, {"id": "c", ` + unreachable:                         "Server a reaches a and b, but no leader responds",
		``: "The server that responds cannot reach a quorum",
	} {
		state := &viewv1.GetControlPlaneResponse{}
		const backups = `"backups": {"places": [{"name": "s3://b", "problem": "access denied"}]}`
		if err := protojson.Unmarshal([]byte(`{"server": "a", `+backups+`, "raft": {"members": [`+members+`]}}`), state); err != nil {
			t.Fatal(err)
		}
		expect(t, diagnosis.WithoutQuorum(parse(t, node("n1", nodeDown)), state, now), "FAILING QuorumLost … "+want)
	}
}
