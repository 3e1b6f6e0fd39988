package cluster

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/membership/join"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// ListTokens returns the join tokens in a view, by key.
func ListTokens(view state.View) (map[state.Key]*credentialv1.Token, error) {
	out := map[state.Key]*credentialv1.Token{}
	for entry := range view.List(TokensTable, "") {
		var kept token
		if err := json.Unmarshal(entry.Value(), &kept); err != nil {
			return nil, fmt.Errorf("read join token %s: %w", entry.Key.Name, err)
		}
		t := &credentialv1.Token{Id: entry.Key.Name, Kind: credentialv1.TokenKind_TOKEN_KIND_JOIN, Expires: timestamppb.New(kept.Expires), Nodes: kept.Nodes}
		for _, role := range kept.Roles {
			t.Roles = append(t.Roles, roleName(role))
		}
		out[state.Key{Resource: TokensTable, Name: entry.Key.Name}] = t
	}
	return out, nil
}

// TokenID is the ID of a join token, and empty for any other text.
func TokenID(text string) string {
	t, _ := join.ParseToken(text)
	return t.ID
}
