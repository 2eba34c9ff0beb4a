# shellcheck shell=bash disable=SC2154 # Tools/test sources this file, and sets the variables.
# The first test tier. It adds a few test targets to the demo's build, and needs no other program than Python.

core_targets=MeshWireTests,MeshCryptoTests,MeshTransportTests,MeshConsensusTests,MeshSessionTests,DaemonTests
# Unoptimized, these take several times as long as all the others together.
slow_tests='ConnectionLongevityTests|ConnectionRateTests|ConnectionReliableTests/mixed|RandomHistoryTests'
slow_daemon_tests='OfficeTests/containers'
# These need a newer libsodium or a Python package.
dependent_tests='AEGISTests|CrossCheckTests'

# One process runs one daemon test at a time, so the other core takes these.
background_daemon_tests='^DaemonTests.OfficeTests'

simulate_core() {
    run_tests "office tests" --no-parallel --filter "$background_daemon_tests" --skip "$slow_daemon_tests"
    run_tests "protocol tests" --filter '^Mesh' --skip "$slow_tests|$dependent_tests"
    counted "simulation" "$limit" Tools/sweep 1..4
    counted "consensus" "$limit" Tools/sweep 1..2 --layer consensus
}

test_real_nodes() {
    if has_package python3; then
        counted "real nodes" "$limit" env PYTHONPATH=Sources/Clients/python:Tests/Rooms \
            python3 -B -m unittest test_one_version
    else
        counted "real nodes" 10 echo "skipped: the tests of real nodes need python3"
    fi
    counted "demo" 120 Tools/demo
}

test_core() {
    prepare
    has_package python3 || install_packages python3
    products=$root/.build/debug
    export HUDDLE_PROGRAM=$products/huddle
    counted "build" "$build_limit" env HUDDLE_TEST_TARGETS=HuddleCommand,$core_targets "${quick_build[@]}" \
        --build-tests || return

    # Real nodes mostly wait, but they have real timeouts. So the other phases give way to them.
    in_background test_real_nodes
    renice 10 $BASHPID >/dev/null 2>&1
    in_background simulate_core
    run_tests "daemon tests" --no-parallel --filter '^DaemonTests' --skip "$background_daemon_tests"
    finish_background simulate_core
    finish_background test_real_nodes

    cat <<'TEXT'

These were the core tests. To run what they leave out:
  Tools/test --all      the commands, the Swift and Python APIs, playback, browsers, scenarios and slow tests
  Tools/test --ci       also the optimized program, and more seeds
  Tools/release-check   also long sweeps, mutants, sanitizers, fuzzers and the installation

TEXT
}
