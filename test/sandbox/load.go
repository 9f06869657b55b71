package sandbox

import (
	"fmt"
	"os"
	"runtime"
)

// maxLoad bounds the time that a failing wait takes on a busy machine.
const maxLoad = 5

// load returns the number of runnable threads for each CPU, from 1 to maxLoad. Work takes about that many times longer
// than on an idle machine. Tests replace the function.
var load = func() float64 {
	text, _ := os.ReadFile("/proc/loadavg") // without the file the load is 1
	return parseLoad(string(text), runtime.NumCPU())
}

// parseLoad uses the average of the last minute in proc_loadavg(5), or the current number if that is higher.
func parseLoad(loadavg string, cpus int) float64 {
	var minute, longer, runnable float64
	if _, err := fmt.Sscanf(loadavg, "%f %f %f %f/", &minute, &longer, &longer, &runnable); err != nil {
		return 1
	}
	return min(max(minute/float64(cpus), runnable/float64(cpus), 1), maxLoad)
}
