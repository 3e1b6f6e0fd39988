package translate_test

import "testing"

func TestRestartPolicies(t *testing.T) {
	checkWeb(t, map[string]string{
		`tty: true`:               "Deployment restart:{limit:0},stopTimeoutSeconds:10,noServiceVariables:true\nDeployment keep-completed",
		`restart: unless-stopped`: "Deployment restart:{}\nDeployment !restartPolicy",
		`restart: on-failure:0`:   "Deployment restart:{}\nDeployment restartPolicy:OnFailure",
		`restart: on-failure:3`:   "Deployment restart:{limit:3}\nwarnings !limit",
		`restart: none`:           "Job !OnFailure\nJob !podFailurePolicy",

		`restart: always, deploy: {restart_policy: {condition: on-failure, max_attempts: 2}}`: "Deployment restart:{limit:2}",

		`deploy: {restart_policy: {condition: any, max_attempts: 2}}`: "Deployment restart:{}\nwarnings only to on-failure",
		`deploy: {restart_policy: {delay: 1s}}`:                       "Deployment restart:{limit:0}\nwarnings never restarts",
		`deploy: {mode: replicated-job}, restart: on-failure:2`:       "Job restart:{limit:2}\nJob backoffLimit:0\nJob action:Ignore",
	})
}
