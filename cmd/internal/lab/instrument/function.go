package instrument

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"

	"balsa/raft/sim/probe"
)

// insertion is text to insert into a file.
type insertion struct {
	offset int
	text   string
}

// function instruments a function, and makes it call its mutated versions.
func (l *loader) function(p *goPackage, f *file, d *ast.FuncDecl) {
	description := probe.Function{File: f.path, Name: d.Name.Name, Copy: l.copies[f.path] != ""}
	description.Lines = linesOf(f.text[f.offset(d.Pos()):endOfLine(f.text, f.offset(d.End()))], f.line(d.Pos()))
	i := &instrumenter{file: f, first: f.line(d.Pos())}
	for _, m := range p.mutated {
		switch {
		case m.name == d.Name.Name:
			description.Name, description.Mutant, description.Lines = m.real.name, m.mutant, m.lines
		case m.real.key == keyOf(d):
			i.insert(d.Body.Lbrace+1, " if probe_.Enabled(%q) { %s };", m.mutant, callOf(d, m.name))
		}
	}
	i.lines = description.Lines
	i.insert(d.Body.Lbrace+1, " ran_ := probe_.Enter(%d); _ = ran_;", len(l.source.Functions))
	i.all(d)
	description.Points = i.points
	l.source.Functions = append(l.source.Functions, description)
}

// callOf returns the statements that call another function with the parameters of d, in
// place of the rest of d.
func callOf(d *ast.FuncDecl, name string) string {
	if d.Recv != nil {
		name = d.Recv.List[0].Names[0].Name + "." + name
	}
	var arguments []string
	for _, field := range d.Type.Params.List {
		for _, parameter := range field.Names {
			argument := parameter.Name
			if _, variadic := field.Type.(*ast.Ellipsis); variadic {
				argument += "..."
			}
			arguments = append(arguments, argument)
		}
	}
	call := name + "(" + strings.Join(arguments, ", ") + ")"
	if d.Type.Results == nil {
		return call + "; return"
	}
	return "return " + call
}

// instrumenter inserts the probes into one function.
//
// A condition is recorded when it has been evaluated, with its result and the values in
// it. Any other statement is recorded before it runs:
//
//	if n <= c.commitIndex {     if probe.Value(ran, 0, probe.Value(ran, 1, n) <= probe.Value(ran, 2, c.commitIndex)) {
//	c.commitTo(n)               ran.Ran(3); c.commitTo(probe.Value(ran, 4, n))
//
// All text is inserted within the lines, so line numbers stay the same. In the generated code, these
// names end with an underscore, so that they cannot clash with a student's names.
type instrumenter struct {
	file   *file
	first  int // the line of the file on which the function begins
	lines  []probe.Line
	points []probe.Point
}

// operand is a part of a statement that is replaced in its text.
type operand struct {
	from, to token.Pos
	text     string
}

func (f *instrumenter) insert(at token.Pos, format string, args ...any) {
	f.file.insertions = append(f.file.insertions, insertion{f.file.offset(at), fmt.Sprintf(format, args...)})
}

// all instruments all statements of a function.
func (f *instrumenter) all(d *ast.FuncDecl) {
	f.block(d.Body.List, d.Body.Rbrace)
	for _, body := range f.file.literals {
		if d.Pos() < body.Pos() && body.End() < d.End() {
			f.block(body.List, body.Rbrace)
		}
	}
}

// block instruments the statements of a block that ends before the given token.
func (f *instrumenter) block(list []ast.Stmt, end token.Pos) {
	for _, s := range list {
		f.markRemoved(s.Pos())
		f.statement(s)
	}
	if len(list) == 0 || !isReturn(list[len(list)-1]) {
		f.markRemoved(end)
	}
}

func isReturn(s ast.Stmt) bool {
	_, ok := s.(*ast.ReturnStmt)
	return ok
}

// markRemoved records that a line that the mutant removes would have run, if it was just
// before the given place.
func (f *instrumenter) markRemoved(at token.Pos) {
	next := f.lineIndex(f.file.line(at))
	if next == 0 || f.lines[next-1].Change != "-" || f.lines[next].Change == "+" {
		return
	}
	first := slices.IndexFunc(f.lines, func(l probe.Line) bool { return l.Change == "-" })
	f.points = append(f.points, probe.Point{Lines: []int{first}})
	f.insert(at, "ran_.Ran(%d); ", len(f.points)-1)
}

// lineIndex returns the index in f.lines of a line of the file, which lacks the lines
// that the mutant removes.
func (f *instrumenter) lineIndex(line int) int {
	for i, l := range f.lines {
		if l.Change != "-" {
			if line == f.first {
				return i
			}
			line--
		}
	}
	return len(f.lines) - 1
}

func (f *instrumenter) statement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.IfStmt:
		f.condition("if ", s.Cond, " {", s.Pos(), s.Body.Lbrace)
		f.block(s.Body.List, s.Body.Rbrace)
		if s.Else != nil {
			f.statement(s.Else)
		}
	case *ast.ForStmt:
		if s.Cond != nil {
			f.condition("for ", s.Cond, " {", s.Pos(), s.Body.Lbrace)
		} else {
			f.mark(s.Pos(), s.Pos(), s.Body.Lbrace)
		}
		f.block(s.Body.List, s.Body.Rbrace)
	case *ast.RangeStmt:
		f.mark(s.Pos(), s.Pos(), s.Body.Lbrace)
		f.block(s.Body.List, s.Body.Rbrace)
	case *ast.SwitchStmt:
		if s.Tag != nil {
			f.mark(s.Pos(), s.Pos(), s.Body.Lbrace, s.Tag)
		} else {
			f.mark(s.Pos(), s.Pos(), s.Body.Lbrace)
		}
		f.clauses(s.Body, s.Tag == nil)
	case *ast.TypeSwitchStmt:
		f.mark(s.Pos(), s.Pos(), s.Body.Lbrace)
		f.clauses(s.Body, false)
	case *ast.LabeledStmt:
		if loop, ok := s.Stmt.(*ast.RangeStmt); ok { // nothing may come between the label and its loop
			f.block(loop.Body.List, loop.Body.Rbrace)
		} else if loop, ok := s.Stmt.(*ast.ForStmt); ok {
			f.block(loop.Body.List, loop.Body.Rbrace)
		}
	case *ast.IncDecStmt:
		f.markEnd(s, f.mark(s.Pos(), s.Pos(), s.End()))
	case *ast.BlockStmt:
		f.block(s.List, s.Rbrace)
	case *ast.ReturnStmt:
		if len(s.Results) == 1 && f.isBool(s.Results[0]) {
			f.condition("return ", s.Results[0], "", s.Pos(), s.End())
		} else {
			f.mark(s.Pos(), s.Pos(), s.End(), s.Results...)
		}
	case *ast.AssignStmt:
		if _, compares := s.Rhs[0].(*ast.BinaryExpr); compares && len(s.Rhs) == 1 && f.isBool(s.Rhs[0]) {
			f.condition(f.file.source(s.Pos(), s.TokPos)+"= ", s.Rhs[0], "", s.Pos(), s.End())
			return
		}
		var values []ast.Expr
		if len(s.Lhs) == len(s.Rhs) {
			values = s.Rhs
		}
		f.markEnd(s, f.mark(s.Pos(), s.Pos(), s.End(), values...))
	case *ast.ExprStmt:
		f.markEnd(s, f.mark(s.Pos(), s.Pos(), s.End(), f.arguments(s.X)...))
	default:
		f.mark(s.Pos(), s.Pos(), s.End())
	}
}

// clauses instruments the cases of a switch. Their expressions are conditions if the
// switch has no tag.
func (f *instrumenter) clauses(body *ast.BlockStmt, conditions bool) {
	for i, s := range body.List {
		clause, end := s.(*ast.CaseClause), body.Rbrace
		if i+1 < len(body.List) {
			end = body.List[i+1].Pos()
		}
		if conditions && len(clause.List) == 1 {
			f.condition("case ", clause.List[0], ":", clause.Pos(), clause.Colon)
		} else {
			f.mark(clause.Colon+1, clause.Pos(), clause.Colon)
		}
		f.block(clause.Body, end)
	}
}

// mark records, at the given place, that the statement between from and to runs. The
// values are parts of it.
func (f *instrumenter) mark(at, from, to token.Pos, values ...ast.Expr) int {
	point := f.point(from, to)
	f.insert(at, "ran_.Ran(%d); ", point)
	var operands []operand
	for _, e := range values {
		operands = append(operands, f.value(e)...)
	}
	if len(operands) > 0 {
		f.points[point].Text = strings.Replace(f.text(from, to, operands), " := ", " = ", 1)
	}
	return point
}

// markEnd records a student's statement again at its end, to find out whether it had an effect.
// Nothing may follow a panic.
func (f *instrumenter) markEnd(s ast.Stmt, point int) {
	if f.file.student && !strings.HasPrefix(f.file.source(s.Pos(), s.End()), "panic(") {
		f.insert(s.End(), "; ran_.Ran(%d)", point)
	}
}

// condition records that the statement between from and to runs, and the result of its
// condition e.
func (f *instrumenter) condition(before string, e ast.Expr, after string, from, to token.Pos) {
	point := f.point(from, to)
	if f.file.student { // the judge inverts conditions, to find the one that is wrong
		f.insert(e.Pos(), "effects_.Evaluated(%q, %q, ", fmt.Sprint(path.Base(f.file.path), ":", f.file.line(from)), f.file.flow.fields(e))
		defer f.insert(e.End(), ")")
	}
	f.points[point].Text = before + f.result(point, e) + after
}

// result records the value of a condition, and returns its text with the values in it.
func (f *instrumenter) result(point int, e ast.Expr) string {
	f.insert(e.Pos(), "probe_.Value(ran_, %d, ", point)
	text := f.text(e.Pos(), e.End(), f.operands(e))
	f.insert(e.End(), ")")
	return text
}

// operands records the values that explain the result of a condition.
func (f *instrumenter) operands(e ast.Expr) []operand {
	switch e := e.(type) {
	case *ast.ParenExpr:
		return f.operands(e.X)
	case *ast.UnaryExpr:
		if e.Op == token.NOT {
			return f.operands(e.X)
		}
	case *ast.BinaryExpr:
		switch e.Op {
		case token.LAND, token.LOR: // the right side may not be evaluated
			left := f.operands(e.X)
			point := f.expression()
			f.points[point].Text = f.result(point, e.Y)
			return append(left, f.recorded(e.Y, point))
		case token.EQL, token.NEQ, token.LSS, token.LEQ, token.GTR, token.GEQ:
			return append(f.value(e.X), f.value(e.Y)...)
		}
	case *ast.CallExpr:
		var operands []operand
		for _, argument := range f.arguments(e) {
			operands = append(operands, f.value(argument)...)
		}
		if len(operands) > 0 {
			return operands
		}
	}
	return f.value(e)
}

// arguments returns the arguments of a call, unless it is a conversion or a call of a
// built-in function.
func (f *instrumenter) arguments(e ast.Expr) []ast.Expr {
	call, ok := e.(*ast.CallExpr)
	if !ok || !f.file.info.Types[call.Fun].IsValue() {
		return nil
	}
	return call.Args
}

// value records the value of an expression, if it has a short text and is not constant.
func (f *instrumenter) value(e ast.Expr) []operand {
	if t := f.file.info.Types[e]; t.Value != nil || !isShort(t.Type) {
		return nil
	}
	if strings.Contains(f.file.source(e.Pos(), e.End()), "<<") { // the type of 1<<n depends on where it is
		return nil
	}
	point := f.expression()
	f.insert(e.Pos(), "probe_.Value(ran_, %d, ", point)
	f.insert(e.End(), ")")
	return []operand{f.recorded(e, point)}
}

func (f *instrumenter) recorded(e ast.Expr, point int) operand {
	return operand{e.Pos(), e.End(), fmt.Sprintf("$%d", point)}
}

func (f *instrumenter) isBool(e ast.Expr) bool {
	t := f.file.info.Types[e]
	return t.Value == nil && isBoolean(t.Type)
}

// isShort reports whether the values of a type have a short text: numbers, names, and
// the IDs of entries. A byte is the number of a constant, which means nothing without its
// name.
func isShort(t types.Type) bool {
	hasName := types.NewMethodSet(t).Lookup(nil, "String") != nil
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return u.Info()&(types.IsBoolean|types.IsNumeric|types.IsString) != 0 && (u.Kind() != types.Uint8 || hasName)
	case *types.Struct:
		for field := range u.Fields() {
			if _, ok := field.Type().Underlying().(*types.Basic); !ok {
				return false
			}
		}
		return hasName
	}
	return false
}

// expression adds a point for a part of a statement.
func (f *instrumenter) expression() int {
	f.points = append(f.points, probe.Point{})
	return len(f.points) - 1
}

// point adds a point for the statement between from and to. The statements of a function
// literal in it have their own points.
func (f *instrumenter) point(from, to token.Pos) int {
	var lines []int
	for line := f.file.line(from); line <= f.file.line(to); line++ {
		if !slices.ContainsFunc(f.file.literals, func(body *ast.BlockStmt) bool {
			return from < body.Lbrace && f.file.line(body.Lbrace) < line && line < f.file.line(body.Rbrace)
		}) {
			lines = append(lines, f.lineIndex(line))
		}
	}
	f.points = append(f.points, probe.Point{Lines: lines})
	return len(f.points) - 1
}

var comment = regexp.MustCompile(`(?m)\s*//.*$`)

// text returns the source between from and to in one line, with the operands replaced.
func (f *instrumenter) text(from, to token.Pos, operands []operand) string {
	for _, body := range f.file.literals {
		if from < body.Lbrace && body.Rbrace < to {
			operands = append(operands, operand{body.Lbrace, body.End(), "{…}"})
		}
	}
	slices.SortFunc(operands, func(a, b operand) int { return int(a.from - b.from) })
	var b strings.Builder
	for _, o := range operands {
		if o.from >= from {
			b.WriteString(f.file.source(from, o.from) + o.text)
			from = o.to
		}
	}
	b.WriteString(f.file.source(from, to))
	return strings.Join(strings.Fields(comment.ReplaceAllString(b.String(), "")), " ")
}
