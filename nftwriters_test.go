package causeway_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// nftWriters are the directories below felix that may write nftables transactions. The others use felix/nftables/owned.
var nftWriters = []string{"felix/nftables/", "felix/flowtable/", "felix/handover/"}

// TestNFTWriters checks which packages use nft.Run and nft.Open outside their tests.
func TestNFTWriters(t *testing.T) {
	uses, files := 0, token.NewFileSet()
	err := filepath.WalkDir("felix", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, use := range nftWrites(file) {
			if uses++; !slices.ContainsFunc(nftWriters, func(dir string) bool { return strings.HasPrefix(filepath.ToSlash(path), dir) }) {
				t.Errorf("%s uses nft.%s; declare the table in felix/nftables/owned", files.Position(use.Pos()), use.Name)
			}
		}
		return nil
	})
	if err != nil || uses == 0 {
		t.Fatalf("found %d uses: %v", uses, err)
	}
}

// nftWrites returns a file's references to nft.Run and nft.Open.
func nftWrites(file *ast.File) (out []*ast.Ident) {
	var name string
	for _, imp := range file.Imports {
		if strings.HasSuffix(imp.Path.Value, `/felix/nftables/nft"`) {
			if name = "nft"; imp.Name != nil {
				name = imp.Name.Name
			}
		}
	}
	for node := range ast.Preorder(file) {
		if s, ok := node.(*ast.SelectorExpr); ok && (s.Sel.Name == "Run" || s.Sel.Name == "Open") {
			if pkg, ok := s.X.(*ast.Ident); ok && pkg.Name == name {
				out = append(out, s.Sel)
			}
		}
	}
	return out
}
