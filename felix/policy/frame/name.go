package frame

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
)

// Hash returns a 16-character digest, for chain names that would otherwise be too long.
func Hash(of ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(of, "\x00")))
	return base64.RawURLEncoding.EncodeToString(sum[:])[:16]
}

// PolicyHash returns the digest in the name of a policy's chain. It includes the marks, because chains of a previous
// agent that used other marks may still be active.
func PolicyHash(id policy.ChainID, m policy.Marks) string {
	return Hash(string(id.Policy.Kind), id.Policy.Namespace, id.Policy.Name, id.Direction.String(), fmt.Sprint(m))
}
