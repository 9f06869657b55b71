package debian

import (
	"os"
	"os/exec"
	"testing"
)

// TestGoBGPLinks checks that the maintainer scripts link gobgp, keep the link in an upgrade, and neither replace nor
// remove a gobgp that the operator installed.
func TestGoBGPLinks(t *testing.T) {
	c := exec.Command("unshare", "--mount", "sh", "-exc", `
mount -t tmpfs tmpfs /run
usr=$DPKG_ROOT/usr
mkdir -p $usr/bin $usr/sbin $usr/local/bin
install /dev/null $usr/bin/causeway-gobgp
echo own > $usr/local/bin/gobgp
./postinst configure 1.0
./postrm upgrade
test "$(readlink $usr/sbin/gobgp)" = /usr/bin/causeway-gobgp
./postinst configure 1.0
rm $usr/bin/causeway-gobgp
./postrm remove
test ! -L $usr/sbin/gobgp
test "$(cat $usr/local/bin/gobgp)" = own`)
	c.Env = append(os.Environ(), "DPKG_ROOT="+t.TempDir())
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
