"""Run the command line as `python -m tmesh`."""

import sys

from tmesh.cli import main

if __name__ == "__main__":
    sys.exit(main())
