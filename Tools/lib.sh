# Shared by the tools: the preparation of a machine and the timing of phases. Sourced, not run.

set -uo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root" || exit 1

# What a build needs and what only some tests use, as Debian and Ubuntu name it.
needed_packages=(libsodium-dev libqrencode-dev libmicrohttpd-dev libgnutls28-dev libsqlite3-dev libsystemd-dev
    libarchive-dev libuchardet-dev pkg-config)
test_packages=(iproute2 python3 mpv ffmpeg dbus-daemon playerctl openssl zbar-tools zsh fish groff-base
    openssh-server openssh-client nftables procps wireguard-go wireguard-tools python3-dbus python3-gi
    chromium chromium-driver python3-selenium tshark tcpdump gcc xdg-user-dirs systemd
    iputils-ping iperf3 redis-server redis-sentinel etcd-server nats-server)

# The latest release, with which Tools/check-api compares, and the commit whose files are not linted.
# shellcheck disable=SC2034 # Used by the scripts that source this one.
release=a0e23370 lint_baseline=48e4a48

# The release of libsodium inside the shipped program, and where it is built.
shipped_sodium=1.0.22
shipped_sodium_path=$root/.build/shipped-sodium/$shipped_sodium

# The folder for what outlasts a clone: the build cache, and the results of Tools/release-check.
# shellcheck disable=SC2034
cache_home=$(realpath -m -- "${HUDDLE_CACHE:-${XDG_CACHE_HOME:-${HOME:-$root/.build}/.cache}}")

# Tools and tests give their nodes folders of their own, which this would override.
unset HUDDLE_HOME

# The tests look for the published cryptographic vectors beside the clone, and so must those of a copy.
[ ! -d ../shared/vectors ] || export HUDDLE_VECTORS=${HUDDLE_VECTORS:-$root/../shared/vectors}

# Whether this is the copy of the working tree in which Tools/cached runs its command.
is_in_cache() { [ "${HUDDLE_CACHED_TREE:-}" -ef "$root" ]; }

# The time limit of a phase that compiles. It may take any time, but not ten minutes without progress.
# shellcheck disable=SC2034
build_limit=idle:600

say() { printf '%s\n' "$*" >&2; }

# Ends with 77, "cannot run here", after saying what to do.
cannot() {
    say "huddle: $1"
    shift
    local line
    for line in "$@"; do say "  $line"; done
    exit 77
}

# Puts a Swift toolchain of at least 6.3 on the path.
find_swift() {
    local place version
    if ! command -v swift >/dev/null 2>&1; then
        for place in "${HOME:-/root}/.local/share/swiftly/bin" /opt/swift/usr/bin \
            /usr/share/swift/usr/bin /usr/libexec/swift/bin; do
            [ -x "$place/swift" ] && PATH="$place:$PATH" && break
        done
    fi
    command -v swift >/dev/null 2>&1 || cannot "Swift is not installed, or not on the PATH." \
        "Huddle needs Swift 6.3 or later. Install it from https://www.swift.org/install/linux/" \
        "(Debian 12 and Ubuntu 22.04 or later have ready packages), then run this again:" \
        "  export PATH=/where/you/unpacked/it/usr/bin:\$PATH"
    version=$(swift --version 2>/dev/null | sed -n 's/.*Swift version \([0-9]*\.[0-9]*\).*/\1/p' | head -n 1)
    if [ -z "$version" ]; then
        cannot "'$(command -v swift)' does not run here." \
            "Run 'swift --version' to see what it lacks; its packages are listed at" \
            "https://www.swift.org/install/linux/"
    fi
    if [ "${version%%.*}" -lt 6 ] || { [ "${version%%.*}" -eq 6 ] && [ "${version#*.}" -lt 3 ]; }; then
        cannot "Swift $version is too old; Huddle needs 6.3 or later." \
            "Get it from https://www.swift.org/install/linux/"
    fi
}

# Whether a package's content is here, however it came here.
has_package() {
    case $1 in
    libsodium-dev) pkg-config --exists libsodium 2>/dev/null || [ -e /usr/include/sodium.h ] ;;
    libqrencode-dev) pkg-config --exists libqrencode 2>/dev/null || [ -e /usr/include/qrencode.h ] ;;
    libmicrohttpd-dev) pkg-config --exists libmicrohttpd 2>/dev/null || [ -e /usr/include/microhttpd.h ] ;;
    libgnutls28-dev) pkg-config --exists gnutls 2>/dev/null || [ -e /usr/include/gnutls/x509.h ] ;;
    libarchive-dev) pkg-config --exists libarchive 2>/dev/null || [ -e /usr/include/archive.h ] ;;
    libuchardet-dev) pkg-config --exists uchardet 2>/dev/null || [ -e /usr/include/uchardet/uchardet.h ] ;;
    chromium-driver) command -v chromedriver ;;
    python3-selenium) /usr/bin/python3 -c 'import selenium' 2>/dev/null ;;
    node-typescript) command -v tsc ;;
    libsqlite3-dev) [ -e /usr/include/sqlite3.h ] || pkg-config --exists sqlite3 2>/dev/null ;;
    libsystemd-dev) [ -e /usr/include/systemd/sd-bus.h ] ;;
    python3-dbus) /usr/bin/python3 -c 'import dbus' 2>/dev/null ;;
    python3-gi) /usr/bin/python3 -c 'import gi' 2>/dev/null ;;
    python3-venv) /usr/bin/python3 -c 'import ensurepip' 2>/dev/null ;;
    python3-pip | python3-pytest | python3-setuptools | python3-wheel) /usr/bin/python3 -c "import ${1#*-}" 2>/dev/null ;;
    iproute2) command -v ip ;;
    iputils-ping) command -v ping ;;
    xdg-user-dirs) command -v xdg-user-dir ;;
    zbar-tools) command -v zbarimg ;;
    groff-base) command -v groff ;;
    openssh-server) [ -x /usr/sbin/sshd ] ;;
    openssh-client) command -v ssh ;;
    nftables) [ -x /usr/sbin/nft ] ;;
    wireguard-tools) command -v wg ;;
    ngtcp2-client) command -v gtlsclient ;;
    ngtcp2-server) [ -x /usr/sbin/gtlsserver ] ;;
    libenet-dev) pkg-config --exists libenet 2>/dev/null ;;
    gnuplot-nox) command -v gnuplot ;;
    etcd-server) command -v etcd ;;
    nats-server) [ -x /usr/sbin/nats-server ] ;;
    procps) command -v pgrep ;;
    binutils) command -v strip ;;
    dpkg-dev) command -v dpkg-shlibdeps ;;
    *) command -v "$1" ;;
    esac >/dev/null
}

# Installs Debian packages; fails, and says nothing, where that is not possible.
install_packages() {
    local sudo=()
    command -v apt-get >/dev/null 2>&1 || return 1
    if [ "$(id -u)" -ne 0 ]; then
        sudo -n true 2>/dev/null || return 1
        sudo=(sudo -n)
    fi
    "${sudo[@]}" "$root/Tools/support/install-packages" "$@"
}

missing_of() {
    local package
    for package in "$@"; do has_package "$package" || printf '%s\n' "$package"; done
}

# Installs those of the named Debian packages that are missing, or exits with instructions.
require() {
    local missing
    mapfile -t missing < <(missing_of "$@")
    [ ${#missing[@]} -eq 0 ] && return
    say "huddle: installing ${missing[*]} ..."
    install_packages "${missing[@]}" && return
    cannot "cannot install the required packages: ${missing[*]}" \
        "On Debian or Ubuntu, run: sudo apt-get update && sudo apt-get install ${missing[*]}" \
        "On other systems, install the equivalent packages. Then try again."
}

require_commit() {
    git cat-file -e "$1^{commit}" 2>/dev/null ||
        cannot "this check needs commit $1." "In a shallow clone, run: git fetch --unshallow"
}

require_writable() {
    mkdir -p "$1" 2>/dev/null && [ -w "$1" ] && return
    say "huddle: cannot write to $1; choose another folder"
    exit 1
}

# Makes the machine ready to build: Swift, and the libraries of Debian.
prepare() {
    find_swift
    require "${needed_packages[@]}"
}

# What some tests use beside that. Without it they are skipped and say so.
prepare_tests() {
    prepare
    require git procps shfmt python3 python3-venv python3-pytest python3-setuptools python3-wheel
    local missing
    mapfile -t missing < <(missing_of "${test_packages[@]}")
    if [ ${#missing[@]} -gt 0 ]; then
        say "huddle: installing ${missing[*]} for some tests ..."
        install_packages "${missing[@]}" ||
            say "huddle: without ${missing[*]} some tests are skipped."
    fi
    prepare_python
}

# Finds or makes a Python that has another implementation of Noise, for the cross-check. It lives in
# the build folder; without a network the test is skipped and says so.
prepare_python() {
    local own=$root/.build/python
    "${HUDDLE_PYTHON:-python3}" -c 'import noise' 2>/dev/null && return
    if ! "$own/bin/python3" -c 'import noise' 2>/dev/null; then
        command -v python3 >/dev/null 2>&1 || return
        {
            rm -rf "$own"
            mkdir -p "$root/.build"
            timeout 60 python3 -m venv "$own" &&
                timeout 120 "$own/bin/python3" -m pip install -q noiseprotocol
        } >/dev/null 2>&1 || return
    fi
    export HUDDLE_PYTHON=$own/bin/python3
}

# The quick build: an ordinary debug build. Line tables are enough for backtraces and profiles, and take
# less time than full debug information. SwiftPM needs the index to discover tests. Each batch of files
# loads all imports again, so large batches compile faster.
line_tables=(-debug-info-format none -Xswiftc -gline-tables-only)
quick_build=(swift build "${line_tables[@]}" -Xswiftc -driver-batch-size-limit -Xswiftc 200)

# The checked build, for tests and sweeps: see Package.swift.
checked_flags=(-c release -debug-info-format none -Xswiftc -enable-testing)
checked_path=$root/.build/checked
checked_build=(env HUDDLE_CHECKED=1 swift build "${checked_flags[@]}")

# With HUDDLE_STRICT=1 its warnings are errors, and it emits symbol graphs for Tools/docs. It then has a folder
# of its own, so that switching does not rebuild it.
if [ -n "${HUDDLE_STRICT:-}" ]; then
    checked_path=$root/.build/checked-strict
    graphs=$checked_path/documentation/graphs
    checked_build=(env "HUDDLE_SYMBOL_GRAPHS=$graphs" "${checked_build[@]}" -Xswiftc -warnings-as-errors)
    mkdir -p "$graphs"
fi

# Brings the checked build of the whole package up to date.
build_checked() { "${checked_build[@]}" --scratch-path "$checked_path" --build-tests; }

# module_map_flags PACKAGE BUILD: prints the compiler flags that find a built package's C modules, one per line.
module_map_flags() {
    local map
    for map in "$1"/Sources/System/*/module.modulemap "$2"/C*.build/module.modulemap; do
        [ ! -f "$map" ] || printf '%s\n' -Xcc "-fmodule-map-file=$map"
    done
}

# Sets `huddle` to HUDDLE_PROGRAM, or else makes the shipped build and sets it to that.
build_huddle() {
    huddle=${HUDDLE_PROGRAM:-$root/.build/release/huddle}
    [ -n "${HUDDLE_PROGRAM:-}" ] || build_shipped huddle
}

# Debian 12's libsodium lacks AEGIS-256, which encrypts four times as fast as its AES-GCM.
build_shipped_sodium() {
    [ ! -f "$shipped_sodium_path/libsodium.a" ] || return 0
    say "huddle: building libsodium $shipped_sodium ..."
    mkdir -p "$logs"
    Tools/support/build-sodium "$shipped_sodium_path" >"$logs/libsodium.log" 2>&1 && return
    say "huddle: that has failed, so the program uses the system's slower one; see $logs/libsodium.log"
    return 1
}

# Prints the path of an object file that names the commit. The path depends on the commit, because SwiftPM
# links again only if the command has changed.
compile_commit() {
    local commit object source=Sources/System/CBuildInfo
    commit=${HUDDLE_COMMIT:-$(git describe --always --dirty --abbrev=12 --exclude '*' 2>/dev/null || echo unknown)}
    object=$root/.build/commit/${commit//\//-}.o
    rm -rf "${object%/*}"
    mkdir -p "${object%/*}"
    clang -c -fPIC -I $source/include "-DHUDDLE_COMMIT=\"$commit\"" -o "$object" $source/CBuildInfo.c && echo "$object"
}

# build_shipped PRODUCT: makes the shipped build, in .build/release.
build_shipped() {
    # The Swift runtime is linked statically, so the executable also runs on machines without Swift.
    local flags=(--static-swift-stdlib "${line_tables[@]}") library object
    for library in CoreFoundation _FoundationICU _FoundationCShims _FoundationCollections swiftSynchronization; do
        flags+=(-Xlinker "-l$library")
    done
    if [ "$1" = huddle ] && build_shipped_sodium; then
        for library in --whole-archive "$shipped_sodium_path/libsodium.a" --no-whole-archive --as-needed; do
            flags+=(-Xlinker "$library")
        done
    fi
    if [ "$1" = huddle ]; then
        object=$(compile_commit) || exit 1
        flags+=(-Xlinker "$object")
    fi
    [ -x .build/release/huddle ] || say "huddle: the first optimized build takes 10 to 20 minutes on two cores"
    env -u HUDDLE_CHECKED -u HUDDLE_TEST_TARGETS swift build -c release --product "$1" "${flags[@]}" >&2 || exit 1
}

# On a terminal, shows the latest line of a phase's output beside its name.
show_progress() {
    [ -t 1 ] || exec cat >/dev/null
    local line
    while read -r line; do printf '\r%-22s%s\e[K' "$1" "${line:0:56}"; done
    printf '\r%-22s\e[K' "$1"
}

# phase NAME SECONDS COMMAND…: runs a command with a time limit, keeps its output, prints how it
# went; on a failure, the end of the output. Failures are counted and the next phase still runs.
phases_failed=()
logs=$root/.build/logs
started=$SECONDS
phase() {
    local name=$1 limit=$2 begin=$SECONDS code
    shift 2
    mkdir -p "$logs"
    local log=$logs/${name// /-}.log
    printf '%-22s' "$name"
    Tools/supervise "$limit" "$@" 2>&1 </dev/null | tee "$log" | show_progress "$name"
    code=${PIPESTATUS[0]}
    if [ $code -eq 0 ]; then
        printf 'ok      %4d s  %s\n' $((SECONDS - begin)) "$(summary_of "$log")"
        return 0
    fi
    [ $code -eq 130 ] && exit 130
    local why="exit $code"
    [ $code -eq 124 ] && why="timed out after $limit s"
    [[ $code -eq 124 && $limit == idle:* ]] && why="made no progress for ${limit#idle:} s"
    printf 'FAILED  %4d s  %s\n' $((SECONDS - begin)) "$why"
    causes_of "$log" | head -n 60 | sed 's/^/    /'
    printf '    full log: %s\n' "$log"
    phases_failed+=("$name")
    return $code
}

# in_background FUNCTION: starts a function that runs phases; `finish_background FUNCTION` waits for it.
declare -A background=()
in_background() {
    mkdir -p "$logs"
    # Job control gives it a process group of its own, which ends with this script.
    set -m
    (
        phases_failed=()
        "$1"
        for name in "${phases_failed[@]}"; do echo "$name"; done >"$logs/$1-failures.txt"
    ) >"$logs/$1.txt" 2>&1 </dev/null &
    background[$1]=$!
    set +m
    trap 'kill -- "${background[@]/#/-}" 2>/dev/null' EXIT
}

# Prints the results of a function in the background, and fails if one of its phases did.
finish_background() {
    local failures=("$1")
    if wait "${background[$1]}"; then mapfile -t failures <"$logs/$1-failures.txt"; fi
    unset "background[$1]"
    cat "$logs/$1.txt"
    phases_failed+=("${failures[@]}")
    [ ${#failures[@]} -eq 0 ]
}

# Limits the calling background function to the processor time that other phases leave unused.
use_idle_time() { chrt --idle --pid 0 $BASHPID 2>/dev/null || renice 19 $BASHPID >/dev/null; }

# The lines of a log that say why: errors with their places, failed claims with their comments; the
# end of the log where there are none.
causes_of() {
    local causes
    causes=$(awk '
        /error: |warning: / { print; place = 1; next }
        place && /^ *-->/ { print; place = 0; next }
        /recorded an issue/ { sub(/^.*✘ /, "✘ "); print; remark = 1; next }
        remark && /↳/ { print "    " $0; next }
        { remark = 0 }' "$1" | awk '!seen[$0]++')
    if [ -n "$causes" ]; then printf '%s\n' "$causes"; else tail -n 30 "$1"; fi
}

# The line of a log that sums it up, if it has one.
summary_of() {
    sed -n -e 's/^.*\(Test run with .* passed\).*$/\1/p' -e 's/^verdict: *//p' \
        -e 's/^\([0-9]* passed.*\|Ran [0-9]* tests\) in .*/\1/p' "$1" | tail -n 1
}

# Prints the one line that says how everything went, and ends.
verdict() {
    local what=$1 time=$((SECONDS - started))
    if [ ${#phases_failed[@]} -eq 0 ]; then
        printf '%s: everything passed in %d min %02d s\n' "$what" $((time / 60)) $((time % 60))
        exit 0
    fi
    local names
    printf -v names '%s, ' "${phases_failed[@]}"
    printf '%s: FAILED (%s) after %d min %02d s; logs in %s\n' "$what" "${names%, }" \
        $((time / 60)) $((time % 60)) "$logs"
    exit 1
}
