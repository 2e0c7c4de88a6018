#!/bin/sh
# POST /cgi-bin/run: runs the body as a script, and answers with its output. The status is 500 if a command fails.
export PATH=/bin:/sbin
if output=$(sh -ec "$(head -c "$CONTENT_LENGTH")" 2>&1 < /dev/null); then
  printf 'Content-Type: text/plain\r\n\r\n%s\n' "$output"
else
  printf 'Status: 500 Failed\r\nContent-Type: text/plain\r\n\r\n%s\n' "$output"
fi
