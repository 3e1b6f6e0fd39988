package diagnosis_test

import "testing"

func TestImageVolumeHidesVolume(t *testing.T) {
	const spec = onNode + claims + "containers: [{name: app, volumeMounts: [{name: v, mountPath: /srv}]}],"
	temporary := func(path string) string {
		return ", containerStatuses: [{name: app, ready: true, volumeMounts: [{name: .image-volume, mountPath: " + path + "}]}]"
	}
	rules{
		"below the volume": {list{pod("db-1", "", spec, ready+temporary("/srv/data"))},
			list{"DEGRADED ImageVolumeHidesVolume deployments.apps/db … /srv/data"}},
		"elsewhere": {list{pod("db-1", "", spec, ready+temporary("/cache"))}, nil},
	}.run(t)
}
