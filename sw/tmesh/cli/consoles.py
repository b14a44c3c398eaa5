"""Rich's consoles for standard output and standard error."""

from rich.console import Console

# Rich would take `[b]` and `:a:` in a user's text for commands, and break a long path into lines.
console = Console(markup=False, emoji=False, highlight=False, soft_wrap=True)
notes = Console(stderr=True, markup=False, emoji=False, highlight=False, soft_wrap=True)
