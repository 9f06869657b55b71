// Package targets checks that CI or a tier runs every test. It has only tests.
package targets
