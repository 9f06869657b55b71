package install

import (
	"strings"
	"testing"
)

func TestReview(t *testing.T) {
	const conf, conflist, owned = "00-multus.conf", "00-multus.conflist", "02-istio-cni.conflist"
	own, other := string(Content("")), list("1.0.0", "ptp")
	meshed := edited(t, own, "+istio-cni")
	thin := func(delegate string) string { return `{"type": "multus", "delegates": [` + delegate + `]}` }
	thick := func(network string) string { return `{"type": "multus-shim", "clusterNetwork": "` + network + `"}` }
	chained := func(plugins string) string { return `{"plugins": [` + plugins + `]}` }
	type files = map[string]string
	for name, c := range map[string]struct {
		files files
		want  string // a part of the only warning
	}{
		"thin":                   {files: files{conf: thin(own)}},
		"thin as a list":         {files: files{conflist: chained(thin(own))}},
		"thin with one plugin":   {files: files{conf: thin(`{"type": "causeway-cni"}`)}},
		"thick":                  {files: files{conf: thick("/host/etc/cni/net.d/" + File)}},
		"attachment definition":  {files: files{conf: thick("pod-network")}},
		"directory":              {files: files{conf: thick("/host/etc/cni/net.d/")}},
		"mesh behind Multus":     {files: files{conflist: chained(thin(own) + `, {"type": "istio-cni"}`), File: meshed}},
		"Istio's own list":       {files: files{owned: meshed}},
		"later network":          {files: files{"20-storage.conflist": list("1.0.0", "causeway-cni sbr")}},
		"thin, other network":    {files{conf: thin(other)}, "the default network of Multus is not Causeway"},
		"thick, removed network": {files{conf: thick("/host/etc/cni/net.d/10-calico.conflist")}, "the default network of Multus is not Causeway"},
		"empty file of Multus":   {files{conf: ""}, "restart the pod of Multus"},
		"Istio, other network":   {files{owned: edited(t, other, "+istio-cni")}, "restart the pod of istio-cni"},
		"copy without the mesh":  {files{conf: thin(own), File: meshed}, "new pods start without the plugin istio-cni"},
		"copy with an old mesh":  {files{conf: thin(meshed)}, "still calls the plugin istio-cni"},
		"copy with a socket":     {files{conf: thin(string(Content("/run/old.sock")))}, "/run/old.sock"},
		"copy with CNI 1.1.0":    {files{conf: thin(own), File: list("1.0.0", Plugin)}, "selects CNI 1.1.0"},
		"shadowed mesh":          {files{TakeoverFile: own, owned: meshed}, "new pods start without the plugin istio-cni"},
		"network after Multus":   {files{conf: thin(own), "05-other.conflist": other}, "05-other.conflist sorts before"},
		"network before Multus":  {files{conf: thin(own), "00-a.conflist": other}, "00-a.conflist sorts before"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			put(t, dir, File, own)
			for name, content := range c.files {
				put(t, dir, name, content)
			}
			got := review(dir)
			if c.want == "" && got != nil || c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want)) {
				t.Fatalf("got %q, want %q", got, c.want)
			}
			if all := strings.Join(got, " "); strings.Contains(all, conf) && strings.Contains(all, "remove") {
				t.Errorf("advice to remove a file of Multus: %s", all)
			}
		})
	}
}

func TestUninstallNamesMultus(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, File, string(Content("")))
	put(t, dir, "00-multus.conf", `{"type": "multus-shim", "clusterNetwork": "/host/etc/cni/net.d/`+File+`"}`)
	done, err := RemoveConflist(dir)
	if err != nil || len(done) != 2 || !strings.Contains(done[1], "restart the pod of Multus") || len(confFiles(dir)) != 1 {
		t.Errorf("%q, %v, files %v", done, err, confFiles(dir))
	}
}
