"""Reads evidence for a choice: a column of labels, a column per label, or a column per agent."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from tmesh.formats.evidence.layouts import Notation, TableLayout
from tmesh.formats.messages import blame_line, quote_cell
from tmesh.formats.tables.ids import SPLIT_THE_ROWS, assign_rows, check_names, read_name
from tmesh.formats.tables.numbers import (
    MISSING,
    NO_NUMBER,
    check_decimal_marks,
    is_distribution,
    parse_share,
    read_number,
)
from tmesh.formats.tables.quantities import has_vector, list_measured
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.fusion.encoding import MAX_LABEL_BYTES

#: Each agent's weights by label, or None if it abstains.
Choices = dict[str, dict[str, float] | None]

#: In a log, larger or negative whole numbers are a sensor's counts rather than labels.
_MAX_CLASSES = 1000

_NAME_THE_KIND = (
    "give --kind point for coordinates, --kind direction for a vector's x, y and z, or --kind "
    "choice for labels, or --rename the columns to titles like qw,qx,qy,qz"
)


def read_choices(
    table: Table,
    groups: Sequence[Table],
    layout: TableLayout,
    *,
    kind_chosen: bool,
    columns_chosen: bool,
) -> list[Choices]:
    """Read the agents' evidence for each choice question in a table.

    Each of `groups` holds the rows of `table` for one question, and `layout` gives the columns'
    roles. Raises `InvalidInput` for a bad or repeated entry, such as a negative weight.

    Unless the user asked for a choice (`kind_chosen`), neither measured numbers nor the titles of
    known quantities become labels.

    Some tables have one column per agent. If most titles are numbered alike (``o0``, ``o1``), a
    different title (``truth``) also raises `InvalidInput`. That check is skipped if the user named
    the columns (`columns_chosen`).
    """
    if layout.form is Notation.LABEL:
        check_decimal_marks(table, layout.values[1:])
        read_group = _read_label_column
    elif (
        layout.agent is None
        and len(groups) == len(table.rows)
        and (kind_chosen or not _holds_measurements(table, layout.values))
    ):
        # A question with a single row must have its agents side by side.
        if not kind_chosen:
            _refuse_quantities(table, layout.values)
        if not columns_chosen:
            _check_agent_columns(table, layout.values)
        table.add_note(f"each column is read as an agent's label: {list_titles(layout.values)}")
        read_group = _read_agent_columns
    else:
        layout = _drop_text_columns(table, layout)
        if not kind_chosen:
            _check_probabilities(table, layout.values)
        for column in layout.values:
            _check_label(table, table.header_line, column.title)
        read_group = _read_probability_columns
    questions = [read_group(group, layout) for group in groups]
    reports = (weights for choices in questions for weights in choices.values() if weights)
    check_names(table, "labels", (label for weights in reports for label in weights))
    return questions


def _holds_measurements(table: Table, columns: Sequence[Column]) -> bool:
    """Tell whether most cells are numbers, and some are unlike the numbers of classes."""
    cells = [row.cells[column.position] for row in table.rows for column in columns]
    numbers = [parse_share(cell) for cell in cells if cell not in NO_NUMBER]
    if 2 * numbers.count(None) >= len(numbers):
        return False
    if (has_fractions := any(n % 1 for n in numbers if n)) or not table.is_log:
        return has_fractions
    # Agents mostly agree with one another, and the channels of a sensor do not.
    rows = ([row.cells[column.position] for column in columns] for row in table.rows)
    agreements = sum(2 * max(Counter(row).values()) >= len(row) for row in rows)
    is_numbered = len({column.title.rstrip("0123456789") for column in columns}) == 1
    are_classes = all(0 <= n < _MAX_CLASSES for n in numbers if n)
    return not (are_classes and (is_numbered or 2 * agreements >= len(table.rows)))


def _refuse_quantities(table: Table, columns: Sequence[Column]) -> None:
    """Raise `InvalidInput` if the titles name a vector, or if most name quantities."""
    measured = list_measured([column for column in columns if _has_numbers(table, column)])
    if 2 * len(measured) > len(columns) or has_vector(measured):
        cause = f"{list_titles(measured)} are measurements, but of no known kind of evidence"
        raise table.blame_header(cause, _NAME_THE_KIND)


def _check_probabilities(table: Table, columns: Sequence[Column]) -> None:
    """Raise `InvalidInput` unless columns with unknown titles may be probabilities of labels."""
    _refuse_quantities(table, columns)
    cells = [[row.cells[column.position] for column in columns] for row in table.rows]
    rows = [row for row in cells if not NO_NUMBER.issuperset(row)]
    if rows and not any(map(_is_like_probabilities, rows)):
        cause = f"the titles {list_titles(columns)} are unknown, and no row sums to 1 or 100"
        raise table.blame_header(cause, _NAME_THE_KIND)
    table.add_note(
        f"the titles {list_titles(columns)} are read as labels, as their numbers sum to 1 or 100"
    )


def _is_like_probabilities(cells: Sequence[str]) -> bool:
    in_percent = all(cell.endswith("%") for cell in cells)
    return in_percent or is_distribution([parse_share(cell) or 0.0 for cell in cells])


def _has_numbers(table: Table, column: Column) -> bool:
    return any(parse_share(row.cells[column.position]) is not None for row in table.rows)


def _read_label_column(table: Table, layout: TableLayout) -> Choices:
    """Read each agent's choice from a table with one column of labels.

    If the table also has a column of weights, an agent may have several rows, one for each label.
    """
    if len(layout.values) == 1:
        rows = assign_rows(table, layout.agent)
        return {
            name: None
            if table.is_flagged(row, layout.values)
            else _read_answer(table, row, layout.values[0])
            for name, row in rows.items()
        }
    if layout.agent is None:
        cause = "weights compare the labels of one agent, but no column names the agent"
        raise table.blame_header(cause, "add a column 'agent', or --ignore the weights")
    rows_by_agent: dict[str, list[Row]] = {}
    for row in table.rows:
        rows_by_agent.setdefault(read_name(table, row, layout.agent), []).append(row)
    if len(rows_by_agent) == len(table.rows):
        table.add_note("an agent with a single label gives it full weight")
    return {name: _read_weights(table, rows, layout) for name, rows in rows_by_agent.items()}


def _read_agent_columns(table: Table, layout: TableLayout) -> Choices:
    """Read each agent's choice from a one-row table, whose column titles are the agents' ids."""
    [row] = table.rows
    return {column.title: _read_answer(table, row, column) for column in layout.values}


def _read_probability_columns(table: Table, layout: TableLayout) -> Choices:
    """Read a row for each agent, in which each column holds a label's probability."""
    rows = assign_rows(table, layout.agent)
    return {name: _read_distribution(table, row, layout.values) for name, row in rows.items()}


def _drop_text_columns(table: Table, layout: TableLayout) -> TableLayout:
    """Skip columns without any number, such as remarks, in a table of probabilities by label.

    `layout` lists the columns to read as probabilities. Returns it without the text columns, or
    unchanged if fewer than two columns would remain.
    """
    numeric, textual = list[Column](), list[Column]()
    for column in layout.values:
        (numeric if _has_numbers(table, column) else textual).append(column)
    if len(numeric) < 2 or not textual:
        return layout
    table.add_note(f"columns without numbers are skipped: {list_titles(textual)}")
    return replace(layout, values=numeric)


def _check_agent_columns(table: Table, columns: Sequence[Column]) -> None:
    """Raise `InvalidInput` if one of `columns`, each meant to be an agent, seems not to be one.

    Agents' titles usually differ only in a final number, such as ``o0``, ``o1`` and ``o2``. If most
    titles follow one such pattern, any other title, such as ``truth``, causes the error.
    """
    stems = {column: column.title.rstrip("0123456789") for column in columns}
    [(stem, uses)] = Counter(stems.values()).most_common(1)
    strays = [column for column in columns if stems[column] != stem]
    if 0 < len(strays) < uses:
        cause = f"each column would be an agent, also {list_titles(strays)}"
        raise table.blame_header(cause, "use --ignore, or name the agents with --columns")


def _read_label(table: Table, row: Row, column: Column) -> str:
    label = read_name(table, row, column)
    _check_label(table, row.line, label)
    return label


def _check_label(table: Table, line: int, label: str) -> None:
    if len(label.encode()) > MAX_LABEL_BYTES:
        cause = f"the label {quote_cell(label)} is over {MAX_LABEL_BYTES} bytes long"
        raise blame_line(table.path, line, cause, "shorten it")


def _read_answer(table: Table, row: Row, column: Column) -> dict[str, float] | None:
    cell = row.cells[column.position]
    if cell not in MISSING:
        return {_read_label(table, row, column): 1.0}
    if cell:
        table.add_note(f"{quote_cell(cell)} is read as an abstention, not as a label")
    return None


def _read_weights(
    table: Table, rows: Sequence[Row], layout: TableLayout
) -> dict[str, float] | None:
    label_column, weight_column = layout.values
    weights: dict[str, float] = {}
    for row in rows:
        is_empty = all(row.cells[column.position] in MISSING for column in layout.values)
        if is_empty or table.is_flagged(row, layout.values):
            continue
        label = _read_label(table, row, label_column)
        if label in weights:
            cause = f"this agent already has a weight for {quote_cell(label)}"
            raise table.blame_row(row, cause, SPLIT_THE_ROWS)
        weights[label] = _read_weight(table, row, weight_column)
    if weights and not any(weights.values()):
        fix = "to abstain, leave label and weight empty"
        raise table.blame_row(rows[0], "all weights of this agent are 0", fix)
    return weights or None


def _read_weight(table: Table, row: Row, column: Column) -> float:
    cell = row.cells[column.position]
    share = parse_share(cell.removesuffix("%").rstrip() if column.unit == "%" else cell)
    weight = read_number(table, row, column) if share is None else share
    if weight < 0:
        cause = f"the weight {weight:g} in column {quote_cell(column.title)} is negative"
        raise table.blame_row(row, cause, "write 0 or more")
    return weight


def _read_distribution(
    table: Table, row: Row, columns: Sequence[Column]
) -> dict[str, float] | None:
    if all(row.cells[column.position] in NO_NUMBER for column in columns):
        return None
    fix = (
        "correct it or --ignore a column; for coordinates give --kind point, "
        "and for a question in each row --by COLUMN"
    )
    weights = read_probabilities(table, row, columns, fix)
    total = sum(weights)
    return {column.title: weight / total for column, weight in zip(columns, weights, strict=True)}


def read_probabilities(table: Table, row: Row, columns: Sequence[Column], fix: str) -> list[float]:
    """Read a row's probabilities, one from each of `columns`, without normalising them.

    Raises `InvalidInput`, with `fix` as advice, unless they sum to about 1 or 100. Any other sum
    suggests that the columns hold some other quantity.
    """
    weights = []
    for column in columns:
        cell = row.cells[column.position]
        weight = parse_share(cell)
        if weight is None or weight < 0:
            cause = f"{quote_cell(cell)} in column {quote_cell(column.title)} is no probability"
            raise table.blame_row(row, cause, fix)
        weights.append(weight)
    total = sum(weights)
    in_percent = any(row.cells[column.position].endswith("%") for column in columns)
    if not is_distribution(weights, (1,) if in_percent else (1, 100)):
        mismatch = f"{100 * total:g}%, not 100%" if in_percent else f"{total:g}, not 1 or 100"
        cause = f"as probabilities, {list_titles(columns)} sum to {mismatch}"
        raise table.blame_row(row, cause, fix)
    return weights
