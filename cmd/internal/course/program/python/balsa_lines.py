"""Reports which of the student's lines run, and the values in their conditions.

It rewrites the student's modules as they are imported, like cmd/internal/lab/instrument does for Go:

    if n <= s.commit:     if _balsa_ran_(7, _balsa_value_(0, n) <= _balsa_value_(1, s.commit), "if $0 <= $1:", "Commit"):
        s.commit = n          _balsa_ran_(8); s.commit = n; _balsa_ran_(8)
"""

from __future__ import annotations

import ast
import builtins
import os
import re
import sys
from collections.abc import Callable
from enum import Enum
from importlib.machinery import SourceFileLoader
from types import CodeType, FrameType
from typing import Any, TypeVar

from balsa_fields import DataFlow, is_condition
from course import EntryID

T = TypeVar("T")
Report = Callable[[dict[str, Any]], None]

FOLDER = os.path.join(os.getcwd(), "")
MAX_LINES = 5000  # of one call

# The name, first line and last line of the function around each line of each file.
functions: dict[tuple[str, int], tuple[str, int, int]] = {}
# The frames of this call, with their numbers and the operands that were evaluated last.
frames: dict[FrameType, tuple[int, dict[int, str]]] = {}
report: Report | None = None
reported = 0
# The condition that brings this to 0 gets the opposite result.
until_inverted = 0


def is_students(file: str) -> bool:
    return file.startswith(FOLDER)


def begin(to: Report, invert: int) -> None:
    """Begin a call, whose lines go to a function."""
    global report, reported, until_inverted
    report, reported, until_inverted = to, 0, invert
    frames.clear()


def operands_of(frame: FrameType) -> dict[int, str]:
    return frames.setdefault(frame, (len(frames), {}))[1]


def describe(frame: FrameType, line: int) -> dict[str, Any]:
    file = frame.f_code.co_filename
    name, first, last = functions.get((file, line), ("", 0, 0))
    operands_of(frame)
    relative = file[len(FOLDER) :].replace(os.sep, "/")
    return {"Do": "Line", "File": relative, "Line": line, "Function": name, "First": first, "Last": last, "Frame": frames[frame][0]}


def blame(frame: FrameType | None, line: int, to: Report) -> str:
    """Report the line of a panic. Return it for the panic's text, unless balsa adds it."""
    if frame is None:
        return ""
    if not functions:
        return f" ({os.path.basename(frame.f_code.co_filename)}:{line})"
    to(describe(frame, line))
    return ""


def ran(line: int, result: Any = None, condition: str = "", fields: str = "") -> Any:
    global reported, until_inverted
    reported += 1
    if report and reported <= MAX_LINES:
        frame = sys._getframe(1)
        action = describe(frame, line)
        if condition and (isinstance(result, bool) or condition.endswith(":")):
            operands = operands_of(frame)
            until_inverted -= 1
            if until_inverted == 0:
                result = not result
            action["Result"], action["Fields"] = bool(result), fields
            action["Values"] = re.sub(r"\$(\d+)", lambda m: operands.pop(int(m[1]), "…"), condition)
        report(action)
    return result


def value(number: int, operand: T, source: str) -> T:
    """Remember an operand: its value if that is short, or else its source."""
    if isinstance(operand, EntryID):
        source = f"{operand.index}/t{operand.term}"
    elif isinstance(operand, (int, Enum, type(None))) or isinstance(operand, (tuple, set)) and len(operand) <= 5 and all(isinstance(x, (int, type(None))) for x in operand):
        source = str(operand)
    if reported <= MAX_LINES:
        operands_of(sys._getframe(1))[number] = source
    return operand


def call(function: str, *arguments: ast.expr | int | str) -> ast.Call:
    return ast.Call(ast.Name(function, ast.Load()), [a if isinstance(a, ast.expr) else ast.Constant(a) for a in arguments], [])


class Instrumenter(ast.NodeTransformer):
    def __init__(self, file: str, flow: DataFlow) -> None:
        self.file, self.flow = file, flow
        self.depth = self.operands = 0

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        last = node.end_lineno or node.lineno
        for line in range(node.lineno, last + 1):
            functions[self.file, line] = (node.name, node.lineno, last)
        self.depth += 1
        self.generic_visit(node)
        self.depth -= 1
        return node

    def visit(self, node: ast.AST) -> Any:
        if not self.depth or not isinstance(node, ast.stmt) or isinstance(node, ast.FunctionDef):
            return super().visit(node)
        self.generic_visit(node)
        line = node.lineno
        mark = ast.copy_location(ast.Expr(call("_balsa_ran_", line)), node)
        if isinstance(node, (ast.If, ast.While)):
            node.test = self.condition(line, "if {}:" if isinstance(node, ast.If) else "while {}:", node.test)
            return node
        if isinstance(node, ast.Return) and node.value:
            node.value = self.condition(line, "return {}", node.value) if is_condition(node.value) else call("_balsa_ran_", line, node.value)
            return [mark, node]
        if isinstance(node, ast.Assign) and is_condition(node.value) and isinstance(node.targets[0], ast.Name):
            node.value = self.condition(line, node.targets[0].id + " = {}", node.value)
            return node
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            return node  # a docstring
        if isinstance(node, (ast.Assign, ast.AugAssign, ast.AnnAssign, ast.Expr, ast.Delete)):
            return [mark, node, mark]  # the second one gets its effects
        return [mark, node]

    def condition(self, line: int, form: str, test: ast.expr) -> ast.expr:
        fields = self.flow.fields(functions[self.file, line][0], test)
        recording, text = self.split(test)
        return ast.copy_location(call("_balsa_ran_", line, recording, form.format(ast.unparse(text)), fields), test)

    def split(self, e: ast.expr) -> tuple[ast.expr, ast.expr]:
        """Return an expression that records its operands, and one with $0, $1 and so on in their place."""
        recording = text = e
        if isinstance(e, ast.BoolOp):
            parts = [self.split(part) for part in e.values]
            recording, text = ast.BoolOp(e.op, [p[0] for p in parts]), ast.BoolOp(e.op, [p[1] for p in parts])
        elif isinstance(e, ast.UnaryOp) and isinstance(e.op, ast.Not):
            inner = self.split(e.operand)
            recording, text = ast.UnaryOp(e.op, inner[0]), ast.UnaryOp(e.op, inner[1])
        elif isinstance(e, ast.Compare):
            left, *parts = [self.split(part) for part in [e.left, *e.comparators]]
            recording, text = ast.Compare(left[0], e.ops, [p[0] for p in parts]), ast.Compare(left[1], e.ops, [p[1] for p in parts])
        elif not isinstance(e, ast.Constant):
            self.operands += 1
            recording, text = call("_balsa_value_", self.operands, e, ast.unparse(e)), ast.Name(f"${self.operands}", ast.Load())
        return ast.copy_location(recording, e), text


def instrument_imports() -> None:
    """Rewrite the student's modules that are imported from now on."""
    original = SourceFileLoader.get_code

    def get_code(loader: SourceFileLoader, name: str) -> CodeType | None:
        if not is_students(loader.path):
            return original(loader, name)
        text = loader.get_data(loader.path)
        tree = Instrumenter(loader.path, DataFlow(ast.parse(text, loader.path))).visit(ast.parse(text, loader.path))
        return compile(ast.fix_missing_locations(tree), loader.path, "exec", dont_inherit=True)

    SourceFileLoader.get_code = get_code  # type: ignore[method-assign, assignment]
    vars(builtins).update(_balsa_ran_=ran, _balsa_value_=value)
