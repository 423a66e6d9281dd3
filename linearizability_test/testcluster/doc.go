// Package testcluster starts and stops balsa processes for the tests of this repository. It is public
// because tests in cmd and docs import it.
//
//	func TestMain(m *testing.M) { os.Exit(testcluster.Main(m)) }
//
//	func TestDowngrade(t *testing.T) {
//		nodes := testcluster.New(t, 3)
//		testcluster.Bootstrap(nodes)
//		for _, n := range nodes {
//			n.Terminate()
//			n.Program = released
//			n.Start()
//			testcluster.AwaitReady(n)
//		}
//	}
//
// A process is killed when its test ends, and the end of its output is logged if the test has
// failed. Linux also kills it if the test process crashes.
//
// Tests that need nodes are skipped with -short. On Windows, a test is skipped when it sends
// a signal other than SIGKILL.
package testcluster
