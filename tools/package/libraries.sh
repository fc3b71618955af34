#!/bin/sh
# libraries.sh BUILD TO: puts libskua.so.1 into TO. TO/skua gets its copy of ISA-L, and the licences of the libraries that it
# and the programs carry.
set -eu
build=$1 to=$2
carried="librocksdb-dev libgflags-dev libsnappy-dev zlib1g-dev libbz2-dev liblz4-dev libzstd-dev libjemalloc-dev liburing-dev libxxhash-dev
libssl-dev libisal-dev libfuse3-dev libpugixml-dev libfmt-dev libspdlog-dev libcli11-dev nlohmann-json3-dev libboost-dev libstdc++6"
install -d "$to/skua"
install -m 644 "$build/libskua.so.1" "$to/"
install -m 644 "$build/libskua-isal.so.2" "$to/skua/"
for package in $carried; do
    printf '\n======== %s ========\n\n' "$(dpkg-query -W -f='${source:Package} ${source:Version}\n' "$package" | head -n 1)"
    cat "/usr/share/doc/$package/copyright" 2>/dev/null || echo "The licence is in this source package of Debian."
done > "$to/skua/LICENSES"
for licence in Apache-2.0 LGPL-2.1 GPL-2 GPL-3; do
    printf '\n======== /usr/share/common-licenses/%s ========\n\n' $licence
    cat "/usr/share/common-licenses/$licence"
done >> "$to/skua/LICENSES"
chmod 644 "$to/skua/LICENSES"
