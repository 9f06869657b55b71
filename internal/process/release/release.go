// Package release reports the version of a Causeway binary.
package release

import "runtime/debug"

// Version returns linked, the version that the project's builds set with -ldflags. If that is empty, it returns the
// module version from the build info, or "dev".
func Version(linked string) string {
	info, ok := debug.ReadBuildInfo()
	return version(linked, info, ok)
}

func version(linked string, info *debug.BuildInfo, ok bool) string {
	if linked == "" && ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	if linked == "" {
		return "dev"
	}
	return linked
}

// Library returns the version of a dependency from the build info, or "" if it is not listed, as in a test.
func Library(module string) string {
	info, _ := debug.ReadBuildInfo()
	if info == nil {
		return ""
	}
	for _, d := range info.Deps {
		if d.Path == module {
			return d.Version
		}
	}
	return ""
}
