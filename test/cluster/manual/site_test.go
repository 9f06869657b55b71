package manual

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	docspage "github.com/causeway-net/causeway/test/docs/page"
)

// site has the tutorial's machines.
type site struct {
	*cluster.Cluster
	dir string // the operator's working directory, with the release's manifests
	bin string // the operator's programs
}

func newSite(t *testing.T) *site {
	c, err := cluster.Up(t.Context(), cluster.Config{Name: cmp.Or(os.Getenv("CAUSEWAY_CLUSTER"), "manual")})
	must(t, err)
	t.Cleanup(func() {
		if os.Getenv("CAUSEWAY_CLUSTER_KEEP") == "" {
			must(t, c.Down(context.Background()))
		}
	})
	must(t, c.LoadCauseway(t.Context()))
	s := &site{Cluster: c, dir: t.TempDir(), bin: t.TempDir()}
	s.unpack(t)
	s.serveOutside(t)
	return s
}

// unpack provides the files and programs that a reader has after the installation page.
func (s *site) unpack(t *testing.T) {
	checkout, err := filepath.Abs(root)
	must(t, err)
	const script = `"$0"/deploy/release/manifests dev . && tar xf causeway-deploy_*.tar.gz
		ln -s "$0/bin/causewayctl" "$1/kubectl-causeway"
		ln -s "$("$0"/deploy/scripts/helm --path)" "$1/helm"
		ln -s "$2" "$1/kubectl"`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, checkout, s.bin, apiserver.Program("kubectl"))
	cmd.Dir = s.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// serveOutside answers HTTP on the outside host with the client's address.
func (s *site) serveOutside(t *testing.T) {
	var listener net.Listener
	must(t, s.Outside().Do(func() (err error) {
		listener, err = net.Listen("tcp4", ":80")
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.RemoteAddr)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
}

// startDNS runs the cluster's DNS. Two public names lead to the outside network.
func (s *site) startDNS(t *testing.T) {
	const zones = "example.org:53 example.com:53 {\n  hosts {\n    " + cluster.OutsideV4 + " example.org\n    172.31.0.1 example.com\n  }\n}"
	must(t, s.StartDNS(t.Context(), zones))
}

func (s *site) provideWireGuard(t *testing.T) {
	undo, err := s.ProvideWireGuard(t.Context())
	t.Cleanup(func() { must(t, undo(context.Background())) })
	must(t, err)
}

// removeRouterPassword undoes the BGP guide on tor1. FRR 8.4 keeps the password of a listen range until it restarts.
func (s *site) removeRouterPassword(t *testing.T) {
	must(t, s.ToR(1).Restart(t.Context()))
}

// run returns the standard output and error of a step.
func (s *site) run(ctx context.Context, st docspage.Step) (string, error) {
	script := "exec 2>&1; " + st.Command
	switch {
	case st.Machine == "":
		return s.runAsOperator(ctx, script)
	case st.Command == "sudo reboot":
		node := s.Node(st.Machine)
		return "", errors.Join(node.PowerOff(ctx), node.PowerOn(ctx))
	case st.Machine == "outside":
		return s.Outside().Exec(ctx, "sh", "-c", script)
	case st.Machine == "tor1":
		return s.ToR(1).Exec(ctx, "sh", "-c", script)
	}
	return "", fmt.Errorf("the test has no machine %s", st.Machine)
}

func (s *site) runAsOperator(ctx context.Context, script string) (string, error) {
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", script)
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + strings.Join([]string{s.bin, "/usr/bin", "/bin"}, ":"), "HOME=" + s.dir, "KUBECONFIG=" + s.Kubeconfig()}
	var out bytes.Buffer
	cmd.Stdout = &out
	if err := s.StartKubectl(cmd); err != nil {
		return "", err
	}
	err := cmd.Wait()
	return out.String(), err
}
