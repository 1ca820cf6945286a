"""Parses ``SELECT list FROM S3Object[path] [[AS] alias] [WHERE condition] [LIMIT number]``.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/s3-select-sql-reference-select.html
"""

from __future__ import annotations

from bleepstore_select.query_error import QueryError
from bleepstore_select.sql.expression_parser import RESERVED, ExpressionParser
from bleepstore_select.sql.syntax_tree import Item, Node, Statement, Step
from bleepstore_select.sql.tokens import Cursor

_JOINS = (",", "JOIN", "INNER", "LEFT", "RIGHT", "FULL", "CROSS")
_CLAUSES = ("GROUP", "ORDER", "HAVING", "UNION", "INTERSECT", "EXCEPT", "OFFSET", "DISTINCT")
MAX_LIMIT = 2**62 - 1


def parse(expression: str) -> Statement:
    """Parse a SELECT statement. Raises QueryError with the position."""
    cursor = Cursor(expression)
    parser = ExpressionParser(cursor)
    cursor.expect("SELECT", "ParseUnsupportedSelect")
    _refuse_clause(cursor)
    if cursor.peek().keyword == "FROM":
        raise cursor.unexpected("ParseEmptySelect", "* or an expression")
    items = [_item(cursor, parser)]
    while cursor.accept(","):
        items.append(_item(cursor, parser))
    cursor.expect("FROM", "ParseSelectMissingFrom")
    table = cursor.peek()
    if table.kind not in ("word", "name") or table.text.upper() != "S3OBJECT":
        raise cursor.unexpected("InvalidDataSource", "S3Object")
    cursor.take()
    source = Node("path", table.position, path=parser.steps())
    alias = _alias(cursor)
    if join := cursor.accept(*_JOINS):
        raise QueryError("MultipleDataSourcesUnsupported", "Joins are not supported", join.position)
    where = parser.expression() if cursor.accept("WHERE") else None
    _refuse_clause(cursor)
    limit = _limit(cursor) if cursor.accept("LIMIT") else None
    _refuse_clause(cursor)
    cursor.accept(";")
    if cursor.peek().kind != "end":
        raise cursor.unexpected("ParseUnexpectedToken", "the end of the expression")
    return Statement(() if _is_star(items, alias) else tuple(items), source, alias, where, limit)


def _refuse_clause(cursor: Cursor) -> None:
    if clause := cursor.accept(*_CLAUSES):
        name = clause.keyword + (" BY" if clause.keyword in ("GROUP", "ORDER") else "")
        raise QueryError("UnsupportedSqlStructure", f"S3 Select does not support {name}", clause.position)


def _item(cursor: Cursor, parser: ExpressionParser) -> Item:
    if star := cursor.accept("*"):
        return Item(Node("path", star.position, path=(Step(".*"),)), None)
    return Item(parser.expression(), _alias(cursor))


def _is_star(items: list[Item], alias: str | None) -> bool:
    for expression, _ in items:
        path = expression.path
        if not path or path[-1].kind != ".*" or len(path) > 2:
            continue
        if len(items) > 1:
            code = "ParseAsteriskIsNotAloneInSelectList"
            raise QueryError(code, "No other expression is allowed alongside *", expression.position)
        if len(path) == 2 and path[0].text.lower() not in ((alias or "").lower(), "s3object"):
            raise QueryError("InvalidTableAlias", f"Unknown table {path[0].text[:40]!r}", expression.position)
        return True
    return False


def _alias(cursor: Cursor) -> str | None:
    required = cursor.accept("AS")
    token = cursor.peek()
    if token.kind == "name" or (token.kind == "word" and token.keyword not in RESERVED):
        return cursor.take().text
    if required:
        raise cursor.unexpected("ParseExpectedIdentForAlias", "a name")
    return None


def _limit(cursor: Cursor) -> int:
    token = cursor.peek()
    if token.keyword == "-":
        raise QueryError("EvaluatorNegativeLimit", "LIMIT must not be negative", token.position)
    if token.kind != "number" or not token.text.isdecimal() or len(token.text) > 40:
        raise cursor.unexpected("ParseExpectedNumber", "a whole number")
    return min(int(cursor.take().text), MAX_LIMIT)
