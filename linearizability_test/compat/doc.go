// Package compat contains the tests that compare balsa with its releases. They guard two promises:
// a program written against a release keeps working, and the files of a release open in every
// later version.
//
// Plain go test uses the files in testdata/COMMIT, which the released programs wrote. The lists
// testdata/exported.txt and testdata/names.txt have each released name once. With TEST_LEVEL=ci, further tests
// build the newest release and ce76c38 from the git history. With TEST_LEVEL=night, they build every release.
//
// The files accepted-*.txt list the incompatible changes that docs/reference/upgrading.md describes. Any other
// one fails a test. An exported Go name stays for good, so testdata/added-api.txt must give the
// reason for each one that the newest release lacks.
//
// To add a release, add a line to the list in releases_test.go, and record its files and names:
//
//	go test ./linearizability_test/compat -run Record -record COMMIT
package compat
