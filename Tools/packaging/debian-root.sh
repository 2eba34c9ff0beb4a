# shellcheck shell=bash
# The Debian root in which Tools/test-install and Tools/test-systemd install the package. Sourced, not run.

# make_debian_root FOLDER [OPTION...]: installs a minimal copy of this machine's release, with further options
# for debootstrap. DEBIAN_MIRROR overrides the mirror.
make_debian_root() {
    require debootstrap
    # The namespaces end debootstrap's mounts and processes even if it is interrupted.
    unshare --mount --pid --fork --kill-child --mount-proc debootstrap --variant=minbase "${@:2}" \
        "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$1" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
}
