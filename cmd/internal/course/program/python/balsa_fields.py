"""Finds the fields on which a condition depends. The judge prefers conditions about the broken rule."""

from __future__ import annotations

import ast
from collections import defaultdict


def is_condition(e: ast.AST) -> bool:
    return isinstance(e, (ast.Compare, ast.BoolOp)) or isinstance(e, ast.UnaryOp) and isinstance(e.op, ast.Not)


def called(call: ast.Call) -> str:
    return call.func.attr if isinstance(call.func, ast.Attribute) else ast.unparse(call.func)


class DataFlow:
    """The expressions from which the variables, parameters and results of a module's functions get their values."""

    def __init__(self, module: ast.Module) -> None:
        # A key is a function and a variable in it, or "return". A value is a function and an expression in it.
        self.sources: dict[tuple[str, str], list[tuple[str, ast.AST]]] = defaultdict(list)
        functions = [f for f in ast.walk(module) if isinstance(f, ast.FunctionDef)]
        parameters = {f.name: [a.arg for a in f.args.args if a.arg != "self"] for f in functions}
        for f in functions:
            for node in ast.walk(f):
                if isinstance(node, ast.Return) and node.value:
                    self.sources[f.name, "return"].append((f.name, node.value))
                elif isinstance(node, ast.Assign):
                    self.assign(f.name, node.targets[0], node.value)
                elif isinstance(node, (ast.For, ast.comprehension)):
                    self.assign(f.name, node.target, node.iter)
                elif isinstance(node, ast.Call):
                    for name, argument in zip(parameters.get(called(node), []), node.args):
                        self.sources[called(node), name].append((f.name, argument))

    def assign(self, function: str, target: ast.expr, value: ast.expr) -> None:
        if isinstance(target, ast.Name):
            self.sources[function, target.id].append((function, value))
        elif isinstance(target, ast.Tuple):
            values = value.elts if isinstance(value, ast.Tuple) else [value] * len(target.elts)
            for part, source in zip(target.elts, values):
                self.assign(function, part, source)

    def fields(self, function: str, condition: ast.expr) -> str:
        """Return names such as "Index LastLog Log", without those of the other conditions that it combines."""
        names, seen = set(), set()
        left: list[tuple[str, ast.AST]] = [(function, condition)]
        while left:
            function, e = left.pop()
            for node in ast.walk(e):
                if isinstance(node, ast.Attribute):
                    names.add(node.attr.title().replace("_", ""))
                elif isinstance(node, (ast.Name, ast.Call)):
                    key = (function, node.id) if isinstance(node, ast.Name) else (called(node), "return")
                    if key not in seen:
                        seen.add(key)
                        left += [source for source in self.sources[key] if not is_condition(source[1])]
        return " ".join(sorted(names))
