// These tests compare the pages with the code, and run their commands.
package docs_test

import (
	"log"
	"os"
	"testing"

	"balsa/linearizability_test/testcluster"
)

// TestMain runs the tests in docs, so that they can name a page as its index does.
func TestMain(m *testing.M) {
	if err := os.Chdir(".."); err != nil {
		log.Fatal(err)
	}
	os.Exit(testcluster.Main(m))
}
