package detect

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/hostlocal"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

// NetworkConfig is a CNI network configuration list.
type NetworkConfig struct {
	Name    string   `json:"name"`
	Plugins []Plugin `json:"plugins"`
}

// Plugin has the keys of Calico's plugin that affect a takeover (cni-plugin/pkg/types).
type Plugin struct {
	Type string `json:"type"`
	MTU  int    `json:"mtu"`
	IPAM struct {
		Type       string   `json:"type"`
		AssignIPv4 string   `json:"assign_ipv4"`
		AssignIPv6 string   `json:"assign_ipv6"`
		IPv4Pools  []string `json:"ipv4_pools"`
		IPv6Pools  []string `json:"ipv6_pools"`
		hostlocal.Config
	} `json:"ipam"`
	ContainerSettings struct {
		AllowIPForwarding bool `json:"allow_ip_forwarding"`
	} `json:"container_settings"`
	DeviceType string `json:"device_type"`
}

// Calico returns the configuration of Calico's plugin. It is empty if the list does not have that plugin.
func (n *NetworkConfig) Calico() Plugin {
	if i := slices.IndexFunc(n.Plugins, func(p Plugin) bool { return p.Type == "calico" }); i >= 0 {
		return n.Plugins[i]
	}
	return Plugin{}
}

const defaultNetwork = "k8s-pod-network"

// readCNI reads the directories and the network configuration of the init container install-cni.
func (c *Cluster) readCNI(ctx context.Context, client *Client) error {
	cni := &c.Calico.CNI
	*cni = takeover.CNI{BinDir: c.hostPath("cni-bin-dir", "/opt/cni/bin"), ConfDir: c.hostPath("cni-net-dir", "/etc/cni/net.d")}
	var env environment
	var err error
	if install := container(c.DaemonSet, "install-cni"); install != nil {
		if env, err = resolveEnv(ctx, client, c.DaemonSet, install); err != nil {
			return err
		}
	}
	if len(c.multus) > 0 {
		cni.MultusFile = cmp.Or(env.values["CNI_CONF_NAME"], "10-calico.conflist")
	}
	template := env.values["CNI_NETWORK_CONFIG"]
	if template == "" { // Kubespray's CNI_NETWORK_CONFIG_FILE is on the hosts
		cni.Network, err = networkOfHandles(ctx, client)
		return err
	}
	if c.CNI, err = parseTemplate(template, cmp.Or(env.values["CNI_MTU"], "1500")); err != nil {
		return fmt.Errorf("DaemonSet %s/%s: CNI_NETWORK_CONFIG of install-cni: %w; correct Calico's network configuration", c.DaemonSet.Namespace, c.DaemonSet.Name, err)
	}
	plugin := c.CNI.Calico()
	cni.Network, cni.MTU, cni.IPForwarding = cmp.Or(c.CNI.Name, defaultNetwork), plugin.MTU, plugin.ContainerSettings.AllowIPForwarding
	return nil
}

func (c *Cluster) hostPath(volume, fallback string) string {
	for _, v := range c.DaemonSet.Spec.Template.Spec.Volumes {
		if v.Name == volume && v.HostPath != nil {
			return v.HostPath.Path
		}
	}
	return fallback
}

var placeholder = regexp.MustCompile(`__[A-Z0-9_]+__`)

// parseTemplate replaces the placeholders of Calico's installer (cni-plugin/pkg/install). Only the MTU's value matters.
// The others become 0, which is valid inside and outside of quotes.
func parseTemplate(template, mtu string) (*NetworkConfig, error) {
	text := []byte(placeholder.ReplaceAllString(strings.ReplaceAll(template, "__CNI_MTU__", mtu), "0"))
	var list NetworkConfig
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, err
	}
	if len(list.Plugins) > 0 {
		return &list, nil
	}
	list.Plugins = make([]Plugin, 1) // a single plugin without a list
	return &list, json.Unmarshal(text, &list.Plugins[0])
}

var podHandle = regexp.MustCompile(`^(.+)\.[0-9a-f]{64}$`)

// networkOfHandles returns the most frequent network among the first IPAMHandles, which are named NETWORK.CONTAINER.
func networkOfHandles(ctx context.Context, client *Client) (string, error) {
	resource := convert.Stored.WithResource("ipamhandles")
	if served, err := client.Serves(ctx, resource); !served {
		return defaultNetwork, err
	}
	network, count := defaultNetwork, map[string]int{}
	for opt := (metav1.ListOptions{Limit: 500}); ; { // the handles of tunnels can fill the first pages
		page, err := client.Dynamic.Resource(resource).List(ctx, opt)
		if err != nil {
			return "", fmt.Errorf("list %s: %w", resource.GroupResource(), err)
		}
		for i := range page.Items {
			if m := podHandle.FindStringSubmatch(Field(&page.Items[i], "spec", "handleID")); m != nil {
				if count[m[1]]++; count[m[1]] > count[network] {
					network = m[1]
				}
			}
		}
		if opt.Continue = page.GetContinue(); opt.Continue == "" || len(count) > 0 {
			return network, nil
		}
	}
}
