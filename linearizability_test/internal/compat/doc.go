// Package compat contains the tests that compare balsa with its releases. They guard two promises.
//
// What the last release's manual shows keeps working. The tests build its examples with today's packages. With
// TEST_LEVEL=night, they also build that release from the Git history, and run it in one cluster with today's nodes.
// Its flags, routes, fields and metrics are in testdata/names.txt. A break needs a step in CHANGELOG.md, and an entry
// in testdata/removed-names.txt or in upgradeSteps.
//
// What any release has stored opens whole. The archives in testdata/COMMIT were written by the released programs, so no
// test builds an earlier release.
//
// To add a release, add it to the list in releases_test.go, and record its files and names:
//
//	go test ./linearizability_test/internal/compat -run Record -record
package compat
