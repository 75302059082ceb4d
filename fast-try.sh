#!/bin/sh
# Runs a local RingLedger cluster: ./fast-try.sh start. Requires Node.js with npm; the first
# run installs what it needs into this directory. ./fast-try.sh --help lists the commands.
set -e
here=$(dirname -- "$(readlink -f -- "$0")")
if ! command -v node >/dev/null 2>&1; then
  echo "fast-try.sh: node is not found; install Node.js from https://nodejs.org" >&2
  exit 1
fi
node "$here/scripts/bootstrap.mjs" --runtime
exec node "$here/packages/cli/bin/quick-start.mjs" "$@"
