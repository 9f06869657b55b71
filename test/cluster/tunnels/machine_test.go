package tunnels_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	apiAddress = "192.0.2.1"
	// kubeconfigVar is set in the virtual machine.
	kubeconfigVar = "CAUSEWAY_TUNNELS_KUBECONFIG"
)

func TestMain(m *testing.M) {
	if os.Getenv(kubeconfigVar) != "" {
		os.Exit(m.Run())
	}
	sandbox.Main(m, sandbox.Config{PrivateMounts: true, Setup: "ip address add " + apiAddress + " dev lo"})
}

// enterMachine runs the calling test again in a virtual machine, and reports whether the caller is that second run. The
// control plane stays outside, because an emulated API server is too slow.
func (c *cluster) enterMachine(objects string) bool {
	if kubeconfig := os.Getenv(kubeconfigVar); kubeconfig != "" {
		c.sh(`modprobe -a virtio_net ipip vxlan wireguard
sysctl -qw net.ipv4.ip_forward=1
ip link set eth0 up
ip address add 198.18.0.2/30 dev eth0
ip route add %s via 198.18.0.1`, apiAddress)
		c.connect(kubeconfig)
		return true
	}
	c.startControlPlane(objects)
	c.sh(`ip tuntap add machine mode tap
ip link set machine up
ip address add 198.18.0.1/30 dev machine
ip route add 198.18.0.0/16 via 198.18.0.2`)
	defer c.sh("ip link delete machine")
	self, err := os.Executable()
	c.must(err)
	cmd := exec.CommandContext(c.Context(), c.bin+"/vm", "-tap=machine", "-share="+c.dir, "-memory=4096", "-timeout=40m", "--", self, "-test.v", "-test.run=^"+c.Name()+"$")
	cmd.Env = append(os.Environ(), kubeconfigVar+"="+c.kubeconfig, sandbox.SlowVar+"=5")
	cmd.Stdout, cmd.Stderr = c.Output(), c.Output()
	if err := cmd.Run(); err != nil {
		c.Errorf("the test in the machine: %v", err)
	}
	return false
}
