package tunnels_test

import (
	"fmt"
	"regexp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// describeCalico sets the variables of Calico's manifest, with IPv6 and without usage reporting.
func (c *cluster) describeCalico() {
	c.calico = takeover.Calico{
		Installer: takeover.Manifest, Namespace: "kube-system", DaemonSet: "calico-node", HealthAddress: "127.0.0.1:9099",
		Version: regexp.MustCompile(`v3\.\d+\.\d+`).FindString(c.sh("grep calico/node: %s/manifests/calico.yaml", c.release)),
		CNI:     takeover.CNI{Network: "k8s-pod-network"},
		Env: map[string]string{
			"DATASTORE_TYPE": "kubernetes", "WAIT_FOR_DATASTORE": "true", "CALICO_NETWORKING_BACKEND": "bird", "CLUSTER_TYPE": "k8s,bgp",
			"NO_DEFAULT_POOLS": "true", "FELIX_DEFAULTENDPOINTTOHOSTACTION": "ACCEPT", "FELIX_IPV6SUPPORT": "true", "FELIX_HEALTHENABLED": "true",
			"FELIX_IPINIPMTU": "0", "FELIX_VXLANMTU": "0", "FELIX_WIREGUARDMTU": "0", "FELIX_USAGEREPORTINGENABLED": "false",
		},
	}
}

// installCalico writes Calico's files to the node's directory. confd reloads BIRD with runit's command sv, whose
// stand-in also starts BIRD.
func (n *node) installCalico() {
	n.sh(`cd %[1]s
cp %[2]s/bin/calico bin/
ln bin/calico bin/calico-ipam
cp -r %[2]s/confd/etc/calico/confd .
mkdir -p confd/config
sed -i s,/etc/calico,%[1]s, confd/conf.d/*`, n.home, n.release)
	n.write(n.home+"/bin/sv", `#!/bin/sh -e
config=%s/confd/config/$2.cfg
if read pid </run/calico/$2.pid; then kill -HUP $pid; exit; fi
$2 -p -c $config
trap "" HUP
$2 -R -d -s /run/calico/$2.ctl -c $config >>%s 2>&1 &
echo $! >/run/calico/$2.pid`, n.home, n.logFile("bird"))
	n.write(n.home+"/net.d/10-calico.conflist", `{"name":"k8s-pod-network","cniVersion":"0.3.1","plugins":[{"type":"calico",
"log_level":"warning","datastore_type":"kubernetes","nodename":%q,"ipam":{"type":"calico-ipam","assign_ipv4":"true","assign_ipv6":"true"},
"policy":{"type":"k8s"},"kubernetes":{"kubeconfig":%q}}]}`, n.name, n.kubeconfig)
}

// startCalico creates the pod of calico-node, and runs its programs. Felix exits when its configuration changes.
func (n *node) startCalico() {
	n.apply(`apiVersion: v1
kind: Pod
metadata:
  name: calico-node-%[1]s
  namespace: kube-system
  ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: calico-node, uid: "1", controller: true}]
spec: {nodeName: %[1]s, hostNetwork: true, containers: [{name: c, image: i}]}`, n.name)
	env := fmt.Sprintf("PATH=%s/bin:%s/bin:$PATH KUBECONFIG=%s NODENAME=%s IP=%s/24 IP6=%s/64", n.home, n.release, n.kubeconfig, n.name, n.addrs[0], n.addrs[1])
	for name, value := range n.calico.Env {
		env += " " + name + "=" + value
	}
	n.stopCalico = n.start(n.logFile("calico"), n.enter(`export %[1]s
export FELIX_FELIXHOSTNAME=$NODENAME FELIX_DATASTORETYPE=kubernetes FELIX_METADATAADDR=None FELIX_LOGFILEPATH=None FELIX_LOGSEVERITYSYS=None
export FELIX_LOGSEVERITYSCREEN=Warning BGP_LOGSEVERITYSCREEN=warning
export FELIX_DebugSkipCTLBCleanup=true # that cleanup needs cgo
always() { while :; do "$@" || sleep 1; done; }
rm -f /run/calico/*.pid confd/config/*
calico-node -startup
calico-node -allocate-tunnel-addrs -allocate-tunnel-addrs-run-once
always calico-node -felix &
always calico-node -allocate-tunnel-addrs &
always calico-node -confd -confd-confdir %[2]s/confd &
wait`, env, n.home))
}

func (n *node) evictCalico() {
	n.must(n.client.Core.CoreV1().Pods("kube-system").Delete(n.Context(), "calico-node-"+n.name, *metav1.NewDeleteOptions(0)))
	n.stopCalico()
}
