package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/process/flagenv"
	"github.com/causeway-net/causeway/internal/process/heap"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/takeover/supervisor"
)

// options are the agent's settings; each is a flag and an environment variable.
type options struct {
	nodeName         string
	datastore        string
	runDir, stateDir string
	secretNamespace  string
	logLevel         string
	resync           time.Duration
	iptablesBackend  string
	allowWrites      bool
	gobgpTCP         string
	speakerUID       int
	procSys          string
	kubeconfig       string
	healthAddress    string
	metricsAddress   string
	announcePort     uint16
	cniConfDir       string
	cniConfAlias     string
	cniChainDir      string
	ipv4, ipv6       string // autodetection methods
	proxyHealth      string
	podForwarding    bool
	podAnnotations   bool
	flowOffload      felix.OffloadMode

	yield        bool
	cleanup      bool // remove everything instead
	cniBinDir    string
	cniSourceDir string

	takeover       bool
	takeoverBinDir string
	supervised     *supervisor.AgentConfig // not a flag; set under --takeover
}

// The agent needs no privileged container. Of the capabilities (capabilities(7)) it needs,
// each found by running it without:
//
//   - NET_ADMIN: links, routes, rules, sysctls under net
//   - NET_RAW: legacy iptables, whose programs ask the kernel over a raw socket
//   - SYS_ADMIN: setns(2) into pods' network namespaces, and bpf(2) for the eBPF path of the offload
//   - SETUID, SETGID, SETPCAP: start the BGP speaker as its own user with nothing but
//     NET_BIND_SERVICE, which the agent must have for it to be passed on
//   - CHOWN, FOWNER, DAC_OVERRIDE: the folder with the speaker's socket, which is the speaker's
//   - KILL: end a speaker that hangs
//
// Nothing else: no SYS_PTRACE, SYS_MODULE or SYS_RESOURCE. /proc/sys/net of the host is mounted
// below what --proc-sys names, since a container's own is read-only; no other sysctl is written.

func agentCommand() *cobra.Command {
	_, cmd := newAgentCommand()
	return cmd
}

// newAgentCommand makes the command, and the options that its flags set.
func newAgentCommand() (*options, *cobra.Command) {
	o := new(options)
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run the node's agent: addresses, CNI, routes, rules and BGP",
		Long: "Run the node's agent: addresses, CNI, routes, rules and BGP.\n\n" +
			"Every flag may be given as an environment variable: --node-name is CAUSEWAY_NODE_NAME.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flagenv.Set(cmd.Flags(), os.Environ()); err != nil {
				return err
			}
			// As kubelet names a Node after its host (k8s.io/component-helpers/node/util, GetHostname).
			o.nodeName = strings.ToLower(strings.TrimSpace(o.nodeName))
			if err := o.check(); err != nil {
				return err
			}
			if o.cleanup {
				return runCleanup(cmd.Context(), *o, cmd.OutOrStdout())
			}
			return runAgent(cmd.Context(), *o)
		},
	}
	hostname, _ := os.Hostname() // without one --node-name is required, and asked for below
	f := cmd.Flags()
	f.StringVar(&o.nodeName, "node-name", hostname, "this node's name in the datastore; converted to lower case")
	f.StringVar(&o.datastore, "datastore", "file:///etc/causeway/manifests",
		"kubernetes, or a directory of manifests: file:///DIR if only this node uses it, file:///DIR?shared=true if several nodes do")
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig file for the Kubernetes API; empty: the pod's service account")
	f.StringVar(&o.runDir, "run-dir", "/run/causeway", "directory of the sockets and state files; must survive a restart, but not a reboot")
	f.StringVar(&o.stateDir, "state-dir", "/var/lib/causeway", "directory of the IPAM journal; must survive a reboot")
	f.StringVar(&o.secretNamespace, "secret-namespace", "kube-system", "namespace of the Secrets with BGP passwords")
	f.StringVar(&o.logLevel, "log-level", "info", "debug, info, warn or error")
	f.DurationVar(&o.resync, "resync", 0,
		"interval of full reads of the kernel, which repair changes by other programs; at least 1s (default 90s; 30s for legacy iptables, egress addresses and the balancer). WireGuard waits at most 30s")
	f.StringVar(&o.iptablesBackend, "iptables-backend", "auto", "auto, legacy or nft; the last two override iptablesBackend of the FelixConfiguration")
	f.StringVar(&o.ipv4, "ip-autodetection-method", "kubernetes-internal-ip",
		"source of this node's IPv4 address: kubernetes-internal-ip (the Node object), first-found, can-reach=DEST, interface=REGEX[,...], skip-interface=REGEX[,...], cidr=CIDR[,...], or none; also IP_AUTODETECTION_METHOD")
	f.StringVar(&o.ipv6, "ip6-autodetection-method", "kubernetes-internal-ip", "source of this node's IPv6 address, like --ip-autodetection-method; also IP6_AUTODETECTION_METHOD")
	f.BoolVar(&o.allowWrites, "gobgp-allow-writes", false, "let the gobgp CLI change the speaker; the agent restores its own peers and routes")
	f.StringVar(&o.gobgpTCP, "gobgp-tcp", "", "serve the gobgp API on this loopback address too, as 127.0.0.1:50051; all local users can then read it")
	f.IntVar(&o.speakerUID, "speaker-uid", 65532, "user and group of the BGP speaker; never root. The DNS parser has 65531")
	f.StringVar(&o.procSys, "proc-sys", "/proc/sys", "directory of the host's sysctls, for a container whose own /proc/sys is read-only")
	f.StringVar(&o.healthAddress, "health-address", "", "serve /livez and /readyz on this loopback address, as 127.0.0.1:9099")
	f.StringVar(&o.metricsAddress, "metrics-address", "", "serve /metrics for Prometheus on this address, as :9091")
	f.Uint16Var(&o.announcePort, "announce-port", announce.DefaultPort, "UDP port on which agents notify each other of new pods' addresses; the same on all nodes")
	f.StringVar(&o.cniConfDir, "cni-conf-dir", "", "directory for the CNI configuration 10-causeway.conflist; the agent writes it once it is ready and does not remove it")
	f.StringVar(&o.cniChainDir, "cni-chain-dir", "/host/cni-plugins", "the container runtime's plugin directory; if it has causeway-chain, the CNI configuration uses that plugin")
	f.StringVar(&o.cniConfAlias, "cni-conf-alias", "", "second name of the CNI configuration, such as 10-calico.conflist, for a Multus whose settings name that file")
	f.StringVar(&o.proxyHealth, "service-proxy-health", "auto",
		"kube-proxy's health check; Services are advertised only while it passes. A URL, none for no check, or auto: "+kubeProxyHealth+" with Kubernetes, none with a directory")
	f.BoolVar(&o.podForwarding, "allow-ip-forwarding", false, "let new pods forward packets, unless container_settings.allow_ip_forwarding of the network configuration is false")
	f.VarPF(&o.flowOffload, "flow-offload", "", "forward established connections past netfilter: true prefers a flowtable, and ebpf the eBPF path").NoOptDefVal = "true"
	f.BoolVar(&o.podAnnotations, "pod-annotations", false, "write Calico's annotations podIP, podIPs and containerID to this node's pods; costs two API requests for each pod")
	f.BoolVar(&o.yield, "yield", false, "exit with status 3 when another agent starts on this host, such as the DaemonSet's after a boot")
	f.BoolVar(&o.cleanup, "cleanup", false, "remove Causeway's links, routes, rules and files from this host, including pods' links, and exit; drain the node first")
	f.StringVar(&o.cniBinDir, "cni-bin-dir", "", "with --cleanup: remove the CNI plugin binaries from this directory")
	f.StringVar(&o.cniSourceDir, "cni-source-dir", defaultSource, "with --cleanup: `directory` of the binaries that 'causeway install' copied")
	f.BoolVar(&o.takeover, "takeover", false, "stand by on a node of Calico, and take or return the node as its label requests")
	f.StringVar(&o.takeoverBinDir, "takeover-cni-bin-dir", "/host/opt/cni/bin", "with --takeover: the container runtime's plugin directory")
	f.Lookup("takeover").Hidden, f.Lookup("takeover-cni-bin-dir").Hidden = true, true
	return o, cmd
}

// check refuses what would only fail later, and again and again.
func (o options) check() error {
	switch {
	case o.nodeName == "":
		return errors.New("--node-name: required; use the name of this node's Node object")
	case !filepath.IsAbs(o.runDir):
		return fmt.Errorf("--run-dir %q: want an absolute path", o.runDir)
	case !filepath.IsAbs(o.stateDir):
		return fmt.Errorf("--state-dir %q: want an absolute path", o.stateDir)
	case o.secretNamespace == "":
		return errors.New("--secret-namespace: must not be empty")
	case o.resync < 0 || o.resync > 0 && o.resync < time.Second:
		return fmt.Errorf("--resync %s: want 1s or more, or 0 for the default", o.resync)
	case !slices.Contains([]string{"auto", "legacy", "nft"}, o.iptablesBackend):
		return fmt.Errorf("--iptables-backend %q: use auto, legacy or nft", o.iptablesBackend)
	case !filepath.IsAbs(o.procSys):
		return fmt.Errorf("--proc-sys %q: want an absolute path", o.procSys)
	case o.kubeconfig != "" && o.datastore != kubernetes:
		return fmt.Errorf("--kubeconfig %s: needs --datastore kubernetes, not %s", o.kubeconfig, o.datastore)
	case o.podAnnotations && o.datastore != kubernetes:
		return fmt.Errorf("--pod-annotations: needs --datastore kubernetes, not %s", o.datastore)
	case o.cniConfDir != "" && !filepath.IsAbs(o.cniConfDir):
		return fmt.Errorf("--cni-conf-dir %q: want an absolute path", o.cniConfDir)
	case o.cniBinDir != "" && !filepath.IsAbs(o.cniBinDir):
		return fmt.Errorf("--cni-bin-dir %q: want an absolute path", o.cniBinDir)
	case o.cniBinDir != "" && !o.cleanup:
		return errors.New("--cni-bin-dir: needs --cleanup; use `causeway install` to copy the plugins")
	case o.cniConfAlias != "" && (o.cniConfDir == "" || !install.ValidAlias(o.cniConfAlias)):
		return fmt.Errorf("--cni-conf-alias %q: want --cni-conf-dir, and a file name with the extension .conflist other than %s", o.cniConfAlias, install.File)
	case o.takeover && !o.cleanup && (o.datastore != kubernetes || o.cniConfDir == "" || !filepath.IsAbs(o.takeoverBinDir) || o.yield):
		return errors.New("--takeover: needs --datastore kubernetes, --cni-conf-dir and an absolute --takeover-cni-bin-dir, and excludes --yield")
	case o.speakerUID < 1:
		return fmt.Errorf("--speaker-uid %d: want 1 or more; the speaker never runs as root", o.speakerUID)
	}
	if _, _, err := o.addressMethods(); err != nil {
		return err
	}
	if health := o.proxyURL(); health != "" {
		if u, err := url.Parse(health); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return fmt.Errorf("--service-proxy-health %q: use auto, none or a URL such as %s", o.proxyHealth, kubeProxyHealth)
		}
	}
	if o.healthAddress != "" {
		if err := child.CheckTCPAddr(o.healthAddress); err != nil {
			return fmt.Errorf("--health-address: %w", err)
		}
	}
	if o.metricsAddress != "" {
		if _, port, err := net.SplitHostPort(o.metricsAddress); err != nil || port == "" {
			return fmt.Errorf("--metrics-address %q: want HOST:PORT, or :PORT for all of the node's addresses", o.metricsAddress)
		}
	}
	if o.gobgpTCP != "" {
		if err := child.CheckTCPAddr(o.gobgpTCP); err != nil {
			return fmt.Errorf("--gobgp-tcp: %w", err)
		}
	}
	return nil
}

// kubeProxyHealth is kube-proxy's health check at its default healthzBindAddress.
const kubeProxyHealth = "http://127.0.0.1:10256/healthz"

// proxyURL returns the URL that --service-proxy-health selects, or "" for no health check.
func (o options) proxyURL() string {
	auto := o.proxyHealth == "auto" || o.proxyHealth == ""
	switch {
	case auto && o.datastore == kubernetes:
		return kubeProxyHealth
	case auto || o.proxyHealth == "none":
		return ""
	}
	return o.proxyHealth
}

// addressMethods say where this node's address of each family comes from.
func (o options) addressMethods() (v4, v6 nodeaddr.Method, err error) {
	if v4, err = nodeaddr.Parse(o.ipv4, false); err != nil {
		return v4, v6, fmt.Errorf("--ip-autodetection-method: %w", err)
	}
	if v6, err = nodeaddr.Parse(o.ipv6, true); err != nil {
		return v4, v6, fmt.Errorf("--ip6-autodetection-method: %w", err)
	}
	return v4, v6, nil
}

func runAgent(ctx context.Context, o options) error {
	log, err := logger(o.logLevel)
	if err != nil {
		return err
	}
	log = log.With("node", o.nodeName)
	if err := errors.Join(createRunDir(o.runDir), createStateDir(log, o.stateDir)); err != nil {
		return err
	}
	heap.LimitProcs()
	if os.Getenv("GOGC") == "" {
		heap.PaceWithin(heap.Limit{Soft: child.AgentShare})
	}
	run, err := rundir.Acquire(ctx, o.runDir, o.yield, log)
	if err != nil {
		return err
	}
	defer run.Close()
	if o.takeover {
		return runTakeover(ctx, o, log, run)
	}
	if err := supervisor.Conclude(log, o.stateDir, install.Calico{ConfDir: o.cniConfDir, Socket: run.Path(rundir.CNISocket)}); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() {
		select {
		case <-run.Yielded():
			stop(rundir.ErrYielded)
		case <-ctx.Done():
		}
	}()
	a, err := newAgent(o, log, run, ctx.Done())
	if err != nil {
		return err
	}
	err = a.runStages(ctx, a.stages())
	if err == nil && errors.Is(context.Cause(ctx), rundir.ErrYielded) {
		return rundir.ErrYielded
	}
	return err
}

// runStages runs the agent's tasks, and then closes the journal.
func (a *agent) runStages(ctx context.Context, stages [][]task.Task) error {
	defer func() {
		// This precedes run.Close, because the next agent opens the journal as soon as it has the lock.
		if err := a.ipam.Close(); err != nil {
			a.log.Warn("cannot close the IPAM journal", "error", err)
		}
	}()
	a.log.Info("agent starts", "version", version, "datastore", a.o.datastore)
	err := task.RunStages(ctx, a.log, stages...)
	a.log.Info("agent ends", "error", err)
	return err
}

// createRunDir creates the run directory. `causeway bfd` may have created its subdirectory first.
func createRunDir(path string) error {
	if err := rundir.Create(path, control.DirName); err != nil {
		return fmt.Errorf("--run-dir: %w", err)
	}
	return nil
}

// createStateDir creates the journal's directory. A disk fault is only logged, because running pods need the agent. A
// directory with a journal is accepted with any mode, because it may have been mounted under a running agent.
func createStateDir(log *slog.Logger, path string) error {
	err := rundir.Create(path, control.DirName)
	if err != nil && ipam.HasJournal(path) {
		err = os.Chmod(path, 0o700)
	}
	switch {
	case ipam.DiskFault(err):
		log.Warn("cannot prepare the state directory", "error", err)
	case err != nil:
		return fmt.Errorf("--state-dir: %w", err)
	}
	return nil
}
