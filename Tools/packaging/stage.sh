# shellcheck shell=bash
# The installed files, shared by Tools/install and Tools/package. Sourced, not run.

# stage EXECUTABLE FOLDER PROGRAM: fills a prefix. PROGRAM is the path that systemd will start.
stage() {
    local executable=$1 folder=$2 program=$3 unit license example
    put() { install -D -m 644 /dev/stdin "$folder/share/$1"; }

    install -D --strip "$executable" "$folder/bin/huddle"
    "$executable" help --format man | gzip -9n | put man/man1/huddle.1.gz
    "$executable" help --format bash | put bash-completion/completions/huddle
    "$executable" help --format zsh | put zsh/site-functions/_huddle
    "$executable" help --format fish | put fish/vendor_completions.d/huddle.fish
    unit=$(<Tools/packaging/huddle.service)
    printf '%s\n' "${unit/@PROGRAM@/"$program"}" | put systemd/user/huddle.service
    # Not share/huddle: below ~/.local that is the private folder of the identity key.
    put doc/huddle/firewall/huddle <Tools/packaging/huddle.ufw
    put doc/huddle/firewall/huddle.xml <Tools/packaging/huddle.firewalld.xml
    # Below ~/.local, this is Wireshark's personal plugin folder.
    install -D -m 644 Tools/packaging/huddle.lua "$folder/lib/wireshark/plugins/huddle.lua"
    install -D -m 644 -t "$folder/share/doc/huddle" Sources/API/Huddle/Huddle.docc/*.{md,png}
    # The patterns leave out what a run of an example has put beside it.
    for example in Sources/Examples/*/*.{json5,py,sh,swift,trace}; do
        put "doc/huddle/examples/${example#Sources/Examples/}" <"$example"
        [ ! -x "$example" ] || chmod 755 "$folder/share/doc/huddle/examples/${example#Sources/Examples/}"
    done
    # The executable contains the Swift runtime.
    license=$(dirname "$(readlink -f "$(command -v swift)")")/../share/swift/LICENSE.txt
    if [ -f "$license" ]; then put doc/huddle/Swift-LICENSE.txt <"$license"; fi
    # shellcheck disable=SC2154 # Tools/lib.sh sets it.
    license=$shipped_sodium_path/LICENSE
    if [ -f "$license" ]; then put doc/huddle/libsodium-LICENSE.txt <"$license"; fi
}
