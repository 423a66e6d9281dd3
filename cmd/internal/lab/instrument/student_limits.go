package instrument

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"
)

// A run can be repeated only if the student's code depends on nothing but its calls.

// allowedImports are the packages that a student may use. Of os, only the output streams are allowed.
var allowedImports = strings.Fields(`balsa/raft balsa/raft/course bytes cmp container/heap container/list encoding/binary
	encoding/json errors fmt io iter log maps math math/bits os slices sort strconv strings sync sync/atomic`)

// checkImports returns the imported packages, and reports those that are not allowed.
func checkImports(files []*ast.File, report func(token.Pos, string)) (imports []string) {
	for _, f := range files {
		for _, spec := range f.Imports {
			switch name, _ := strconv.Unquote(spec.Path.Value); {
			case slices.Contains(allowedImports, name):
				imports = append(imports, name)
			case name == "time", name == "context":
				report(spec.Pos(), "your server cannot use a clock, because time is simulated: ElectionTimeout and HeartbeatTimeout are its timers")
			case strings.Contains(name, "rand"):
				report(spec.Pos(), "your server cannot use random numbers, because a run must be repeatable: the host chooses the election timeouts")
			default:
				report(spec.Pos(), fmt.Sprintf("your server cannot import %s, but only these packages: %s", name, strings.Join(allowedImports, ", ")))
			}
		}
	}
	return imports
}

const (
	noGoroutines = "your server cannot use goroutines or channels: each method runs alone, and returns without waiting for a reply"
	noExit       = "your server cannot end the program, which contains all servers: use panic, and the check shows the run that leads there"
	noSharing    = "your server cannot change a variable of the package, which all servers share and which survives a crash: make it a field of your server"
	wantNew      = "func New(*course.State, course.Host) course.Server"
)

// checkServer reports what a student's package, which compiles, must not do or lack.
func checkServer(p *goPackage, report func(token.Pos, string)) {
	first := p.files[0].syntax.Name
	if create, ok := p.types.Scope().Lookup("New").(*types.Func); !ok || !isConstructor(create.Signature(), "Host", "Server") {
		report(first.Pos(), "the package needs the function "+wantNew)
	}
	if first.Name == "main" {
		report(first.Pos(), "your server is no program: call the package yourraft")
	}
	for _, f := range p.files {
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			if d, ok := n.(*ast.FuncDecl); ok && d.Body == nil {
				report(d.Pos(), "missing function body")
			}
			if problem := p.forbids(n); problem != "" {
				report(n.Pos(), problem)
			}
			return true
		})
	}
}

// hasStore reports whether the package is one of the exercise your-store.
func hasStore(p *goPackage) bool {
	create, ok := p.types.Scope().Lookup("NewStore").(*types.Func)
	return ok && isConstructor(create.Signature(), "StoreHost", "Store")
}

func isConstructor(s *types.Signature, host, server string) bool {
	is := func(v *types.Var, name string) bool { return types.Unalias(v.Type()).String() == name }
	return s.Params().Len() == 2 && is(s.Params().At(0), "*balsa/raft/course.State") && is(s.Params().At(1), "balsa/raft/course."+host) &&
		s.Results().Len() == 1 && is(s.Results().At(0), "balsa/raft/course."+server)
}

// forbids returns why a piece of code is not allowed, or "".
func (p *goPackage) forbids(n ast.Node) string {
	switch n := n.(type) {
	case *ast.GoStmt, *ast.ChanType, *ast.SelectStmt:
		return noGoroutines
	case *ast.AssignStmt:
		if slices.ContainsFunc(n.Lhs, p.isShared) {
			return noSharing
		}
	case *ast.IncDecStmt:
		if p.isShared(n.X) {
			return noSharing
		}
	case *ast.Ident:
		used := p.info.Uses[n]
		if used == nil || used.Pkg() == nil {
			return ""
		}
		switch from, name := used.Pkg().Path(), used.Name(); {
		case from == "os" && name == "Exit", from == "log" && strings.HasPrefix(name, "Fatal"):
			return noExit
		case from == "sync" && name == "Go":
			return noGoroutines
		case from == "os" && name != "Stdout" && name != "Stderr" && !strings.HasPrefix(name, "Write"), from == "os" && name == "WriteFile":
			return "your server cannot use os." + name + ": its Host is its only network and disk"
		case from == "balsa/raft" && name == "New":
			return "your server cannot use raft.New, which is balsa's own Raft"
		}
	}
	return ""
}

// isShared reports whether an expression is a variable of a package, or a part of one.
func (p *goPackage) isShared(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.SelectorExpr:
		return p.isShared(e.X) || p.isShared(e.Sel)
	case *ast.IndexExpr:
		return p.isShared(e.X)
	case *ast.StarExpr:
		return p.isShared(e.X)
	case *ast.Ident:
		v, ok := p.info.Uses[e].(*types.Var)
		return ok && v.Kind() == types.PackageVar
	}
	return false
}
