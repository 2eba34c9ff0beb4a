#!/bin/sh
# Reads a meter that only one machine may use at a time, and sends the readings to an archive.
#
#     huddle lock meter -- ./meter.sh ARCHIVE
#
# Run that on each machine, under a service manager that restarts it. The member ARCHIVE runs
# `huddle subscribe readings`. SIGHUP reloads, and SIGTERM stops. meter.py is the same service in Python.
archive=${1:?usage: huddle lock meter -- meter.sh ARCHIVE}

if [ $# -eq 2 ]; then
    trap '' HUP
    trap 'exit 0' TERM
    number=0
    while :; do
        number=$((number + 1))
        batch=$HUDDLE_LOCK_TOKEN-$2-$number
        echo "read $batch"
        if printf "$batch/%s\n" 0 1 2 | huddle publish readings --to "$archive" >/dev/null; then
            echo "sent $batch"
        else
            echo "unconfirmed $batch"
        fi
        sleep 0.3
    done
fi

trap 'echo reloaded' HUP
echo "active $HUDDLE_LOCK_TOKEN ${HUDDLE_NODE:-}"
# Even a worker in a session of its own ends before another machine gets the lock.
setsid "$0" "$archive" water &
setsid "$0" "$archive" power &
until wait; do :; done
