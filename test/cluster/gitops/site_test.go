// Package gitops runs the GitOps guide with the real controllers of Flux and Argo CD, on the test cluster.
package gitops

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/cgi"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/dynamic"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	docspage "github.com/causeway-net/causeway/test/docs/page"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	root = "../../.."
	// programsVar names the directory with the programs and CRDs of both tools.
	programsVar = "CAUSEWAY_GITOPS_PREBUILT"
	// gitAddress is on the control plane's loopback, where the tools run.
	gitAddress = "127.0.0.1:8070"
	exampleURL = "https://git.example.com/fleet.git"
)

var poll = sandbox.Wait{Timeout: 2 * time.Minute, Interval: 200 * time.Millisecond, MaxInterval: time.Second}

func TestMain(m *testing.M) {
	cluster.Reexec()
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// site is a cluster, an operator's shell and a Git server.
type site struct {
	*cluster.Cluster
	client   dynamic.Interface
	programs string
	dir      string // the operator's working directory, with the release's files and the clone "fleet"
	logs     string
	daemons  map[string]chan struct{} // each is closed when its program has ended
	fresh    *freshCluster
}

func newSite(t *testing.T) *site {
	programs := os.Getenv(programsVar)
	if programs == "" {
		t.Fatalf("set %s to a directory with the programs of Flux and Argo CD (test/cluster/README.md)", programsVar)
	}
	c, err := cluster.Up(t.Context(), cluster.Config{Name: "gitops"})
	must(t, err)
	s := &site{Cluster: c, programs: programs, dir: t.TempDir(), daemons: map[string]chan struct{}{}}
	s.logs = filepath.Join(os.TempDir(), "causeway-gitops-logs", t.Name())
	must(t, os.RemoveAll(s.logs))
	must(t, os.MkdirAll(s.logs, 0o755))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs are in %s; error of collecting them: %v", s.logs, c.CollectLogs(context.Background(), s.logs))
		}
		must(t, c.Down(context.Background()))
	})
	must(t, c.LoadCauseway(t.Context()))
	s.client, err = dynamic.NewForConfig(c.Config())
	must(t, err)
	s.fresh = newFreshCluster(t)

	checkout, err := filepath.Abs(root)
	must(t, err)
	s.sh(t, `%[1]q/deploy/release/manifests dev . && tar xf causeway-deploy_*.tar.gz
		mkdir bin tmp
		ln -s %[1]q/bin/causewayctl bin/kubectl-causeway
		ln -s %[2]q bin/kubectl
		git config --global user.name test && git config --global user.email test@example.com
		git init -q --bare -b main served/fleet.git && git clone -q served/fleet.git`, checkout, apiserver.Program("kubectl"))
	helm, err := exec.Command(checkout+"/deploy/scripts/helm", "--path").Output()
	must(t, err)
	s.sh(t, "ln -s %q bin/helm", strings.TrimSpace(string(helm)))
	s.serveGit(t)
	return s
}

func (s *site) serveGit(t *testing.T) {
	git, err := exec.LookPath("git")
	must(t, err)
	listener, err := s.Listen(gitAddress)
	must(t, err)
	server := &http.Server{Handler: &cgi.Handler{
		Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + s.dir + "/served", "GIT_HTTP_EXPORT_ALL=1"},
	}}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
}

// command prepares a program for the control plane's network namespace, which has no route out of the lab.
func (s *site) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + s.dir + "/bin:/usr/bin:/bin", "HOME=" + s.dir, "KUBECONFIG=" + s.Kubeconfig()}
	return cmd
}

// try runs a script as the operator, and returns its standard output and error.
func (s *site) try(ctx context.Context, format string, args ...any) (string, error) {
	script := fmt.Sprintf(format, args...)
	cmd := s.command(ctx, "bash", "-e", "-o", "pipefail", "-c", script)
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	err := s.StartKubectl(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, &out)
	}
	return strings.TrimSpace(out.String()), err
}

func (s *site) sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := s.try(t.Context(), format, args...)
	must(t, err)
	return out
}

// await repeats a script until its output contains a text.
func (s *site) await(t *testing.T, text, script string) {
	t.Helper()
	poll.Eventually(t, func() string {
		if out, _ := s.try(t.Context(), "%s", script); !strings.Contains(out, text) {
			return fmt.Sprintf("%s: no %q in\n%s", script, text, out)
		}
		return ""
	})
}

// daemon runs a program of the tools until the test ends.
func (s *site) daemon(t *testing.T, name, program string, env []string, args ...string) {
	log, err := os.Create(filepath.Join(s.logs, name+".log"))
	must(t, err)
	defer log.Close()
	cmd := s.command(t.Context(), filepath.Join(s.programs, program), args...)
	cmd.Env = append(append(cmd.Env, env...), "TMPDIR="+s.dir+"/tmp")
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second
	must(t, s.StartKubectl(cmd))
	ended := make(chan struct{})
	s.daemons[name] = ended
	go func() {
		_ = cmd.Wait() // checkNoRestarts reports an early end
		close(ended)
	}()
	t.Cleanup(func() { <-ended })
}

// checkNoRestarts fails if a program of the tools or a container of Causeway has ended.
func (s *site) checkNoRestarts(t *testing.T) {
	t.Helper()
	for name, ended := range s.daemons {
		select {
		case <-ended:
			t.Fatalf("%s has ended", name)
		default:
		}
	}
	counts := s.sh(t, "kubectl -n kube-system get pods -o 'jsonpath={..restartCount}'")
	if strings.Trim(counts, "0 ") != "" {
		t.Fatalf("containers have restarted: %s", s.sh(t, "kubectl -n kube-system get pods"))
	}
}

// follow runs the commands of one section of a page.
func (s *site) follow(t *testing.T, page, heading string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
	must(t, err)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	steps := docspage.Steps(section)
	if len(steps) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	for _, step := range steps {
		if len(step.Output) == 0 {
			s.sh(t, "%s", step.Command)
			continue
		}
		poll.Eventually(t, func() string {
			if out, _ := s.try(t.Context(), "%s", step.Command); !step.Matches(out) {
				return step.Command + " has another output:\n" + out
			}
			return ""
		})
	}
}
