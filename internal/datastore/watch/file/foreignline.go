package file

import (
	"regexp"
	"strings"
	"sync"
)

// foreignLines match lines that come from something other than a manifest. Each message names the origin and the
// remedy.
var foreignLines = []struct {
	pattern func() *regexp.Regexp
	message string
}{
	// Templates, encrypted files and other sources of manifests.
	{lazily(`^\s*(- )?([\w./-]+: *)?["']?\{\{`), "belongs to a template; render it, for example with `helm template`, and save the output"},
	{lazily(`^\$ANSIBLE_VAULT;`), "begins text encrypted by ansible-vault; decrypt it"},
	{lazily(`^sops: *$`), "shows that sops has encrypted this; decrypt it"},
	{lazily(`^-----BEGIN PGP MESSAGE`), "begins text encrypted by PGP; decrypt it"},
	{lazily(`^(<<<<<<<|>>>>>>>) `), "is a merge conflict marker; resolve the conflict"},
	{lazily(`^(diff --git |@@ -\d|\+\+\+ )`), "belongs to a patch; apply it, and save the resulting file"},
	{lazily(`^(resources|patches|bases|configMapGenerator): *$`), "belongs to a kustomization; save the output of `kubectl kustomize`"},
	{lazily(`^(resource|data|variable|locals|module|provider)( "[^"]*")* *\{`), "is Terraform code; save the output of yamlencode for the manifest"},
	// Output of other commands.
	{lazily(`^(NAMESPACE +)?NAME( {2,}[A-Z]|$)`), "is a table header; save the output of the same command with -o yaml"},
	{lazily(`^API Version: `), "is output of `kubectl describe`; save the output of `kubectl get -o yaml`"},
	{lazily(`^(Error from server|error:|Error:|Unable to connect)`), "is the error of a command, and not its output"},
	{lazily(`^(LAST DEPLOYED|NOTES|MANIFEST|HOOKS):`), "is output of `helm install` or `helm status`; save the output of `helm template`"},
	{lazily(`^\s*"?type"?: *"?(ADDED|MODIFIED|DELETED)"?,?\s*$|^\{"type": *"(ADDED|MODIFIED|DELETED)"`), "is an event of a watch; save the output of `kubectl get -o yaml` without --watch"},
	{lazily(`^[\w.-]+/[\w.-]+ (created|configured|unchanged|deleted|serverside-applied)$`), "is output of `kubectl apply`, not a manifest"},
	{lazily(`^\s*\{?\s*"(format_version|terraform_version)":`), "is output of `terraform show -json`; extract the manifest from it"},
	{lazily(`^map\[`), "is an object as Go prints it; save the output of `kubectl get -o yaml`"},
	// Artifacts of copying a manifest.
	{lazily(`<<-?~? *['"]?[A-Z]+['"]?( *\|.*)?\s*$|^EO[FT]\s*$`), "belongs to a shell's here-document; remove it"},
	{lazily(`^[$%] \w`), "is a command; remove it"},
	{lazily(`^\s*\d+[\s:|]+(apiVersion|kind|metadata):`), "begins with a line number; remove the line numbers"},
	{lazily(`^> ?(apiVersion|kind|metadata):`), "is quoted, as in a mail; remove the > of each line"},
	{lazily(`^"apiVersion: .*\\n`), "is a quoted string with \\n for line breaks; unquote it, as `jq -r` does"},
	{lazily(`^"(apiVersion|kind): [^"]*"\s*$`), "is in quotes as a whole, as a spreadsheet saves it; remove them"},
	{lazily(`^(apiVersion|kind|metadata):.*[^,;](,+|;+|\t\t+)\s*$`), "ends with the separators of a spreadsheet; remove them"},
	{lazily(`^"?apiVersion"?[,;\t]`), "is the header row of a spreadsheet; a manifest is YAML or JSON"},
	{lazily(`^\s*[\w-]+: *""[^"\s]`), "has doubled quotes, as a spreadsheet saves them; write one"},
	{lazily(`^(apiVersion|kind|metadata|spec):[!-~]`), "has no space after the colon"},
	{lazily(`^(apiVersion|kind) *=`), "has = where YAML has a colon"},
	{lazily(`(?i)^(<!doctype|<html|<\?xml)`), "is part of a web page; save only the manifest"},
	{lazily(`^\{\\rtf`), "is rich text (RTF); save it as plain text"},
	{lazily(`^(ApiVersion|APIVersion|apiversion|Kind|KIND|Metadata|Spec):`), "begins with a name in the wrong case; they are apiVersion, kind, metadata and spec"},
	{lazily(`^(YXBpVmVyc2lvbj|a2luZDog|LS0tC)`), "is in base64; decode it"},
}

// foreignLine returns the message of the first entry of foreignLines that matches line, or "".
func foreignLine(line string) string {
	line = strings.TrimSuffix(line, "\n")
	for _, f := range foreignLines {
		if f.pattern().MatchString(line) {
			return f.message
		}
	}
	return ""
}

// lazily compiles a pattern at its first use. Only invalid manifests need these patterns.
func lazily(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
