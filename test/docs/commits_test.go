package docs_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// foreignLink is a link to another site. Its text and its URL may name commits of other repositories.
	foreignLink = regexp.MustCompile(`\[[^\]]*\]\(\w+://[^)]*\)|\w+://\S+`)
	code        = regexp.MustCompile("(?ms)^```.*?^```|^    [^\n]*|`[^`\n]*`")
	// commitName is a commit's hash, or the output of git-describe(1).
	commitName = regexp.MustCompile(`^(?:v\S+-\d+-g)?([0-9a-f]{7,12}|[0-9a-f]{40})(?:-dirty)?$`)
	// announced is the word after "commit" or "release".
	announced = regexp.MustCompile(`(?i)\b(?:commit|release)s?\s+(\S+)`)
)

// citedCommits returns the hashes of the commits that a Markdown page cites, sorted. A hash counts after the word "commit"
// or "release", and in a table's column "commit". Elsewhere it counts only outside code, and if it has a digit and a letter.
func citedCommits(page string) (hashes []string) {
	add := func(word string, certain bool) {
		m := commitName.FindStringSubmatch(strings.Trim(word, "`*\"'()[],.:;"))
		if m != nil && (certain || strings.ContainsAny(m[1], "abcdef") && strings.ContainsAny(m[1], "0123456789") && m[1] != "ed25519") {
			hashes = append(hashes, m[1])
		}
	}
	page = foreignLink.ReplaceAllString(page, "link")
	for _, m := range announced.FindAllStringSubmatch(page, -1) {
		add(m[1], true)
	}
	column := -1
	for line := range strings.Lines(page) {
		cells := strings.Split(line, "|")
		switch {
		case !strings.HasPrefix(line, "|"):
			column = -1
		case column < 0:
			column = slices.Index(cells, " commit ")
		case column < len(cells):
			add(strings.TrimSpace(cells[column]), true)
		}
	}
	for _, word := range strings.Fields(code.ReplaceAllString(page, " ")) {
		add(word, false)
	}
	slices.Sort(hashes)
	return slices.Compact(hashes)
}

func git(dir string, args ...string) (string, error) {
	out, err := exec.Command("git", append([]string{"-C", dir}, args...)...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// checkHistory returns an error unless dir is in a git checkout with its whole history.
func checkHistory(dir string) error {
	switch out, err := git(dir, "rev-parse", "--is-shallow-repository"); {
	case err != nil:
		return fmt.Errorf("cannot read the git history; run this test in a clone of the repository: %w: %s", err, out)
	case out != "false":
		return errors.New("the clone is shallow; run `git fetch --unshallow`, or set `fetch-depth: 0` for actions/checkout")
	}
	return nil
}

// checkAncestor returns an error unless hash is a commit in the history of HEAD.
func checkAncestor(dir, hash string) error {
	if _, err := git(dir, "rev-parse", "--verify", "--quiet", hash+"^{commit}"); err != nil {
		return fmt.Errorf("commit %s is not in the repository", hash)
	}
	if _, err := git(dir, "merge-base", "--is-ancestor", hash, "HEAD"); err != nil {
		return fmt.Errorf("commit %s is not an ancestor of HEAD", hash)
	}
	return nil
}

// TestCitedCommits_Slow checks that a reader can check out each commit that a Markdown file of the repository cites.
func TestCitedCommits_Slow(t *testing.T) {
	if err := checkHistory("."); err != nil {
		t.Fatal(err)
	}
	for _, page := range sourceFiles(t, ".md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, hash := range citedCommits(string(text)) {
			if err := checkAncestor(".", hash); err != nil {
				t.Errorf("%s: %v. Cite a commit of this branch; put other hex strings in backticks, and other projects' commits in a link", page, err)
			}
		}
	}
}

func TestCommitSyntax(t *testing.T) {
	full := strings.Repeat("a1", 20)
	for _, c := range []struct{ page, want string }{
		{"## 0035af7\n\nUpgrades from 3af8cfb, or (" + full + ").", "0035af7 3af8cfb " + full},
		{"On commit\n6784940, release `abcdefa` and commit v1.2.0-3-g1ab8da0-dirty:", "1ab8da0 6784940 abcdefa"},
		{"| specs | commit |\n|---|---|\n| 1000000 | 3977300 |\n\n| a | b |\n| 1 | 2000000 |", "3977300"},
		{"AS 4294967294, mark 0xffc00000, cali551b05c3e54, fd30:0:0:1::1, #ff00aa00, defaced, ed25519", ""},
		{"123e4567-e89b-12d3-a456-426614174000, objects-3af8cfb.txt, " + strings.Repeat("a1", 32), ""},
		{"`container 3f2a9c1b7d4e`\n\n    pod 3f2a9c1b7d4e\n\n```\nid 3f2a9c1b7d4e\n```\n", ""},
		{"Linux [commit c427bfec18f2](https://git.kernel.org/linus/c427bfec18f2)", ""},
	} {
		if got := strings.Join(citedCommits(c.page), " "); got != c.want {
			t.Errorf("%q cites %q, want %q", c.page, got, c.want)
		}
	}
}

func TestCommitChecks(t *testing.T) {
	origin, shallow := t.TempDir(), filepath.Join(t.TempDir(), "clone")
	run := func(args ...string) string {
		t.Helper()
		out, err := git(origin, append([]string{"-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "commit.gpgSign=false"}, args...)...)
		if err != nil {
			t.Fatalf("git %v: %v: %s", args, err, out)
		}
		return out
	}
	run("init")
	run("commit", "--allow-empty", "-m", "first")
	run("commit", "--allow-empty", "-m", "second")
	run("clone", "--depth=1", "file://"+origin, shallow)
	for _, c := range []struct {
		err  error
		want string
	}{
		{checkHistory(origin), "<nil>"},
		{checkHistory(shallow), "git fetch --unshallow"},
		{checkAncestor(origin, run("rev-parse", "--short", "HEAD^")), "<nil>"},
		{checkAncestor(origin, run("commit-tree", "-m", "unmerged", "HEAD^{tree}")), "not an ancestor"},
		{checkAncestor(origin, run("rev-parse", "HEAD^{tree}")), "not in the repository"},
		{checkAncestor(origin, strings.Repeat("a1", 20)), "not in the repository"},
	} {
		if !strings.Contains(fmt.Sprint(c.err), c.want) {
			t.Errorf("got the error %v, want %q", c.err, c.want)
		}
	}
}
