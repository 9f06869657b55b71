package causeway_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// sandboxExempt lists the files and directories that TestSandboxIsUsed skips.
var sandboxExempt = []string{
	"test/sandbox",
	"test/cluster/kubernetes",            // separate modules, which cannot import test/sandbox
	"test/cluster/suite/clients_test.go", // models a client's retries, whose limit must not grow on a slow machine
}

// TestSandboxIsUsed fails if a test has its own polling loop, or its own code to create or enter a network namespace.
func TestSandboxIsUsed(t *testing.T) {
	files := 0
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		forTests := strings.HasSuffix(path, "_test.go") ||
			strings.HasSuffix(path, ".go") && (under(path, "felix/felixtest") || under(path, "ipam/ipamtest"))
		if err != nil || !forTests || slices.ContainsFunc(sandboxExempt, func(e string) bool { return under(path, e) }) {
			return err
		}
		files++
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if isPollingLoop(n) {
				t.Errorf("%s: polling loop; use Eventually, Until or Wait of test/sandbox", set.Position(n.Pos()))
			}
			if entersNamespace(n) {
				t.Errorf("%s: namespace set-up; use Main, Unshare, Do or Isolate of test/sandbox", set.Position(n.Pos()))
			}
			return true
		})
		return nil
	})
	if err != nil || files < 100 {
		t.Errorf("read %d test files: %v", files, err)
	}
}

// TestSandboxFindings checks which code TestSandboxIsUsed reports.
func TestSandboxFindings(t *testing.T) {
	for body, want := range map[string]int{
		`for end := time.Now().Add(d); !ok(); time.Sleep(ms) { if time.Now().After(end) { t.Fatal() } }`: 1,
		`for { if ok() { break } else if time.Since(began) > d { t.Fatal() } }`:                          1,
		`for time.Now().Before(end) { check(); <-time.After(ms) }`:                                       1,
		`for !ok() { time.Sleep(ms) }`:                                                                   1,
		`for { if ok() { return }; time.Sleep(ms) }`:                                                     1,
		`for range 100 { if ok() { break }; time.Sleep(ms) }`:                                            1,
		`for time.Now().Before(end) { send() }`:                                                          0,
		`for ctx.Err() == nil { send(); time.Sleep(ms) }`:                                                0,
		`for !ok() { select { case <-changed: case <-timeout: t.Fatal() } }`:                             0,
		`for !done { select { case <-events: case <-time.After(d): done = true } }`:                      0,
		`for { if err := send(); err != nil { return }; time.Sleep(ms) }`:                                0,
		`cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}`:                       1,
		`unix.Setns(fd, unix.CLONE_NEWNET); netns.Set(ns); netns.New()`:                                  3,
		`exec.Command("unshare", "-n", os.Args[0])`:                                                      1,
		`exec.Command("unshare", "--mount", "sh"); netns.GetFromName(name)`:                              0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p\nfunc f() {"+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		got := 0
		for n := range ast.Preorder(file) {
			if isPollingLoop(n) || entersNamespace(n) {
				got++
			}
		}
		if got != want {
			t.Errorf("%s: found %d, want %d", body, got, want)
		}
	}
}

// isPollingLoop reports whether n is a loop that waits for a condition. Loops that generate load or receive from a
// channel do not count.
func isPollingLoop(n ast.Node) bool {
	switch loop := n.(type) {
	case *ast.RangeStmt:
		_, counted := loop.X.(*ast.BasicLit)
		return counted && sleepsUntilExit(loop.Body)
	case *ast.ForStmt:
		if loop.Cond == nil && sleepsUntilExit(loop.Body) {
			return true
		}
		if loop.Cond != nil && sleeps(loop) {
			receives := inLoop(loop, func(n ast.Node) bool { _, ok := n.(*ast.SelectStmt); return ok })
			if readsClock(loop.Cond) || len(loop.Body.List) <= 1 && !receives && !mentions(loop.Cond, "Err") {
				return true
			}
		}
		return inLoop(loop, func(n ast.Node) bool {
			s, ok := n.(*ast.IfStmt)
			return ok && readsClock(s.Cond) && exits(s.Body)
		})
	}
	return false
}

// sleepsUntilExit reports whether a loop's body is only an if statement that leaves the loop, and a sleep.
func sleepsUntilExit(body *ast.BlockStmt) bool {
	if len(body.List) != 2 {
		return false
	}
	s, ok := body.List[0].(*ast.IfStmt)
	if !ok {
		return false
	}
	if c, ok := s.Cond.(*ast.BinaryExpr); ok && c.Op == token.NEQ && types.ExprString(c.X) == "err" {
		return false // repeats an action until it fails
	}
	return exits(s.Body) && sleeps(body.List[1])
}

func sleeps(n ast.Node) bool {
	return inLoop(n, func(n ast.Node) bool { return isSelector(n, "time", "Sleep", "After") })
}

func readsClock(n ast.Node) bool {
	return inLoop(n, func(n ast.Node) bool { return isSelector(n, "time", "Now", "Since", "Until") })
}

// exits reports whether a block has a break, a return or a call of Fatal.
func exits(block *ast.BlockStmt) bool {
	return mentions(block, "Fatal", "Fatalf") || inLoop(block, func(n ast.Node) bool {
		branch, ok := n.(*ast.BranchStmt)
		_, returns := n.(*ast.ReturnStmt)
		return returns || ok && branch.Tok == token.BREAK
	})
}

// inLoop reports whether a node below root matches. It skips nested loops and function literals.
func inLoop(root ast.Node, match func(ast.Node) bool) (found bool) {
	ast.Inspect(root, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.ForStmt, *ast.RangeStmt, *ast.FuncLit:
			return n == root
		}
		found = found || match(n)
		return true
	})
	return found
}

// entersNamespace reports whether n creates or enters a network namespace, for a thread or a child process.
func entersNamespace(n ast.Node) bool {
	if call, ok := n.(*ast.CallExpr); ok {
		has := func(literals ...string) bool {
			return slices.ContainsFunc(call.Args, func(arg ast.Expr) bool {
				lit, ok := arg.(*ast.BasicLit)
				return ok && slices.Contains(literals, lit.Value)
			})
		}
		return has(`"unshare"`) && has(`"-n"`, `"--net"`)
	}
	return isSelector(n, "unix", "CLONE_NEWNET") || isSelector(n, "syscall", "CLONE_NEWNET") ||
		isSelector(n, "netns", "New", "NewNamed", "Set")
}

// isSelector reports whether n is pkg.name for one of the names.
func isSelector(n ast.Node, pkg string, names ...string) bool {
	s, ok := n.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	x, ok := s.X.(*ast.Ident)
	return ok && x.Name == pkg && slices.Contains(names, s.Sel.Name)
}
