#!/usr/bin/env bash
# Runs every command and code block of the documents as a reader would; .ci/docs/guide.py says how. A reader has none of the pinned tools.
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit
PATH=${PATH//"$PWD/.build/venv/bin:"/}
# For CMake, if `make setup` had to unpack it.
PATH=$PATH:$PWD/.build/bin
exec .build/venv/bin/python .ci/docs/guide.py "$@"
