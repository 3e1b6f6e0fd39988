package kubeconfig

import (
	"fmt"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

const installHint = `Logging in needs kubelogin, installed as kubectl-oidc_login in your PATH:
  kubectl krew install oidc-login
Other ways to get it: https://github.com/int128/kubelogin`

// ForTeam returns a kubeconfig without credentials for a's cluster. Its user logs in through OIDC, by running
// `kubelogin get-token` with the arguments.
func ForTeam(a Access, arguments []string) ([]byte, error) {
	cluster, err := a.cluster()
	if err != nil {
		return nil, fmt.Errorf("write kubeconfig: %w", err)
	}
	user := "login@" + a.Cluster
	config := clientcmdapi.NewConfig()
	config.Clusters[a.Cluster] = cluster
	config.AuthInfos[user] = &clientcmdapi.AuthInfo{Exec: &clientcmdapi.ExecConfig{
		// Not `kubectl oidc-login`: the hint is shown only when the command itself is missing.
		APIVersion: "client.authentication.k8s.io/v1", Command: "kubectl-oidc_login", Args: append([]string{"get-token"}, arguments...),
		InstallHint: installHint, InteractiveMode: clientcmdapi.IfAvailableExecInteractiveMode,
	}}
	config.Contexts[a.Cluster] = &clientcmdapi.Context{Cluster: a.Cluster, AuthInfo: user}
	config.CurrentContext = a.Cluster
	return clientcmd.Write(*config)
}
