// Command agnhost has the subcommands of Kubernetes' agnhost that tests of the network use. The other subcommands
// import an API server and client-go, which take minutes to compile.
package main

import (
	"os"

	"github.com/spf13/cobra"
	"k8s.io/kubernetes/test/images/agnhost/connect"
	"k8s.io/kubernetes/test/images/agnhost/dns"
	"k8s.io/kubernetes/test/images/agnhost/net"
	"k8s.io/kubernetes/test/images/agnhost/netexec"
	"k8s.io/kubernetes/test/images/agnhost/pause"
	"k8s.io/kubernetes/test/images/agnhost/porter"
	servehostname "k8s.io/kubernetes/test/images/agnhost/serve-hostname"
	tcpreset "k8s.io/kubernetes/test/images/agnhost/tcp-reset"
	testwebserver "k8s.io/kubernetes/test/images/agnhost/test-webserver"
)

func main() {
	root := &cobra.Command{Use: "agnhost"}
	root.AddCommand(connect.CmdConnect, dns.CmdDNSSuffix, dns.CmdDNSServerList, dns.CmdEtcHosts, net.CmdNet, netexec.CmdNetexec,
		pause.CmdPause, porter.CmdPorter, servehostname.CmdServeHostname, tcpreset.CmdTCPReset, testwebserver.CmdTestWebserver)
	if root.Execute() != nil {
		os.Exit(1)
	}
}
