package cli_test

import "testing"

func TestListsHaveAColumnForHealth(t *testing.T) {
	newGitFixture(t)
	prints(t, 0, gitAddShop)
	prints(t, 0, "compose ls", `NAMESPACE +HEALTH +READY`)
	prints(t, 0, "git list", `REPOSITORY +HEALTH`, `shop.git +Syncing`)
	prints(t, 0, "git status shop", `Health: +Syncing`)
}
