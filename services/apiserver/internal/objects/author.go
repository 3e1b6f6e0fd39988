package objects

import (
	"cmp"
	"context"
	"strings"

	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/store/transaction"
)

// maxAuthorName limits each name of an author, in bytes.
const maxAuthorName = 512

// Attribute makes the caller in ctx the author of a draft, if the draft has no author yet.
func Attribute(ctx context.Context, d *transaction.Draft) {
	if d.Attributed() {
		return
	}
	user, _ := access.UserFrom(ctx)
	options, _ := ctx.Value(optionsKey{}).(writeOptions)
	author := d.Attribute()
	author.User, author.Client = authorName(user.Presented().Name), authorName(options.manager)
	if user.By != nil { // An impersonator cannot pass for a component, whose changes are hidden by default.
		author.Impersonator = authorName(user.By.Name)
	} else if isComponent(user) {
		author.Component = true
		return
	}
	client := clientinfo.From(ctx)
	author.Client = authorName(cmp.Or(options.manager, client.Name))
	if client.Undo {
		author.Client = clientinfo.UndoName
	}
	author.Command = authorName(client.Command)
	if isRunner(author.User, client.Git) {
		author.GitSource = client.Git.Namespace + "/" + client.Git.Source
		author.GitCommit, author.GitImageUpdate = client.Git.Commit, client.Git.ImageUpdate
	}
}

// isRunner reports whether a user may attribute changes to a Git source. The history names the user in any case.
func isRunner(user string, git clientinfo.Git) bool {
	return git.Source != "" && strings.HasPrefix(user, access.ServiceAccountPrefix+git.Namespace+":")
}

func isComponent(user access.User) bool {
	switch user.Role() {
	case accessv1.Role_ROLE_SERVER, accessv1.Role_ROLE_SCHEDULER, accessv1.Role_ROLE_CONTROLLER_MANAGER, accessv1.Role_ROLE_NODE:
		return true
	}
	return false
}

// authorName makes a name fit for a protobuf string.
func authorName(name string) string {
	return strings.ToValidUTF8(name[:min(len(name), maxAuthorName)], "?")
}
