package diagnosis_test

import (
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestDeletedVolumesInUse(t *testing.T) {
	const (
		deleted = "deletionTimestamp: @1s, finalizers: [kubernetes.io/pvc-protection]"
		retain  = ` | kubectl patch pv pv1 -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`
	)
	claim := func(meta string) string {
		return "v1 PersistentVolumeClaim shop/data meta: {" + meta + "}, spec: {volumeName: pv1}, status: {phase: Bound}"
	}
	volume := func(meta, policy string) string {
		return "v1 PersistentVolume /pv1 meta: {" + meta + "}, spec: {claimRef: {namespace: shop, name: data}, persistentVolumeReclaimPolicy: " +
			policy + "}, status: {phase: Bound}"
	}
	user := pod("web-1", "", onNode+claims, ready)
	rules{
		"PVC": {list{claim(deleted), volume("", "Delete"), user},
			list{"DEGRADED DeletedClaimInUse persistentvolumeclaims/data [] … pod web-1. … deletes the data." + retain}},
		"retained": {list{claim(deleted), volume("", "Retain"), user}, list{"DEGRADED DeletedClaimInUse … retained in PersistentVolume pv1"}},
		"both": {list{claim(deleted), volume(deleted, "Delete"), user},
			list{"DEGRADED DeletedClaimInUse persistentvolumeclaims/data [PersistentVolume/pv1] …" + retain}},
		"volume":            {list{claim(""), volume(deleted, "Delete")}, list{"DEGRADED DeletedVolumeInUse persistentvolumes/pv1 …" + retain}},
		"with its pod":      {list{claim(deleted), pod("web-1", "deletionTimestamp: @1s,", onNode+claims, ready)}, nil},
		"with a namespace":  {list{claim(deleted), user, "v1 Namespace /shop meta: {deletionTimestamp: @1s}"}, nil},
		"without any users": {list{claim(deleted), volume("", "Delete")}, nil},
	}.run(t)

	c := parse(t, claim(deleted), volume("", "Delete"), user)
	c.only = "shop"
	finder := diagnosis.Finder{Namespace: "shop"}
	expect(t, finder.Find(c, nil, now), "DEGRADED DeletedClaimInUse … unless the reclaim policy is Retain. | kubectl describe")
}
