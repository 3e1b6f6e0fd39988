package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestReplicaNames(t *testing.T) {
	checkWeb(t, map[string]string{
		"scale: 1": `Deployment/web muster.io/replica-name:shop-web
			Service/web dns-aliases:shop-web-1
			Service/web source-address:true
			Service/web-replica !Service`,
		"scale: 2": `Service/web-replica-1 dns-aliases:shop-web-1,
			Service/web-replica-2 dns-aliases:shop-web-2,
			Service/web-replica-2 names:[shop-web-2]
			Service/web-replica-2 muster.io/replica:2
			Service/web-replica-2 all-ports:true
			Service/web-replica-2 source-address:true
			Service/web names:[web]`,
		"scale: 2, deploy: {endpoint_mode: dnsrr}": `Service/web-replica-2 clusterIP:None
			Service/web !source-address`,
		"scale: 101": `warnings only the first 100 replicas
			Service/web-replica-101 !Service`,
		"container_name: broker":                `Service/web dns-aliases:broker,shop-web-1`,
		"container_name: broker, hostname: own": `Service/web !shop-web-1`,
		`restart: "no"`:                         `Job/web replica-name:shop-web`,
		"deploy: {mode: global}": `DaemonSet/web replica-name:shop-web
			Service/web !source-address`,
	})
}

func TestKeptHostnamesResolve(t *testing.T) {
	enterProject(t)
	const compose = "services: {my_web: {image: app, scale: 2}}"
	run(t, compose, translate.Options{Hostnames: map[string][]string{"my_web": {"old"}}}).expect(t, compose, `
		Deployment/my-web replica-hostnames:old,
		Service/my-web-replica-1 dns-aliases:shop-my_web-1,old,
		Service/my-web-replica-2 dns-aliases:shop-my_web-2,shop-my-web-2,`)
}

func TestReplicaNamesChangeNoTemplate(t *testing.T) {
	enterProject(t)
	const compose = "services: {web: {image: app, scale: 2}}"
	run(t, compose, translate.Options{}).expect(t, compose, "Deployment/web host-names:web,shop-web-1")
}

func TestScheduledJobHasNoReplicaName(t *testing.T) {
	enterProject(t)
	const compose = `{services: {web: {image: app}}, jobs: {report: {image: app, triggers: {schedule: ["0 2 * * *"]}}}}`
	run(t, compose, translate.Options{}).expect(t, compose, "CronJob/report !replica-name\nCronJob/report schedule:")
}
