package bundle

import "regexp"

// removed replaces a secret.
const removed = "(removed)"

// secrets are the patterns to redact. The agent's status and log contain no secrets (I7). However, bundles are shared
// with third parties and include text from other software, such as rule comments.
var secrets = []struct {
	text *regexp.Regexp
	by   string
}{
	{regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(-----END [A-Z ]*PRIVATE KEY-----|$)`), removed},
	{regexp.MustCompile(`(?i)\b(bearer|basic)\s+[a-z0-9._~+/=-]{8,}`), "$1 " + removed},
	{regexp.MustCompile(`\beyJ[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+\.[A-Za-z0-9_-]*`), removed}, // a JSON Web Token
	{regexp.MustCompile(`(?i)((?:password|passwd|passphrase|secret|token|api[_-]?key|private[_-]?key)\\?["']?\s*[:=]\s*)(\\?"(?:[^"\\]|\\[^"])*\\?"|'[^']*'|[^\s,;}\]"']+)`), "${1}" + removed},
	{regexp.MustCompile(`://[^/\s:@]+:[^/\s@]+@`), "://" + removed + "@"},
	// The balancer's cookie is a group address, in a neighbour entry and in a rule. nft may print the rule's as a number.
	{regexp.MustCompile(`(dev balance\.cali lladdr |ether daddr != )03(:[0-9a-f]{2}){5}`), "${1}" + removed},
	{regexp.MustCompile(`(@ll,0,48 != )\w+`), "${1}" + removed},
}

// Scrub redacts passwords, tokens and keys.
func Scrub(b []byte) []byte {
	for _, s := range secrets {
		b = s.text.ReplaceAll(b, []byte(s.by))
	}
	return b
}
