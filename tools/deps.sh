#!/bin/sh
# Installs the Debian packages that building, testing and using SkuaFS needs; --quick says nothing when all are there.
# llvm-19 is for the sanitizers: it finds the names of functions, by which tests/tsan.supp knows them.
set -eu
packages="make git pkg-config python3 clang-19 lld-19 clang-format-19 clang-tidy-19 libclang-rt-19-dev llvm-19 librocksdb-dev liburing-dev
libfuse3-dev fuse3 libisal-dev libssl-dev libxxhash-dev nlohmann-json3-dev libspdlog-dev libfmt-dev libcli11-dev libgtest-dev
libbenchmark-dev librapidcheck-dev libjemalloc-dev libcpp-httplib-dev ccache spin fio sqlite3 rsync attr acl psmisc zstd
dpkg-dev mmdebstrap systemd-container mypy python3-pip"
stamp="build/.deps-ok"
here=$(cksum < "$0")
if [ "${1:-}" = --quick ] && [ -f "$stamp" ] && [ "$(cat "$stamp")" = "$here" ]; then exit 0; fi
missing=""
for p in $packages; do
    [ "$(dpkg-query -W -f='${db:Status-Status}' "$p" 2>/dev/null || true)" = installed ] || missing="$missing $p"
done
if [ -n "$missing" ]; then
    echo "installing what is missing:$missing"
    if [ "$(id -u)" = 0 ]; then as_root=""
    elif command -v sudo >/dev/null && sudo -n true 2>/dev/null; then as_root="sudo"
    else
        echo "not root and no password-less sudo: please run" >&2
        echo "  sudo apt-get install -y --no-install-recommends$missing" >&2
        exit 1
    fi
    $as_root apt-get update -q
    DEBIAN_FRONTEND=noninteractive $as_root apt-get install -y -q --no-install-recommends $missing
fi
# Debian 12 has no ruff, which `make lint` uses. Nothing else needs it, so building goes on without.
if [ "${1:-}" != --quick ] && [ ! -x build/tools/bin/ruff ]; then
    /usr/bin/python3 -m pip install --quiet --root-user-action=ignore --target build/tools ruff==0.17.8 ||
        echo "ruff could not be installed with pip: make lint will not check Python with it" >&2
fi
mkdir -p build
echo "$here" > "$stamp"
