#!/bin/sh
# Runs Redis or its Sentinel on one node, or tests whether failover is ready. The first node begins as the master.
set -eu
cd "$HUDDLE_DATA"
master=$(getent hosts "${HUDDLE_NODES%%,*}" | cut -d' ' -f1)

# Both programs rewrite their files, so a restart keeps what they have learned.
case $1 in
server)
    [ -e redis.conf ] || {
        printf '%s\n' 'protected-mode no' 'appendonly yes' 'appendfsync always' 'repl-diskless-sync-delay 0'
        [ "$HUDDLE_NODE" = "${HUDDLE_NODES%%,*}" ] || echo "replicaof $master 6379"
    } >redis.conf
    exec redis-server ./redis.conf
    ;;
sentinel)
    [ -e sentinel.conf ] || {
        # A Sentinel asks its master for the replicas only every ten seconds.
        until redis-cli -h "$master" info replication | grep -q '^connected_slaves:2'; do sleep 0.1; done
        printf 'sentinel %s\n' "monitor store $master 6379 2" 'down-after-milliseconds store 1000' \
            'failover-timeout store 2000' >sentinel.conf
    }
    exec redis-sentinel ./sentinel.conf
    ;;
ready) redis-cli -p 26379 sentinel ckquorum store | grep '^OK 3 ' ;;
esac
