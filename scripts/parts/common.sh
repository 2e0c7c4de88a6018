# shellcheck shell=bash
# The start and the end of every script: it works in the root of the repository, and leaves no process behind.
set -euo pipefail
# shellcheck disable=SC2034 # For scripts that take relative paths.
CALLER_DIRECTORY=$PWD
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."
# su keeps the PATH of the user.
[[ :$PATH: == *:/usr/sbin:* ]] || PATH+=:/usr/sbin:/sbin
# shellcheck source=scripts/parts/sdk.sh
source scripts/parts/sdk.sh

say() { printf '%s\n' "$*"; }
die() { printf 'dev: %s\n' "$*" >&2; exit 1; }

# start_job COMMAND...: runs a command in the background, and sets $!. The job has its own process group, so that `finish` can end it all.
start_job() {
  set -m
  "$@" < /dev/null &
  set +m
}

# Gives files that were written under sudo back to the caller, so that a later build without sudo can replace them.
give_back() {
  [[ $EUID -eq 0 && ${SUDO_UID:-0} != 0 ]] || return 0
  find . -maxdepth 3 -name .git -prune -o \( -name bin -o -name obj -o -name node_modules -o -path ./out \) -prune \
    -exec chown -R --no-dereference "$SUDO_UID:${SUDO_GID:-$SUDO_UID}" {} + 2>/dev/null || true
}

finish() {
  local job running
  running=$(jobs -rp)
  # Signal all jobs first, because a second Ctrl-C ends the wait.
  for job in $running; do kill -- "-$job" 2>/dev/null || true; done
  for job in $running; do wait "$job" 2>/dev/null || true; done
  stop_compiler
  give_back
}
trap finish EXIT
