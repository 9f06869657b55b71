// Package routes compares the routes that a Causeway node advertises with those of a Calico node. Both get the same
// random objects, pods and learned routes. README.md has the commands.
package routes
