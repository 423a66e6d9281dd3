package instrument

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// dataFlow has the expressions from which the variables, parameters and results of a student's
// functions get their values, in any order of execution.
type dataFlow struct {
	info    *types.Info
	sources map[types.Object][]ast.Expr
}

func newDataFlow(p *goPackage) *dataFlow {
	d := &dataFlow{&p.info, map[types.Object][]ast.Expr{}}
	for _, f := range p.files {
		var function types.Object
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				function = d.object(n.Name)
			case *ast.ReturnStmt:
				d.add(function, n.Results...)
			case *ast.AssignStmt:
				for i, to := range n.Lhs {
					d.add(d.object(to), n.Rhs[min(i, len(n.Rhs)-1)])
				}
			case *ast.ValueSpec:
				for _, to := range n.Names {
					d.add(d.object(to), n.Values...)
				}
			case *ast.RangeStmt:
				d.add(d.object(n.Value), n.X)
			case *ast.CallExpr:
				if called := d.called(n); called != nil {
					for i := range min(len(n.Args), called.Signature().Params().Len()) {
						d.add(called.Signature().Params().At(i), n.Args[i])
					}
				}
			}
			return true
		})
	}
	return d
}

func (d *dataFlow) add(to types.Object, from ...ast.Expr) {
	if to != nil {
		d.sources[to] = append(d.sources[to], from...)
	}
}

func (d *dataFlow) object(e ast.Expr) types.Object {
	if name, ok := e.(*ast.Ident); ok {
		return d.info.ObjectOf(name)
	}
	return nil
}

// called returns the student's function that a call names, or nil.
func (d *dataFlow) called(call *ast.CallExpr) *types.Func {
	name := call.Fun
	if method, ok := name.(*ast.SelectorExpr); ok {
		name = method.Sel
	}
	if f, ok := d.object(name).(*types.Func); ok && f.Pkg() != nil && f.Pkg().Path() == studentPackage {
		return f
	}
	return nil
}

// fields returns the names of the fields on which a condition depends, such as "Index LastLog Log".
// It leaves out those of the other conditions that it combines: in "if free && fresh", the
// comparison of the logs is in the line that sets fresh.
func (d *dataFlow) fields(condition ast.Expr) string {
	names, seen := map[string]bool{}, map[types.Object]bool{}
	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			return d.called(n) == nil || !isBoolean(d.info.TypeOf(n))
		case *ast.Ident:
			o := d.object(n)
			if v, ok := o.(*types.Var); ok && v.IsField() {
				names[v.Name()] = true
			} else if o != nil && !seen[o] && !isBoolean(o.Type()) {
				seen[o] = true
				for _, e := range d.sources[o] {
					ast.Inspect(e, visit)
				}
			}
		}
		return true
	}
	ast.Inspect(condition, visit)
	return strings.Join(slices.Sorted(maps.Keys(names)), " ")
}

func isBoolean(t types.Type) bool {
	basic, ok := t.Underlying().(*types.Basic)
	return ok && basic.Info()&types.IsBoolean != 0
}
