package clientinfo_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/musterhq/muster/internal/model/clientinfo"
)

func TestOnlyAWellFormedCommitIsReported(t *testing.T) {
	commit := strings.Repeat("a1", 20)
	for git, valid := range map[clientinfo.Git]bool{
		{Namespace: "team", Source: "shop", Commit: commit}:                    true,
		{Namespace: "team", Source: "shop", Commit: commit, ImageUpdate: true}: true,
		{Namespace: "team", Source: "shop", Commit: strings.Repeat("f", 64)}:   true,
		{Namespace: "team", Source: "shop", Commit: commit[:7]}:                false,
		{Namespace: "team", Source: "shop", Commit: "a?" + commit[2:]}:         false,
		{Namespace: "team", Source: strings.Repeat("s", 64), Commit: commit}:   false,
		{Namespace: "a team", Source: "shop", Commit: commit}:                  false,
		{Source: "shop", Commit: commit}:                                       false,
	} {
		agent := clientinfo.NewGitCommand("muster/v1", git) + " grpc-go/1.0"
		got := clientinfo.From(metadata.NewIncomingContext(t.Context(), metadata.Pairs("user-agent", agent)))
		var want clientinfo.Git
		if valid {
			want = git
		}
		if got.Git != want || got.Command == "" {
			t.Errorf("%s: got %+v, want %+v and a command", agent, got, want)
		}
	}
}
