package causeway_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// simulatedClocks lists the files whose durations are computed, or measured on the clock of testing/synctest.
var simulatedClocks = []string{"felix/features/egress/choice_test.go"}

// tierPackages have only tests that run in a tier, on an idle machine.
var tierPackages = regexp.MustCompile(`^test/(cluster(/(apiaddress|ipvs|manual|suite|takeover|tunnels|kubernetes/.*))?|vm|containerlab|upgrade)$`)

// timingTest matches the tests that may depend on real timers, and the benchmarks.
var timingTest = regexp.MustCompile(`^TestLong|_Timing$|^Benchmark`)

// parseTests returns the test files of each directory.
func parseTests(t *testing.T, positions *token.FileSet) map[string][]*ast.File {
	t.Helper()
	packages := map[string][]*ast.File{}
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		dir := filepath.Dir(path)
		packages[dir] = append(packages[dir], file)
		return err
	})
	if err != nil || len(packages) < 100 {
		t.Fatalf("read the tests of %d packages: %v", len(packages), err)
	}
	return packages
}

// TestDeterministic fails if a test asserts wall time, or draws from a source without a fixed seed.
func TestDeterministic(t *testing.T) {
	positions := token.NewFileSet()
	for dir, files := range parseTests(t, positions) {
		for _, at := range wallTimeAssertions(files, tierPackages.MatchString(dir)) {
			if position := positions.Position(at); !slices.Contains(simulatedClocks, position.Filename) {
				t.Errorf("%s: the test fails on a busy machine; use simulated time, or a _Timing test with sandbox.Slow", position)
			}
		}
		if tierPackages.MatchString(dir) {
			continue
		}
		for _, file := range files {
			for _, at := range unseededDraws(file) {
				t.Errorf("%s: the result differs in each run; use a generator with sandbox.Seed", positions.Position(at))
			}
		}
	}
}

// TestDeterministicFindings checks which code TestDeterministic reports.
func TestDeterministicFindings(t *testing.T) {
	const scaled = `{ if took := time.Since(began); took > lab.Slow(time.Second) { t.Error(took) } }`
	for source, want := range map[string]int{
		`func TestA() { if d := time.Since(began); d > 150*time.Millisecond { t.Errorf("slow: %s", d) } }`: 1,
		`func TestA() { took := end.Sub(began); if err != nil || took >= limit { t.Fatal(took) } }`:        1,
		`func TestA_Timing() { if time.Since(began) > 20*time.Second { t.Fatal("hangs") } }`:               1,
		`func TestA() { if time.Since(began) > 2*time.Minute { t.Fatal("hangs") } }`:                       0,
		`func TestA() { if took := time.Since(began); took < time.Second { t.Error("too early") } }`:       0,
		`func TestA() { if took := time.Since(began); took > time.Second { t.Log(took) } }`:                0,
		`func TestA() { synctest.Test(t, func() { if time.Since(began) > time.Second { t.Fail() } }) }`:    0,

		`func TestA() ` + scaled:                               1,
		`func TestA_Slow() ` + scaled:                          1,
		`func TestA_Timing() ` + scaled:                        0,
		`func TestLongA() { check() }; func check() ` + scaled: 0,
		`func TestA() { run(all) }; var all = []func(){b.check}; func (b) check()` + scaled: 1,

		`func TestA() { rand.IntN(3); rand.Shuffle(n, swap) }`:              2,
		`func TestA() { rand.New(rand.NewSource(time.Now().UnixNano())) }`:  1,
		`func TestA() { seed := uint64(time.Now().UnixNano()) }`:            1,
		`func TestA() { rand.New(rand.NewPCG(sandbox.Seed(), 0)).IntN(3) }`: 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", `package p; import "math/rand/v2"; `+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(wallTimeAssertions([]*ast.File{file}, false)) + len(unseededDraws(file)); got != want {
			t.Errorf("%s: found %d, want %d", source, got, want)
		}
	}
}

// unseededDraws finds the calls of math/rand's global generator, and the seeds that come from the clock.
func unseededDraws(file *ast.File) (found []token.Pos) {
	mathRand := slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return strings.HasPrefix(i.Path.Value, `"math/rand`) })
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			name, _ := n.Lhs[0].(*ast.Ident)
			if name != nil && strings.Contains(strings.ToLower(name.Name), "seed") && mentions(n, "UnixNano") {
				found = append(found, n.Pos())
			}
		case *ast.CallExpr:
			function, _ := n.Fun.(*ast.SelectorExpr)
			if !mathRand || function == nil || !isSelector(function, "rand", function.Sel.Name) || function.Sel.Name == "New" {
				continue
			}
			if !strings.HasPrefix(function.Sel.Name, "New") || mentions(n, "UnixNano") {
				found = append(found, n.Pos())
			}
		}
	}
	return found
}

// wallTimeAssertions finds the statements of a package that fail a test if something took longer than a limit.
// A limit of minutes is allowed. Code that only timing tests reach may also have a limit with sandbox.Slow.
func wallTimeAssertions(files []*ast.File, onlyTiming bool) (found []token.Pos) {
	deterministic := reachedByDeterministicTests(files)
	for _, file := range files {
		for _, decl := range file.Decls {
			exempt := []string{"Minute"}
			if onlyTiming || !deterministic[decl] {
				exempt = append(exempt, "Slow")
			}
			if !usesSimulatedTime(decl) {
				found = append(found, timeLimits(decl, exempt)...)
			}
		}
	}
	return found
}

// reachedByDeterministicTests follows names from all tests but the timing tests. Methods with one name count as one.
func reachedByDeterministicTests(files []*ast.File) map[ast.Decl]bool {
	declarations := map[string][]ast.Decl{}
	for _, file := range files {
		for _, decl := range file.Decls {
			for _, name := range declaredNames(decl) {
				declarations[name] = append(declarations[name], decl)
			}
		}
	}
	reached := map[ast.Decl]bool{}
	var visit func(name string)
	visit = func(name string) {
		for _, decl := range declarations[name] {
			if reached[decl] {
				continue
			}
			reached[decl] = true
			for n := range ast.Preorder(decl) {
				if used, ok := n.(*ast.Ident); ok {
					visit(used.Name)
				}
			}
		}
	}
	for name := range declarations {
		isTest := strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")
		if isTest && !timingTest.MatchString(name) {
			visit(name)
		}
	}
	return reached
}

// declaredNames returns the name of a function, or the names of variables and constants.
func declaredNames(decl ast.Decl) (names []string) {
	switch decl := decl.(type) {
	case *ast.FuncDecl:
		names = append(names, decl.Name.Name)
	case *ast.GenDecl:
		for _, spec := range decl.Specs {
			if value, ok := spec.(*ast.ValueSpec); ok {
				names = append(names, value.Names[0].Name)
			}
		}
	}
	return names
}

func usesSimulatedTime(decl ast.Decl) bool {
	for n := range ast.Preorder(decl) {
		if isSelector(n, "synctest", "Test", "Wait") {
			return true
		}
	}
	return false
}

// timeLimits finds the if statements that fail a test after a duration whose expression has no exempt name.
func timeLimits(decl ast.Decl, exempt []string) (found []token.Pos) {
	durations := map[string]bool{} // the variables with a measured duration
	for n := range ast.Preorder(decl) {
		if a, ok := n.(*ast.AssignStmt); ok && len(a.Lhs) == 1 && measured(a.Rhs[0], nil) {
			if name, ok := a.Lhs[0].(*ast.Ident); ok {
				durations[name.Name] = true
			}
		}
	}
	for n := range ast.Preorder(decl) {
		s, ok := n.(*ast.IfStmt)
		if ok && tooLong(s.Cond, durations, exempt) && mentions(s.Body, "Error", "Errorf", "Fatal", "Fatalf", "Fail") {
			found = append(found, s.Pos())
		}
	}
	return found
}

// tooLong reports whether a condition holds when something took longer than a limit.
func tooLong(cond ast.Expr, durations map[string]bool, exempt []string) (found bool) {
	ast.Inspect(cond, func(n ast.Node) bool {
		if c, ok := n.(*ast.BinaryExpr); ok && (c.Op == token.GTR || c.Op == token.GEQ) {
			found = found || measured(c.X, durations) && !mentions(c.Y, exempt...)
		}
		return true
	})
	return found
}

// measured reports whether an expression is a measured duration.
func measured(e ast.Expr, durations map[string]bool) bool {
	if name, ok := e.(*ast.Ident); ok {
		return durations[name.Name]
	}
	call, ok := e.(*ast.CallExpr)
	return ok && mentions(call.Fun, "Since", "Sub")
}

// mentions reports whether n has a selector with one of the names.
func mentions(n ast.Node, names ...string) (found bool) {
	ast.Inspect(n, func(n ast.Node) bool {
		s, ok := n.(*ast.SelectorExpr)
		found = found || ok && slices.Contains(names, s.Sel.Name)
		return true
	})
	return found
}
