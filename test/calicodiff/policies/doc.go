// Package policies compares the meaning of policy in Causeway and in Calico. It generates sets of objects and packets,
// and replays Calico's recorded verdicts against both backends, the golden model and the tracer. The package live
// records them. See README.md.
package policies
