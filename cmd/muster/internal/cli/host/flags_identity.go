package host

import (
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/server"
)

func addIdentityFlags(c *cobra.Command, options *server.Identity) {
	c.Flags().StringVar(&options.DataDir, "data-dir", "/var/lib/muster/server", "`DIR` in which the server stores its data")
	c.Flags().StringVar(&options.Name, "name", "", "`NAME` of the server (default: the hostname)")
	c.Flags().StringVar(&options.AdvertiseAddress, "advertise-address", "", "IP `ADDRESS` at which other machines reach this server (default: the source address of the route to the servers, or of the default route)")
	addTLSNames(c, options)
	c.Flags().StringVar(&options.ClusterName, "cluster-name", "muster", "`NAME` of the cluster in its kubeconfig; new clusters only")
}

func addTLSNames(c *cobra.Command, options *server.Identity) {
	c.Flags().StringSliceVar(&options.TLSNames, "tls-san", nil, "additional DNS `NAMES` and IP addresses for the API server's certificate, such as a load balancer's")
}
