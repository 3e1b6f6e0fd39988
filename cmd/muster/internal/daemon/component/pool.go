package component

import (
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// CheckPool rejects a load balancer pool that overlaps the addresses of pods, Services, this machine or its
// router, because the nodes would intercept their traffic.
func CheckPool(pool lbpool.Pool, plan clusternetwork.Plan) error {
	if pool.IsEmpty() {
		return nil
	}
	taken, err := podnetwork.Taken()
	if err != nil {
		return err
	}
	if err := pool.CheckCluster(plan.PodCIDRs(), plan.ServiceCIDRs()); err != nil {
		return err
	}
	return pool.CheckTaken(taken)
}
