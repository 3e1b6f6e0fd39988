package testcluster

import (
	"github.com/musterhq/muster/cmd/muster/internal/daemon/projectworker"
	"github.com/musterhq/muster/services/apiserver"
)

func projectWorker() apiserver.ProjectWorker { return projectworker.Run }
