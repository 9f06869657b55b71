package docs_test

import (
	"log"
	"os"
	"testing"
)

// TestMain runs the tests in the manual's directory.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../docs"); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}
