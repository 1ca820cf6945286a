"""Parses expressions. The methods are in the order of precedence, lowest first.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/s3-select-sql-reference-operators.html
"""

from __future__ import annotations

from collections.abc import Callable

from bleepstore_select.query_error import QueryError
from bleepstore_select.sql.syntax_tree import Node, Step
from bleepstore_select.sql.tokens import Cursor, Token

RESERVED = frozenset(
    """AND AS BETWEEN BY CASE CAST CROSS DISTINCT ELSE END ESCAPE EXCEPT FALSE FOR FROM FULL GROUP HAVING IN
    INNER INTERSECT IS JOIN LEFT LIKE LIMIT MISSING NOT NULL OFFSET ON OR ORDER RIGHT SELECT THEN TRUE UNION
    WHEN WHERE WITH""".split()  # noqa: SIM905
)
"""Words that are names only in double quotes or after a dot."""
TYPES = {
    **dict.fromkeys(("INT", "INTEGER", "BIGINT", "SMALLINT"), "int"),
    **dict.fromkeys(("FLOAT", "REAL", "DOUBLE"), "float"),
    **dict.fromkeys(("DECIMAL", "NUMERIC"), "decimal"),
    **dict.fromkeys(("STRING", "VARCHAR", "CHAR"), "text"),
    **dict.fromkeys(("BOOL", "BOOLEAN"), "bool"),
    "TIMESTAMP": "timestamp",
}
DATE_PARTS = ("YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND")
ARITY = {
    **dict.fromkeys(("COUNT", "SUM", "AVG", "MIN", "MAX"), (1, 1)),
    **dict.fromkeys(("CHAR_LENGTH", "CHARACTER_LENGTH", "LOWER", "UPPER", "TO_TIMESTAMP"), (1, 1)),
    **dict.fromkeys(("NULLIF", "TO_STRING", "EXTRACT"), (2, 2)),
    **dict.fromkeys(("DATE_ADD", "DATE_DIFF", "TRIM"), (3, 3)),
    "SUBSTRING": (2, 3),
    "COALESCE": (1, 1000),
    "UTCNOW": (0, 0),
}
"""All functions, with their least and greatest number of arguments."""


class ExpressionParser:
    def __init__(self, cursor: Cursor) -> None:
        self._cursor = cursor

    def expression(self) -> Node:
        return self._chain("OR", lambda: self._chain("AND", self._negation))

    def _chain(self, keyword: str, operand: Callable[[], Node]) -> Node:
        operands = [operand()]
        while self._cursor.accept(keyword):
            operands.append(operand())
        return Node(keyword, operands[0].position, tuple(operands)) if operands[1:] else operands[0]

    def _negation(self) -> Node:
        if token := self._cursor.accept("NOT"):
            return Node("NOT", token.position, (self._negation(),))
        return self._comparison()

    def _comparison(self) -> Node:
        cursor = self._cursor
        left = self._concatenation()
        while True:
            if token := cursor.accept("=", "<>", "!=", "<", "<=", ">", ">="):
                left = Node("compare", token.position, (left, self._concatenation()), token.text)
                continue
            if cursor.accept("IS"):
                negated = cursor.accept("NOT")
                if not (token := cursor.accept("NULL", "MISSING", "TRUE", "FALSE")):
                    raise cursor.unexpected("ParseExpectedKeyword", "NULL, MISSING, TRUE or FALSE")
                left = Node("IS", token.position, (left,), token.keyword)
            else:
                negated = cursor.accept("NOT")
                if not (token := cursor.accept("BETWEEN", "IN", "LIKE")):
                    if negated:
                        raise cursor.unexpected("ParseExpectedKeyword", "BETWEEN, IN or LIKE")
                    return left
                if token.keyword == "IN" and cursor.peek().kind in ("word", "name"):
                    left = Node("IN array", token.position, (left, self._term()))
                else:
                    left = Node(token.keyword, token.position, (left, *self._operands(token.keyword)))
            if negated:
                left = Node("NOT", negated.position, (left,))

    def _operands(self, keyword: str) -> list[Node]:
        cursor = self._cursor
        if keyword == "IN":
            closing = "]" if cursor.accept("[") else cursor.expect("(") and ")"
            operands = self._list()
            cursor.expect(closing)
            return operands
        operands = [self._concatenation()]
        if cursor.expect("AND") if keyword == "BETWEEN" else cursor.accept("ESCAPE"):
            operands.append(self._concatenation())
        return operands

    def _list(self) -> list[Node]:
        nodes = [self.expression()]
        while self._cursor.accept(","):
            nodes.append(self.expression())
        return nodes

    def _concatenation(self) -> Node:
        return self._chain("||", lambda: self._arithmetic(("+", "-"), self._product))

    def _product(self) -> Node:
        return self._arithmetic(("*", "/", "%"), self._signed)

    def _arithmetic(self, symbols: tuple[str, ...], operand: Callable[[], Node]) -> Node:
        left = operand()
        while token := self._cursor.accept(*symbols):
            left = Node("arithmetic", token.position, (left, operand()), token.text)
        return left

    def _signed(self) -> Node:
        if token := self._cursor.accept("-", "+"):
            return Node("sign", token.position, (self._signed(),), token.text)
        return self._term()

    def _term(self) -> Node:
        cursor = self._cursor
        token = cursor.peek()
        if token.kind in ("number", "string", "timestamp"):
            return Node(token.kind, token.position, text=cursor.take().text)
        if cursor.accept("TRUE", "FALSE", "NULL", "MISSING"):
            return Node("constant", token.position, text=token.keyword)
        if cursor.accept("("):
            inner = self.expression()
            cursor.expect(")")
            return inner
        if cursor.accept("CASE"):
            return self._case(token)
        if cursor.accept("CAST"):
            return self._cast(token)
        if token.keyword in ("SELECT", "WITH"):
            raise QueryError("UnsupportedSqlStructure", "Subqueries are not supported", token.position)
        if token.kind not in ("word", "name") or token.keyword in RESERVED:
            raise cursor.unexpected("ParseExpectedExpression", "an expression")
        cursor.take()
        if token.kind == "word" and cursor.accept("("):
            return self._call(token)
        return Node("path", token.position, path=(Step(token.kind, token.text), *self.steps()))

    def steps(self) -> tuple[Step, ...]:
        """The rest of a path."""
        cursor = self._cursor
        steps = []
        while opening := cursor.accept(".", "["):
            token = cursor.peek()
            dot = opening.text == "."
            if token.keyword == "*":
                steps.append(Step(".*" if dot else "[*]"))
            elif dot and token.kind in ("word", "name"):
                steps.append(Step(token.kind, token.text))
            elif not dot and token.kind == "string":
                steps.append(Step("name", token.text))
            elif not dot and token.kind == "number" and token.text.isdecimal() and len(token.text) < 10:
                steps.append(Step("index", str(int(token.text))))
            else:
                raise cursor.unexpected("ParseInvalidPathComponent", "a name" if dot else "an index")
            cursor.take()
            if not dot:
                cursor.expect("]")
        return tuple(steps)

    def _case(self, start: Token) -> Node:
        """Parse a CASE. The arguments are pairs of condition and result, and then the result of ELSE."""
        cursor = self._cursor
        arguments = []
        subject = None if cursor.peek().keyword == "WHEN" else self.expression()
        when: Token | None = cursor.expect("WHEN", "ParseExpectedWhenClause")
        while when:
            condition = self.expression()
            if subject is not None:
                condition = Node("compare", when.position, (subject, condition), "=")
            cursor.expect("THEN")
            arguments += [condition, self.expression()]
            when = cursor.accept("WHEN")
        otherwise = (
            self.expression() if cursor.accept("ELSE") else Node("constant", start.position, text="NULL")
        )
        cursor.expect("END")
        return Node("CASE", start.position, (*arguments, otherwise))

    def _cast(self, start: Token) -> Node:
        cursor = self._cursor
        cursor.expect("(", "ParseExpectedLeftParenAfterCast")
        operand = self.expression()
        cursor.expect("AS")
        if not (name := cursor.accept(*TYPES)):
            raise cursor.unexpected("ParseExpectedTypeName", "BOOL, INT, FLOAT, DECIMAL, STRING or TIMESTAMP")
        digits = self._list() if TYPES[name.keyword] == "decimal" and cursor.accept("(") else []
        if digits:
            cursor.expect(")")
        cursor.expect(")")
        return Node("CAST", start.position, (operand, *digits), TYPES[name.keyword])

    def _call(self, start: Token) -> Node:
        name = start.keyword
        if name not in ARITY:
            raise QueryError("UnsupportedFunction", f"Unknown function {start}", start.position)
        arguments = self._arguments(name)
        self._cursor.expect(")", "ParseExpectedRightParenBuiltinFunctionCall")
        minimum, maximum = ARITY[name]
        if not minimum <= len(arguments) <= maximum:
            message = f"Wrong number of arguments ({len(arguments)}) for {name}"
            raise QueryError("EvaluatorInvalidArguments", message, start.position)
        return Node("call", start.position, tuple(arguments), name)

    def _arguments(self, name: str) -> list[Node]:
        """Parse the arguments of a function. Keywords among them become string literals."""
        cursor = self._cursor
        first = cursor.peek()
        if first.keyword == ")":
            return []
        if cursor.accept("*"):
            if name != "COUNT":
                raise QueryError("ParseUnsupportedCallWithStar", "Only COUNT accepts *", first.position)
            return [Node("number", first.position, text="1")]
        if name in ("EXTRACT", "DATE_ADD", "DATE_DIFF"):
            parts = (*DATE_PARTS, "TIMEZONE_HOUR", "TIMEZONE_MINUTE") if name == "EXTRACT" else DATE_PARTS
            if not cursor.accept(*parts):
                raise cursor.unexpected("ParseExpectedDatePart", ", ".join(parts))
            cursor.expect("FROM" if name == "EXTRACT" else ",")
            return [Node("string", first.position, text=first.keyword.lower()), *self._list()]
        if name == "TRIM":
            return self._trim_arguments(first)
        arguments = self._list()
        if name == "SUBSTRING" and len(arguments) == 1 and cursor.accept("FROM"):
            arguments.append(self.expression())
            if cursor.accept("FOR"):
                arguments.append(self.expression())
        return arguments

    def _trim_arguments(self, first: Token) -> list[Node]:
        """Parse the arguments of TRIM: side, characters and string."""
        cursor = self._cursor
        side = Node("string", first.position, text="BOTH")
        if cursor.accept("LEADING", "TRAILING", "BOTH"):
            side = side._replace(text=first.keyword)
        space = side._replace(text=" ")
        operand = space if cursor.peek().keyword == "FROM" else self.expression()
        return [side, operand, self.expression()] if cursor.accept("FROM") else [side, space, operand]
