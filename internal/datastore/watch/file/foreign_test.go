package file

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// eachLine adds a prefix and a suffix to each line of s.
func eachLine(before, s, after string) string {
	var b strings.Builder
	for l := range strings.Lines(s) {
		b.WriteString(before + strings.TrimSuffix(l, "\n") + after + "\n")
	}
	return b.String()
}

// read returns the result of Check for a file with this name and content.
func read(t *testing.T, name, content string) (Result, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return Check([]string{file}, watch.Options{Node: "n1", Policy: true})
}

// TestReadWhole checks that two pools are read from every supported file layout.
func TestReadWhole(t *testing.T) {
	a, b := poolManifest("a", "10.1.0.0/16"), poolManifest("b", "10.2.0.0/16")
	object := func(name, cidr string) string {
		return `{"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "` + name + `"}, "spec": {"cidr": "` + cidr + `"}}`
	}
	ja, jb := object("a", "10.1.0.0/16"), object("b", "10.2.0.0/16")
	for name, content := range map[string]string{
		"copied from a page":             eachLine("    ", a+"---\n"+b, ""),
		"copied from a page, with gaps":  "\n" + strings.ReplaceAll(eachLine("    ", a+"---\n"+b, ""), "    ---", "\n    ---\n"),
		"copied from a program":          eachLine("\t", a+"---\n"+b, ""),
		"put together by Windows' copy":  "\ufeff" + a + "\ufeff---\n" + b,
		"put together, marks first":      "\ufeff---\n" + a + "\ufeff---\n" + b,
		"jq --seq":                       "\x1e" + ja + "\n\x1e" + jb + "\n",
		"jq -s of lists":                 `[{"apiVersion": "v1", "kind": "List", "items": [` + ja + `]}, {"apiVersion": "v1", "kind": "List", "items": [` + jb + `]}]`,
		"jq -c":                          ja + "\n" + jb + "\n",
		"JSON with commas at the end":    strings.ReplaceAll(ja, "}", ",}") + "\n---\n" + strings.ReplaceAll(jb, "}", ",}"),
		"Python's dict":                  strings.ReplaceAll(ja+"\n---\n"+jb, `"`, "'"),
		"helm template":                  "---\n# Source: net/templates/none.yaml\n---\n# Source: net/templates/a.yaml\n" + a + "---\n# Source: net/templates/b.yaml\n\n" + b,
		"yamlencode of Terraform":        strings.NewReplacer("apiVersion:", `"apiVersion":`, "kind:", `"kind":`, "cidr:", `"cidr":`).Replace(a + "---\n" + b),
		"kubectl create --dry-run":       a + "status: {}\n---\n" + b + "status: null\n",
		"spaces at the ends of lines":    eachLine("", a+"---\n"+b, "   "),
		"one indented, the other not":    eachLine("  ", a, "") + "---\n" + b,
		"a spreadsheet's TRUE":           a + "  natOutgoing: TRUE\n---\n" + b + "  disabled: FALSE\n",
		"marks of an editor":             "# vim: set ft=yaml:\n" + a + "---\n" + b + "# vim: ts=2\n",
		"a wide space before everything": "\u3000" + a + "---\n" + b,
	} {
		got, err := read(t, "x.yaml", content)
		if err != nil || len(got.Problems) > 0 || len(got.Accepted) != 2 {
			t.Errorf("%s: %v, %v, %v\n%s", name, got.Accepted, got.Problems, err, content)
		}
	}
}

// foreignForm is a text that is not a manifest, and the expected message.
type foreignForm struct{ in, want string }

func foreignForms(t *testing.T) []foreignForm {
	a := poolManifest("a", "10.1.0.0/16")
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(a)); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	quoted, err := json.Marshal(a)
	if err != nil {
		t.Fatal(err)
	}
	return []foreignForm{
		{packed.String(), "compressed by gzip"},
		{"PK\x03\x04 and more", "a ZIP archive"},
		{"%PDF-1.7\n", "a PDF document"},
		{"{\\rtf1\\ansi\\f0 apiVersion: v3\\\n}", "line 1 is rich text (RTF)"},
		{"<!DOCTYPE html>\n<pre>\n" + a, "line 1 is part of a web page"},
		{base64.StdEncoding.EncodeToString([]byte(a)), "line 1 is in base64"},
		{string(quoted), "line 1 is a quoted string"},
		{"$ANSIBLE_VAULT;1.1;AES256\n3336\n", "line 1 begins text encrypted by ansible-vault"},
		{"apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {tor: \"ENC[AES256_GCM,data:a]\"}\nsops:\n  kms: []\n", "line 5 shows that sops has encrypted this"},
		{strings.Replace(a, "10.1.0.0/16", "{{ .Values.cidr }}", 1), "line 6 belongs to a template"},
		{"{{- range .Values.pools }}\n" + a + "{{- end }}\n", "line 1 belongs to a template"},
		{strings.Replace(a, "  cidr", "<<<<<<< HEAD\n  cidr", 1) + "=======\n>>>>>>> other\n", "line 6 is a merge conflict marker"},
		{"diff --git a/x b/x\n--- a/x\n+++ b/x\n@@ -0,0 +1,6 @@\n" + eachLine("+", a, ""), "line 1 belongs to a patch"},
		{"resources:\n- a.yaml\n", "line 1 belongs to a kustomization"},
		{"resource \"kubernetes_manifest\" \"a\" {\n  manifest = {}\n}\n", "line 1 is Terraform code"},
		{"NAME                  CREATED AT\ndefault-ipv4-ippool   2025-03-01T09:12:11Z\n", "line 1 is a table header"},
		{"Name:         a\nAPI Version:  projectcalico.org/v3\nKind:         IPPool\n", "line 2 is output of `kubectl describe`"},
		{"Error from server (NotFound): ippools.projectcalico.org \"a\" not found\n", "line 1 is the error of a command"},
		{"NAME: net\nLAST DEPLOYED: Mon Dec  1 10:00:00 2025\nMANIFEST:\n---\n" + a, "line 2 is output of `helm install`"},
		{`{"type": "ADDED", "object": {"apiVersion": "projectcalico.org/v3", "kind": "IPPool"}}`, "line 1 is an event of a watch"},
		{"map[apiVersion:projectcalico.org/v3 kind:IPPool]\n", "line 1 is an object as Go prints it"},
		{"cat <<EOF | kubectl apply -f -\n" + a + "EOF\n", "line 1 belongs to a shell's here-document"},
		{"$ kubectl get ippool a -o yaml\n" + a, "line 1 is a command"},
		{"     1\tapiVersion: projectcalico.org/v3\n     2\tkind: IPPool\n", "line 1 begins with a line number"},
		{eachLine("> ", a, ""), "line 1 is quoted, as in a mail"},
		{eachLine(`"`, a, `"`), "line 1 is in quotes as a whole"},
		{eachLine("", a, ",,,"), "line 1 ends with the separators of a spreadsheet"},
		{eachLine("", a, ";;"), "line 1 ends with the separators of a spreadsheet"},
		{"apiVersion,kind,name,cidr\nprojectcalico.org/v3,IPPool,a,10.1.0.0/16\n", "line 1 is the header row of a spreadsheet"},
		{strings.Replace(a, "10.1.0.0/16", `""10.1.0.0/16""`, 1), "line 6 has doubled quotes"},
		{strings.Replace(a, "kind: ", "kind:", 1), "line 2 has no space after the colon"},
		{"ippool.projectcalico.org/a created\n", "line 1 is output of `kubectl apply`"},
		{`{"format_version": "1.0", "values": {}}`, "line 1 is output of `terraform show -json`"},
		{string(encode16("\ufeff"+a, binary.LittleEndian)) + "---\n" + a + "# even\n", "it is UTF-16, and a text in UTF-8 was appended"},
		{"# " + a + string(encode16(a, binary.LittleEndian)), "a text in UTF-16 was appended"},
		{"apiVersion = \"projectcalico.org/v3\"\nkind = \"IPPool\"\n", "line 1 has = where YAML has a colon"},
		{strings.Replace(a, "apiVersion", "ApiVersion", 1), "line 1 begins with a name in the wrong case"},
		{strings.Replace(a, "name: a", "name: 0755", 1), ".metadata.name: is not a string; write it in quotes"},
		{strings.Replace(a, "name: a", "name: no", 1), ".metadata.name: is not a string; write it in quotes"},
	}
}

// TestForeignForms checks that such texts are rejected with a line number and a remedy.
func TestForeignForms(t *testing.T) {
	for _, tc := range foreignForms(t) {
		got, err := read(t, "x.yaml", tc.in)
		if err != nil {
			t.Fatal(err)
		}
		var said []string
		for _, p := range got.Problems {
			said = append(said, p.String())
		}
		if all := strings.Join(said, "\n"); !strings.Contains(all, tc.want) || !strings.Contains(all, "x.yaml") || len(got.Accepted) > 0 && !strings.Contains(tc.in, "MANIFEST") {
			t.Errorf("%s\ngives\n%s\nwant\n%s", tc.in, all, tc.want)
		}
	}
}

// TestPackedNames checks that a compressed or encrypted manifest is reported, unlike a backup copy.
func TestPackedNames(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "a.yaml", poolManifest("a", "10.1.0.0/16"))
	for _, name := range []string{"b.yaml.gz", "c.JSON.zip", "d.yml.gpg", "notes.gz"} {
		write(t, dir, name, "\x1f\x8b")
	}
	got, err := Check([]string{dir}, watch.Options{Node: "n1"})
	if err != nil || len(got.Problems) != 3 || !strings.Contains(got.Problems[0].Message, "compressed or encrypted") {
		t.Errorf("%v, %v", got, err)
	}
}
