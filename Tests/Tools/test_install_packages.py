"""The tools install a real package with apt, in a mount namespace that discards every change."""

import os
import shutil

import pytest

#: The steps that Debian's packaging tools add to a package with a service.
POSTINST = """#!/bin/sh -e
update-rc.d sample defaults
invoke-rc.d --force --skip-systemd-native sample start
if deb-systemd-helper --quiet was-enabled sample.service; then deb-systemd-helper enable sample.service; fi
"""
INIT = """#!/bin/sh
### BEGIN INIT INFO
# Provides: sample
# Default-Start: 2 3 4 5
# Default-Stop:
### END INIT INFO
touch /run/started
"""
ISOLATE = """
mount -t tmpfs none /run
for folder in /etc /usr /var; do
    mkdir -p /run$folder/upper /run$folder/work
    mount -t overlay -o lowerdir=$folder,upperdir=/run$folder/upper,workdir=/run$folder/work none $folder
done
rm -f /usr/sbin/policy-rc.d
mount -t tmpfs none /var/lib/apt/lists
"""
REPORT = """
test -x /etc/init.d/sample
echo found: $(find /run/started /etc/systemd /etc/rc2.d -name started -o -name 'S*sample' -o -name 'sample.*')
"""


@pytest.mark.skipif(os.getuid() != 0 or not shutil.which("apt-get"), reason="needs root and apt")
@pytest.mark.parametrize("command, traces", [("apt-get install -y", 3), ("install_packages", 0)])
def test_a_service_is_neither_started_nor_enabled(repository, command, traces):
    repository.write("sample/DEBIAN/control", "Package: huddle-sample\nVersion: 1\nArchitecture: all\n"
                     "Maintainer: none\nDescription: a service\n")
    repository.write("sample/DEBIAN/postinst", POSTINST).chmod(0o755)
    repository.write("sample/etc/init.d/sample", INIT).chmod(0o755)
    repository.write("sample/lib/systemd/system/sample.service",
                     "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n")
    repository.run("dpkg-deb", "--build", "sample")
    script = f"{ISOLATE}source Tools/lib.sh; {command} ./sample.deb{REPORT}"
    output = repository.run("unshare", "--mount", "--net", "bash", "-ec", script)
    assert len(output.rpartition("found:")[2].split()) == traces, output
