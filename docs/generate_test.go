// "go generate ./docs" writes all generated pages. The tests of the pages are in the folder internal.
package docs_test

//go:generate go test ../cmd/balsa/internal/cli -run TestCommandReferenceIsCurrent -update
//go:generate go test ./internal -run AreCovered|AreThoseOfTheSource|ReferenceIsCurrent|LanguagesPage -update
//go:generate go test ../cmd/balsa-lab/internal/book -run AreThoseOfTheSource|HaveTheSiteAddress -update
//go:generate env TEST_LEVEL=ci go test ../cmd/balsa-lab -run TestFigures -update
//go:generate go test ../cmd/balsa-lab/internal/intro -run TestChapterIsCurrent -update
//go:generate go test ../raft/mutants -run TestMutantsPageIsCurrent -rewrite
//go:generate go test ../raft/sim -run TestScenarioPageIsCurrent -update
