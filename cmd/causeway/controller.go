package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/controller/announcekey"
	"github.com/causeway-net/causeway/internal/controller/autodetection"
	"github.com/causeway-net/causeway/internal/controller/crdcheck"
	"github.com/causeway-net/causeway/internal/controller/defaultconfig"
	"github.com/causeway-net/causeway/internal/controller/defaulttiers"
	"github.com/causeway-net/causeway/internal/controller/hostendpoints"
	"github.com/causeway-net/causeway/internal/controller/nodeshards"
	"github.com/causeway-net/causeway/internal/controller/podserver"
	"github.com/causeway-net/causeway/internal/controller/policystatus"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/flagenv"
	"github.com/causeway-net/causeway/internal/process/task"
	ipamcontroller "github.com/causeway-net/causeway/ipam/controller"
	takeovercontroller "github.com/causeway-net/causeway/takeover/controller"
)

// controllerOptions are the controller's settings; each is a flag and an environment
// variable.
type controllerOptions struct {
	kubeconfig     string
	namespace      string
	healthAddress  string
	metricsAddress string
	logLevel       string
	nodeGrace      time.Duration
	ownerGrace     time.Duration
	defaults       ipamcontroller.Defaults
	configurations defaultconfig.Loop
	podStream      podserver.Options
	takeover       bool
}

func controllerCommand() *cobra.Command {
	_, cmd := newControllerCommand()
	return cmd
}

// newControllerCommand makes the command, and the options that its flags set.
func newControllerCommand() (*controllerOptions, *cobra.Command) {
	o := new(controllerOptions)
	cmd := &cobra.Command{
		Use:   "controller",
		Short: "Run the cluster-wide controller (IPAM cleanup, default objects, LoadBalancer addresses)",
		Long: "Run the cluster-wide controller. It releases the addresses of deleted nodes, creates the default pools, tiers and\n" +
			"configurations, reports the status of pools and policies, and assigns addresses to LoadBalancer Services.\n\n" +
			"Replicas elect one leader. Every flag can be set as an environment variable: --node-grace is CAUSEWAY_NODE_GRACE.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flagenv.Set(cmd.Flags(), os.Environ()); err != nil {
				return err
			}
			return runController(cmd.Context(), *o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "path of a kubeconfig file; empty: use the pod's service account")
	f.StringVar(&o.namespace, "namespace", "kube-system", "namespace of the leader election Lease and of the agents")
	f.StringVar(&o.healthAddress, "health-address", "127.0.0.1:9098", "serve /livez and /readyz on this address")
	f.StringVar(&o.metricsAddress, "metrics-address", "", "serve /metrics (Prometheus) on this address; empty: disabled")
	f.StringVar(&o.logLevel, "log-level", "info", "debug, info, warn or error")
	f.DurationVar(&o.nodeGrace, "node-grace", 5*time.Minute, "time after a Node's deletion until its addresses and blocks are released")
	f.DurationVar(&o.ownerGrace, "persistent-address-grace", 0, "time after a workload's deletion until its persistent addresses are released; 0: leakGracePeriod, but at least 5m")
	f.StringVar(&o.podStream.Address, "pod-stream-address", "", "serve all pods to the agents on this IP address and port; empty: disabled")
	f.IntVar(&o.podStream.MinNodes, "pod-stream-min-nodes", podserver.DefaultMinNodes, "number of nodes from which the pods are served")
	f.BoolVar(&o.defaults.None, "no-default-pools", false, "create no IPPool in a new cluster")
	f.StringSliceVar(&o.configurations.Skip, "no-default-configurations", nil, "create no object \"default\" of these `kinds`, such as FelixConfiguration")
	poolFlags(f, "ipv4", &o.defaults.V4)
	f.StringVar(&o.defaults.V4.IPIP, "ipv4-pool-ipip", "Never", "ipipMode of the default IPv4 pool: Never, CrossSubnet or Always")
	f.BoolVar(&o.defaults.V4.NATOutgoing, "ipv4-pool-nat-outgoing", true, "natOutgoing of the default IPv4 pool")
	poolFlags(f, "ipv6", &o.defaults.V6)
	f.BoolVar(&o.defaults.V6.NATOutgoing, "ipv6-pool-nat-outgoing", false, "natOutgoing of the default IPv6 pool")
	f.BoolVar(&o.takeover, "takeover", false, "run beside calico-kube-controllers until the takeover is finished")
	f.Lookup("takeover").Hidden = true
	return o, cmd
}

// poolFlags are those that the default pools of both families have.
func poolFlags(f *pflag.FlagSet, family string, o *ipamcontroller.PoolOptions) {
	name := strings.Replace(family, "ip", "IP", 1)
	size := 26
	if family == "ipv6" {
		size = 122
	}
	f.StringVar(&o.CIDR, family+"-pool", "", "CIDR of the default "+name+" pool of a new cluster; empty: detect it in the cluster's settings; none: create no pool")
	f.StringVar(&o.VXLAN, family+"-pool-vxlan", "Never", "vxlanMode of the default "+name+" pool: Never, CrossSubnet or Always")
	f.IntVar(&o.BlockSize, family+"-pool-block-size", size, "blockSize of the default "+name+" pool")
	f.StringVar(&o.NodeSelector, family+"-pool-node-selector", "all()", "nodeSelector of the default "+name+" pool")
	f.BoolVar(&o.DisableBGPExport, family+"-pool-disable-bgp-export", false, "disableBGPExport of the default "+name+" pool")
}

// check refuses what would only fail later.
func (o controllerOptions) check() error {
	switch {
	case o.namespace == "":
		return errors.New("--namespace: must not be empty")
	case o.ownerGrace != 0 && o.ownerGrace < time.Second:
		return fmt.Errorf("--persistent-address-grace %s: want 0, or 1s or more", o.ownerGrace)
	case o.nodeGrace < time.Second:
		return fmt.Errorf("--node-grace %s: want 1s or more", o.nodeGrace)
	}
	for flag, address := range map[string]string{"--health-address": o.healthAddress, "--metrics-address": o.metricsAddress} {
		if address == "" && flag == "--metrics-address" {
			continue
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			return fmt.Errorf("%s %q: want an address and a port, such as 127.0.0.1:9098", flag, address)
		}
	}
	return errors.Join(o.configurations.Check(), o.podStream.Check())
}

// controllerLoops returns the loops that the leader runs.
func controllerLoops(ipamLoop, configurations controller.Loop) []controller.Loop {
	return []controller.Loop{
		ipamLoop,
		announcekey.Loop,
		autodetection.Loop,
		configurations,
		crdcheck.Loop{},
		defaulttiers.Loop,
		hostendpoints.Loop,
		nodeshards.Loop{},
		policystatus.Loop,
	}
}

func runController(ctx context.Context, o controllerOptions) error {
	log, err := logger(o.logLevel)
	if err != nil {
		return err
	}
	if err := o.check(); err != nil {
		return err
	}
	cfg, err := kubeapi.Load(o.kubeconfig, "causeway-controller/"+version)
	if err != nil {
		return err
	}
	clients, err := kubeapi.New(cfg)
	if err != nil {
		return err
	}
	hostname, err := os.Hostname()
	if err != nil {
		return err
	}
	ipamLoop, err := ipamcontroller.New(ipamcontroller.Config{Defaults: o.defaults, NodeGrace: o.nodeGrace, PersistentGrace: o.ownerGrace})
	if err != nil {
		return err
	}
	settings := controller.Config{
		Clients: clients, Namespace: o.namespace, Log: log, Loops: controllerLoops(ipamLoop, o.configurations),
		Services: []controller.Service{podserver.New(o.podStream, clients, o.namespace, log)},
		// Two replicas on one host, or a container that starts again, are not the same.
		Identity: fmt.Sprintf("%s_%d_%d", hostname, os.Getpid(), time.Now().UnixNano()),
	}
	if o.takeover {
		settings.Lead = takeovercontroller.Config{Normal: settings, REST: cfg, Sweeper: ipamLoop.BesideCalico(), HostLocalSweeper: ipamLoop.BesideHostLocal()}.Lead
	}
	c, err := controller.New(settings)
	if err != nil {
		return err
	}
	tasks := []task.Task{c, c.Health(o.healthAddress)}
	if o.metricsAddress != "" {
		tasks = append(tasks, c.Metrics(o.metricsAddress))
	}
	log.Info("controller starting", "version", version)
	err = task.Run(ctx, log, tasks...)
	log.Info("controller stopped", "error", err)
	return err
}
