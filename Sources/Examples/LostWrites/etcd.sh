#!/bin/sh
# Runs one member of an etcd cluster that has a member on each node.
set -eu
members=$(echo "$HUDDLE_NODES" | sed -E 's|([^,]+)|\1=http://\1:2380|g')
exec etcd --name "$HUDDLE_NODE" --data-dir "$HUDDLE_DATA" --initial-cluster "$members" \
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "http://$HUDDLE_NODE:2380" \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "http://$HUDDLE_NODE:2379"
