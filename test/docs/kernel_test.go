package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The kinds in the table "Rules" of kernel.md.
const (
	kindMatch      = "iptables match"
	kindTarget     = "iptables target"
	kindSet        = "ipset type"
	kindExpression = "nftables expression"
)

// extension is a part of the kernel that a rule uses. An empty name stands for one that the source computes.
type extension struct{ kind, name string }

var extensionRow = regexp.MustCompile(`(?m)^\| (iptables match|iptables target|ipset type|nftables expression) \| ([^|]*) \|`)

// TestKernelExtensions compares kernel.md with the matches, targets, set types and expressions in the product's source.
// It reads the source, because no test makes the agent write all its rules.
func TestKernelExtensions(t *testing.T) {
	listed := map[extension]bool{}
	for _, row := range extensionRow.FindAllStringSubmatch(readText(t, "reference/kernel.md"), -1) {
		for name := range strings.FieldsSeq(row[2]) {
			listed[extension{row[1], strings.Trim(name, "`,")}] = true
		}
	}
	unused := maps.Clone(listed)
	files := token.NewFileSet()
	for _, name := range sourceFiles(t, ".go") {
		if isTestCode(name) {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		findExtensions(file, func(at ast.Node, e extension) {
			delete(unused, e)
			if e.name == "" {
				t.Errorf("%s: the name of the %s must be a string literal, so that this test finds it", files.Position(at.Pos()), e.kind)
			} else if !listed[e] {
				t.Errorf("%s: reference/kernel.md lacks the %s %q; check that its distributions have the module, and list it",
					files.Position(at.Pos()), e.kind, e.name)
			}
		})
	}
	for e := range unused {
		t.Errorf("reference/kernel.md lists the %s %q, which no rule uses", e.kind, e.name)
	}
}

// TestFindExtensions checks each way to write an extension.
func TestFindExtensions(t *testing.T) {
	for source, want := range map[string]extension{
		`[]string{"-p", "udp", "-m", "u32", "--u32", x}`: {kindMatch, "u32"},
		`append(m, "--match", "string")`:                 {kindMatch, "string"},
		`append(m, "-m", name)`:                          {kindMatch, ""},
		`append(m, "-m")`:                                {kindMatch, ""},
		`[]string{"-p", "sctp", "--dport", x}`:           {kindMatch, "sctp"},
		`strings.Fields("-m ttl --ttl-eq 1")`:            {kindMatch, "ttl"},
		`fmt.Sprintf("-A x -m %s", name)`:                {kindMatch, ""},
		`e.Text(unix.NFTA_MATCH_NAME, "owner")`:          {kindMatch, "owner"},
		`iptables.Target("TCPMSS", x)`:                   {kindTarget, "TCPMSS"},
		`Target(name)`:                                   {kindTarget, ""},
		`Jump("REJECT")`:                                 {kindTarget, "REJECT"},
		`Action{"-j", "TEE"}`:                            {kindTarget, "TEE"},
		`"-A x -j TRACE"`:                                {kindTarget, "TRACE"},
		`Type("bitmap:port")`:                            {kindSet, "bitmap:port"},
		`r.expr("numgen", none)`:                         {kindExpression, "numgen"},
		`r.expr(x, none)`:                                {kindExpression, ""},
		`putExpr(e, "quota", none)`:                      {kindExpression, "quota"},
		`field{typ: t, expr: "socket"}`:                  {kindExpression, "socket"},
		`field{t, "rt", 0}`:                              {kindExpression, "rt"},
		`e.Text(unix.NFTA_EXPR_NAME, "osf")`:             {kindExpression, "osf"},
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package nft; var _ = "+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		var got []extension
		findExtensions(file, func(_ ast.Node, e extension) { got = append(got, e) })
		if !slices.Equal(got, []extension{want}) {
			t.Errorf("%s: found %v, want %v", source, got, want)
		}
	}
}

func isTestCode(file string) bool {
	isHelper := func(dir string) bool { return strings.HasSuffix(dir, "test") || dir == "testdata" }
	return strings.HasSuffix(file, "_test.go") || slices.ContainsFunc(strings.Split(path.Dir(file), "/"), isHelper)
}

var (
	matchInText  = regexp.MustCompile(`(?:^|\s)(?:-m|--match) (\w*)`)
	targetInText = regexp.MustCompile(`(?:^|\s)(?:-j|--jump) ([A-Z]\w*)`)
	targetName   = regexp.MustCompile(`^[A-Z]\w*$`)
	setType      = regexp.MustCompile(`^(?:hash|bitmap|list):[a-z,]+$`)

	verdicts = []string{"ACCEPT", "DROP", "RETURN"} // they need no module
	// forwarders pass on the name that their callers give.
	forwarders = []string{"nft.expr", "nft.putExpr", "iptables.Target"}
)

// findExtensions calls found for each extension that a file can put into a rule.
func findExtensions(file *ast.File, found func(ast.Node, extension)) {
	ast.Inspect(file, func(node ast.Node) bool {
		add := func(kind, name string) {
			if !slices.Contains(verdicts, name) {
				found(node, extension{kind, name})
			}
		}
		switch n := node.(type) {
		case *ast.FuncDecl:
			return !slices.Contains(forwarders, file.Name.Name+"."+n.Name.Name)
		case *ast.BasicLit:
			findInText(stringValue(n), add)
		case *ast.CallExpr:
			findInList(n.Args, add)
			findInCall(n, add)
		case *ast.CompositeLit:
			findInList(n.Elts, add)
			if file.Name.Name == "nft" && lastName(n.Type) == "field" && len(n.Elts) > 1 && stringValue(n.Elts[1]) != "" {
				add(kindExpression, stringValue(n.Elts[1]))
			}
		case *ast.KeyValueExpr:
			if file.Name.Name == "nft" && lastName(n.Key) == "expr" {
				add(kindExpression, stringValue(n.Value))
			}
		}
		return true
	})
}

func findInText(text string, add func(kind, name string)) {
	for _, m := range matchInText.FindAllStringSubmatch(text, -1) {
		add(kindMatch, m[1])
	}
	for _, m := range targetInText.FindAllStringSubmatch(text, -1) {
		add(kindTarget, m[1])
	}
	if setType.MatchString(text) {
		add(kindSet, text)
	}
}

// findInList reads the arguments of iptables, and netlink attributes with their values.
func findInList(list []ast.Expr, add func(kind, name string)) {
	text := func(i int) string {
		if i >= len(list) {
			return ""
		}
		return stringValue(list[i])
	}
	attributes := map[string]string{"NFTA_EXPR_NAME": kindExpression, "NFTA_MATCH_NAME": kindMatch, "NFTA_TARGET_NAME": kindTarget}
	for i, e := range list {
		if strings.HasPrefix(text(i+1), "-") { // a parser's list of options
			continue
		}
		switch text(i) {
		case "-m", "--match":
			add(kindMatch, text(i+1))
		case "-j", "--jump":
			if targetName.MatchString(text(i + 1)) { // otherwise a chain
				add(kindTarget, text(i+1))
			}
		case "-p":
			if strings.HasPrefix(text(i+2), "--") { // iptables then loads the protocol's match
				add(kindMatch, text(i+1))
			}
		}
		if kind := attributes[lastName(e)]; kind != "" && i+1 < len(list) {
			add(kind, text(i+1))
		}
	}
}

func findInCall(call *ast.CallExpr, add func(kind, name string)) {
	if len(call.Args) == 0 {
		return
	}
	first := call.Args[0]
	switch lastName(call.Fun) {
	case "Target":
		if q := qualifier(call.Fun); q == "" || q == "iptables" {
			add(kindTarget, stringValue(first))
		}
	case "Jump":
		if targetName.MatchString(stringValue(first)) {
			add(kindTarget, stringValue(first))
		}
	case "expr":
		if len(call.Args) == 2 && lastName(first) != "expr" { // a field's expression is found at its definition
			add(kindExpression, stringValue(first))
		}
	case "putExpr":
		add(kindExpression, stringValue(call.Args[1]))
	}
}

// stringValue returns the value of a string literal, or "".
func stringValue(e ast.Expr) string {
	l, ok := e.(*ast.BasicLit)
	if !ok {
		return ""
	}
	text, _ := strconv.Unquote(l.Value)
	return text
}

// lastName returns b for the expressions a.b and b.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// qualifier returns a for the expression a.b.
func qualifier(e ast.Expr) string {
	if s, ok := e.(*ast.SelectorExpr); ok {
		return lastName(s.X)
	}
	return ""
}
