#!/usr/bin/env bash
# `timed_shell.sh target=NAME COMMAND`: the shell of make if STAGE_TIMES is set. It appends the target and the
# seconds of the command (elapsed, user, system) to that file, and the word "failed" if the command failed.
target=${1#target=}
[ -n "$target" ] || exec /bin/sh -c "$2" # $(shell ...)
TIMEFORMAT="$target %0R %0U %0S"
{ time /bin/sh -c "$2" 2>&9 9>&-; } 9>&2 2>> "$STAGE_TIMES"
status=$?
[ $status = 0 ] || echo "$target 0 0 0 failed" >> "$STAGE_TIMES"
exit $status
